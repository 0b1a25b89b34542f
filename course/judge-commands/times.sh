# shellcheck shell=bash disable=SC2154
# `course/judge times [NAME...]` prints a Markdown table of how often the hunt catches each mutant.

trial_count=${RUNS:-1000}
# The hunt's output for one mutant. A failed trial is a tab-separated line that starts with "failed"
# and ends with the failure message and the name of the checker.
survey_file=$work/survey
# One line for each mutant: the average number of trials per failure, or `inf` if none failed.
rates_file=$work/trials-per-failure

# Prints the most frequent line of the standard input.
most_common_line() {
  # The sed program strips uniq's count from the first line.
  sort | uniq -c | sort -rn | sed -n '1s/^ *[0-9]* //p'
}

# hunt_package MUTANT: prints the package to hunt in. Without a Hunt header, this is kvraft if the
# patch changes kvraft or mentions snapshots, and raft otherwise.
hunt_package() {
  local package
  package=$(patch_header Hunt "$1")
  if [ -n "$package" ]; then
    echo "$package"
  elif grep -q -e '^+++ b/kvraft' -e snapshot "$course/$1.patch"; then
    echo kvraft
  else
    echo raft
  fi
}

# run_survey PACKAGE: runs every trial of the hunt, instead of stopping at the first failure.
run_survey() {
  local package=$1
  local options=(--survey "$trial_count")
  local binary
  if [ -n "${SHARES:-}" ]; then
    options+=(--shares "$SHARES")
  fi
  if [ "$package" != raft ]; then
    options+=(--snapshots)
  fi
  binary=$(tools/hunt/build "$package") || return
  "$binary" "${options[@]}"
}

# print_mutant_row MUTANT: hunts the mutant, and prints its row of the table.
print_mutant_row() {
  local mutant=$1
  local trials_per_failure=inf
  local failed_count violation checker
  enter_solution_copy "$mutant"
  if ! run_survey "$(hunt_package "$mutant")" >"$survey_file" 2>"$log_file" </dev/null; then
    fail "the hunt could not run" >&2
  fi
  failed_count=$(grep -c ^failed "$survey_file" || true)
  if [ "$failed_count" -gt 0 ]; then
    trials_per_failure=$((trial_count / failed_count))
  fi
  echo "$trials_per_failure" >>"$rates_file"
  # The violated property is the second-to-last field, up to its first colon.
  violation=$(sed -n 's/^failed\t.*\t\([^:]*\).*\t.*/\1/p' "$survey_file" | most_common_line)
  # The checker is the last field.
  checker=$(sed -n 's/^failed\t.*\t//p' "$survey_file" | most_common_line)
  echo "| \`${mutant#*/}\` | $failed_count | ${trials_per_failure/inf/-} |" \
    "${violation:0:60} | $checker |"
}

# describe_rate TRIALS_PER_FAILURE: prints a failure rate in words.
describe_rate() {
  if [ "$1" = inf ]; then
    echo "fewer than one trial in $trial_count fails"
  else
    echo "one trial in $1 fails"
  fi
}

# Prints the median and the worst failure rate of the mutants.
print_summary() {
  local rates median
  mapfile -t rates < <(sort -g "$rates_file")
  if [ ${#rates[@]} -gt 0 ]; then
    median=${rates[(${#rates[@]} - 1) / 2]}
    echo
    echo "Median: $(describe_rate "$median"). Worst: $(describe_rate "${rates[-1]}")."
  fi
}

main() {
  require_positive_integer RUNS "$trial_count"
  select_solutions mutants "$@"
  acquire_scratch_folder
  export LAB_PICTURE=0
  : >"$rates_file"
  echo "| mutant | failed trials of $trial_count | one in | most common violation | checker |"
  echo "| --- | ---: | ---: | --- | --- |"
  run_each print_mutant_row "${solutions[@]}"
  print_summary
  [ ${#failures[@]} -eq 0 ]
}
