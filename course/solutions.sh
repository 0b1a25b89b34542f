# What course/check and course/judge share: copies of the workspace that hold a solution, and what commands say there.
#
# A solution is a file FOLDER/NAME.patch. If there is a folder FOLDER/NAME, its files replace the reference solution's. The lines
# before the patch's diff, if it has one, are these:
#   What: a sentence
#   Base: FOLDER/NAME       the diff is one of this solution
#   Workspace: starter      the solution is not a change of this workspace, but of what students get
#   Do: COMMAND             changes the solution after the diff
#   Run: PACKAGE TEST       a test that should notice the mutant; the tests run in this order. PACKAGE/BINARY: it is in this test binary
#   Hunt: PACKAGE           no test notices the mutant, or few seeds do: the hunt of this package should
#   Seldom: a reason        few runs or hunts notice the mutant, for this reason; it is not an error if none does
#   Skip: WORDS             a right solution need not pass the tests with these words in their names
#   Grade: OPTIONS          options of `grade handin`
#   Points: WHICH           what the hand-in must get, whatever the tests are worth: 0, all, all but N, or for TEXT (the tests with it in their names)
#   Handin: LAB packed REGEX, Handin: LAB refused REGEX   make handin must do this, and say this
#   Says: TEXT, Lacks: TEXT what the feedback, make cost or make handin must say, and what it must not say
set -euo pipefail
course=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
root=${course%/*} work=${course%/*}/target/scratch seeds=${SEEDS:-}

# Ends everything: nothing can be tried.
refuse() { echo "${0##*/}: $*" >&2; exit 2; }

# Ends a check. The end of what the last command said comes first.
fail() { tail -n 60 "$work/log" | cut -c 1-300 | sed 's/^/  /'; echo "  $*"; exit 1; }

# run COMMAND...: the command must succeed. What it says goes into $work/log.
run() { "$@" >"$work/log" 2>&1 </dev/null || fail "this has failed: $*"; }

# says OPTION TEXT: what the last command said must contain this. The option is one of grep: -F, -E, -G or -x.
says() { grep -q "$1" -- "$2" "$work/log" || fail "this must be said: $2"; }

# compiles OPTION...: compiles tests.
compiles() { run cargo test -q "$@" --no-run; }

# points [FILE]: the sum of the points in the grader's last line, which is in $work/log if no file is named.
points() { tail -n 1 "${1:-$work/log}" | sed -n 's/^{"scores"://p' | tr , '\n' | awk -F '":' '{ sum += $2 } END { print NR ? sum : "no" }'; }

# field NAME SOLUTION: the lines of the solution's patch that have this name.
field() { sed -n "s/^$1: //p; /^--- /q" "$course/$2.patch"; }

# change SOLUTION: changes the workspace in the current folder.
change() {
  local base command
  base=$(field Base "$1") command=$(field Do "$1")
  [ -z "$base" ] || change "$base"
  [ ! -d "$course/$1" ] || cp -r "$course/$1"/*raft .
  # Git must not take the folder for a part of a repository around it.
  ! grep -q '^--- ' "$course/$1.patch" || GIT_CEILING_DIRECTORIES=${PWD%/*} git apply "$course/$1.patch"
  eval "$command"
}

# With the old times of these files, cargo would take what it has built of another copy for theirs.
touch_solution() { find {raft,kvraft}/src -name "*.rs" -exec touch {} +; }

# Takes the one place for copies. They are built in the workspace's own folder `target`, where all crates that do not change are compiled
# already. Cargo names what it has built by a package's path below the workspace, and would take a copy's for the reference solution's.
begin() {
  local tool
  for tool in git cargo make tar timeout flock; do
    command -v "$tool" >/dev/null || refuse "$tool is not installed; install it"
  done
  [[ $seeds =~ ^([1-9][0-9]{0,5})?$ ]] || refuse "SEEDS=$seeds: it must be a whole number from 1 on"
  mkdir -p "$work"
  exec {lock}>"$work/lock"
  flock -n "$lock" || refuse "another call of course/check or course/judge is running, and uses the same copy; wait until it has ended"
  # Of a call that was killed.
  (leave_copy)
  find "$work" -mindepth 1 ! -name lock -delete
  trap leave_copy EXIT
}

# Removes the copy, if there is one, and changes into the workspace itself, whose solution cargo must build again.
leave_copy() {
  cd "$root"
  [ ! -d "$work/copy" ] || { rm -rf "$work/copy"; touch_solution; }
}

# copy SOLUTION: makes a fresh copy of the workspace with this solution, and changes into it. The copies always have the same path, so that
# cargo does not keep the crates of each.
copy() {
  local file
  rm -rf "$work/copy"
  mkdir "$work/copy"
  cd "$work/copy"
  export CARGO_TARGET_DIR=$root/target
  if [ "$(field Workspace "$1")" = starter ]; then
    # What is built here must not need the rest of this workspace.
    CARGO_TARGET_DIR+=/starter
    "$course/starter/pack" "$work/lab3.tar"
    tar -xmf "$work/lab3.tar" --strip-components=1
    # Cargo builds only those files again that have a new time.
    while IFS= read -r file; do ! cmp -s "$root/$file" "$file" || touch -r "$root/$file" "$file"; done < <(find . -type f)
  else
    (cd "$root" && git ls-files -z | tar --null -T - -c) | tar -x
  fi
  # Some programs build in `target`, whatever the variable says.
  mkdir -p "$CARGO_TARGET_DIR"
  ln -s "$CARGO_TARGET_DIR" target
  change "$1"
  # The tests must notice a bug, and not the reference solution's own assertions, which a student's solution lacks.
  [[ $1 != mutants/* ]] || printf '[profile.dev.package.%s]\ndebug-assertions = false\n' raft kvraft >.cargo/config.toml
  touch_solution
}

# each FUNCTION NAME...: calls the function with each name, in a shell of its own that ends with the first command that fails. `wrong` are
# the names for which this happens.
each() {
  local name function=$1
  shift
  wrong=()
  for name; do
    set +e
    (set -e; "$function" "$name")
    [ $? -eq 0 ] || { echo "  WRONG"; wrong+=("$name"); }
    set -e
  done
}

# A program of the workspace itself, not of the copy: tool PACKAGE OPTION...
tool() { CARGO_TARGET_DIR=$root/target cargo run -q --manifest-path "$root/Cargo.toml" -p "$@"; }

# pack FILE PART: packs the solution in the copy as it is handed in.
pack() {
  local places place
  mapfile -t places < <(grep "^$([[ $2 != 2* ]] || echo raft/)" tools/grading/handin/files)
  mkdir flat
  for place in "${places[@]}"; do tool handin -- --fold "$place" >"flat/${place##*/}"; done
  course/ustar "$1" flat "${places[@]##*/}"
}

# hunt PACKAGE SECONDS OPTION...: hunts the solution in the copy. The exit code is 1 if the hunt finds a bug, and 2 if it cannot hunt.
hunt() {
  local program
  program=$(tools/hunt/build "$1" 2>"$work/log") || return 2
  "$program" --seconds "$2" "${@:3}" >"$work/log" 2>&1 </dev/null
}
