# shellcheck shell=bash disable=SC2154
# `course/judge pack FOLDER/NAME FILE [PART]` packs a solution as a submission.

main() {
  local solution=${1:-}
  local archive=${2:-}
  local part=${3:-}
  require_solution "$solution"
  if [ -z "$archive" ]; then
    die "the output file is missing. Usage: course/judge pack FOLDER/NAME FILE [PART]"
  fi
  archive=$(realpath "$archive")
  acquire_scratch_folder
  enter_solution_copy "$solution"
  pack_submission "$archive" "$part"
}
