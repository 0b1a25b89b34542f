# shellcheck shell=bash disable=SC2154
# `course/judge change FOLDER/NAME` applies a solution to the workspace in the current folder.

main() {
  local solution=${1:-}
  require_solution "$solution"
  apply_solution "$solution"
}
