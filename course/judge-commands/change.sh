# shellcheck shell=bash disable=SC2154
# `course/judge change FOLDER/NAME` applies a solution to the workspace in the current folder.

main() {
  local solution=${1:-}
  require_solution "$solution"
  # A solution replaces whole files, so it would overwrite any edits.
  if [ -n "$(git diff --name-only --relative -- raft/src kvraft/src 2>/dev/null)" ]; then
    die "raft/src or kvraft/src has unstaged changes. Commit, stash or discard them first."
  fi
  apply_solution "$solution"
}
