#!/bin/sh
# Updates the handout in the current folder, for `make update`. A handout has it as .update.sh.
#
#   sh .update.sh NEW_HANDOUT.tar
#
# It compares three versions of each file: the original in the current handout, the student's, and
# the new one. A file that neither handout has is never touched.
set -eu

STUDENT_FILES="raft/src/raft.rs kvraft/src/server.rs kvraft/src/client.rs kvraft/src/common.rs"
# Together, these hold the originals. Each kind of handout has one of the first two.
ORIGINALS="tools/grading/handin/given.tar.gz .given.tar.gz .given-rest.tar.gz"

fail() {
  echo "make update: $1" >&2
  exit 2
}

is_handout() {
  [ -f "$1/.release" ] && [ -f "$1/raft/Cargo.toml" ]
}

is_listed() {
  case " $2 " in *" $1 "*) ;; *) false ;; esac
}

is_same() {
  diff --strip-trailing-cr "$1" "$2" >/dev/null 2>&1
}

list_files() {
  (cd "$1" && find . -type f) | sed 's|^\./||' | LC_ALL=C sort
}

# replace_file SOURCE PATH: the copy has the current date, so cargo notices it.
replace_file() {
  mkdir -p "$(dirname "$2")"
  cp "$1" "$2.updating"
  mv -f "$2.updating" "$2"
}

back_up() {
  mkdir -p "$(dirname "$backup/$1")"
  cp -p "$1" "$backup/$1"
}

# Merges a file into $work/merged, or fails. This needs git, because Apple's diff3 loses lines.
merge_versions() {
  [ -f "$old/$1" ] && LC_ALL=C tr -d '\r' <"$1" >"$work/yours" || return 1
  git -C "$work" merge-file -p -L yours -L original -L new yours "old/$1" "new/$1" \
    >"$work/merged" 2>/dev/null && return
  # The exit code alone does not tell conflicts from a git that is missing or broken.
  grep -q '^<<<<<<< yours' "$work/merged" && conflicts="$conflicts $1"
}

# Handles a file that the student and the new handout have both changed.
merge_file() {
  back_up "$1"
  if [ "$1" = Cargo.lock ]; then
    replace_file "$new/$1" "$1"
    echo "replaced: $1"
  elif merge_versions "$1"; then
    replace_file "$work/merged" "$1"
    is_listed "$1" "$conflicts" || echo "merged your changes: $1"
  else
    replace_file "$new/$1" "$1"
    echo "not merged: $1 is the new version, and yours is $backup/$1"
    command -v git >/dev/null || echo "  Merging needs git, which is not installed."
  fi
}

update_file() {
  if is_same "$1" "$new/$1"; then
    return
  elif [ ! -e "$1" ] || is_same "$1" "$old/$1"; then
    # The student's code may depend on such a file, for example on a provided Raft.
    if [ -e "$1" ] && is_listed "$1" "$STUDENT_FILES"; then
      back_up "$1"
      echo "replaced, because you had not changed it: $1"
    fi
    replace_file "$new/$1" "$1"
  elif is_same "$old/$1" "$new/$1"; then
    echo "kept: $1"
  elif is_listed "$1" "$STUDENT_FILES"; then
    echo "kept: $1 (the new handout has a changed version, which you can copy from its archive)"
  else
    merge_file "$1"
  fi
}

remove_file() {
  if ! is_same "$1" "$old/$1" && ! is_listed "$1" "$ORIGINALS"; then
    back_up "$1"
    echo "removed: $1"
  fi
  rm "$1"
  # Cargo would take an empty folder in tools for a broken package.
  rmdir -p "$(dirname "$1")" 2>/dev/null || true
}

is_handout . || fail "this folder is not a handout"
[ -f "${1:-}" ] || fail "name the new handout, as in: make update HANDOUT=../lab3.tar"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
old=$work/old new=$work/new conflicts=''
mkdir "$old" "$new"
{ tar -xf "$1" -C "$new" --strip-components=1 && is_handout "$new"; } ||
  fail "$1 is damaged, or is not a handout. Nothing was changed."
for archive in $ORIGINALS; do
  [ ! -f "$archive" ] || tar -xzf "$archive" -C "$old"
done
number=1
while [ -e "before-update-$number" ]; do number=$((number + 1)); done
backup=before-update-$number

list_files "$old" >"$work/old-files"
list_files "$new" >"$work/new-files"
while IFS= read -r path; do
  if [ -f "$path" ] && [ ! -f "$new/$path" ]; then remove_file "$path"; fi
done <"$work/old-files"
while IFS= read -r path; do
  is_listed "$path" "$ORIGINALS .release" || update_file "$path"
done <"$work/new-files"
# These come last, so that an interrupted update can be repeated.
for path in $ORIGINALS .release; do
  if [ -f "$new/$path" ]; then
    replace_file "$new/$path" "$path"
  elif [ -f "$path" ]; then
    remove_file "$path"
  fi
done

echo "Updated to release $(cat .release)."
[ ! -d "$backup" ] || echo "Your earlier versions of the files that changed are in $backup."
[ -z "$conflicts" ] || fail "you and the new handout changed the same lines in:$conflicts
Both versions are there, between <<<<<<< and >>>>>>>. Keep what you need, and delete the marks."
