#!/bin/sh
# Finishes the minimal handout for course/starter/pack, which has put the shared files in FOLDER.
#
#   course/starter/pack-minimal.sh FOLDER
#
# It adds the files in course/minimal, and removes from the shared files whatever is marked as
# belonging to the full handout.
set -eu
handout=$1
TEST_FILE_MARK="// Only the full handout has the rest of this file."

git ls-files course/minimal | while IFS= read -r source; do
  # Files that would mean something to cargo or git in the repository end with .in.
  path=$handout/${source#course/minimal/}
  mkdir -p "$(dirname "$path")"
  cp "$source" "${path%.in}"
done
cp tools/testing/harness/src/parent/capacity.rs "$handout/raft/tests/support/side-by-side"
cp tools/testing/tables/src/*.rs "$handout/raft/tests/support/tables"

for path in "$handout"/*/tests/test_test.rs; do
  if ! grep -qxF "$TEST_FILE_MARK" "$path"; then
    echo "error: ${path#"$handout"/} lacks this line, which must precede the runner's lines:" >&2
    echo "$TEST_FILE_MARK" >&2
    exit 1
  fi
  text=$(sed "\\|^$TEST_FILE_MARK|,\$d" "$path")
  printf '%s\n' "$text" >"$path"
done

for path in "$handout"/docs/*.md; do
  text=$(awk -v mark=full -v page="docs/${path##*/}" -f course/starter/omit-passages.awk "$path")
  printf '%s\n' "$text" >"$path"
done
