# shellcheck shell=bash disable=SC2154
# `course/judge diagnoses [NAME...]` makes each mutant fail, and prints a Markdown table that says
# whether its diagnosis is the expected one. It also saves each failure message in target/diagnoses,
# for you to read as a student would. The verdicts are:
#
#   right         The diagnosis matches the mutant's Why header. If there is no diagnosis, the first
#                 lines of the failure match it, for example because they show where a thread
#                 panicked.
#   none          There is no diagnosis.
#   unexpected    The diagnosis does not match the header, or it says to look in a file that the
#                 patch does not change. The command then exits with code 1.
#   did not fail  The tests or the hunt missed the bug, so the mutant is not counted.

messages_folder=$root/target/diagnoses
verdicts_file=$work/verdicts

# How many lines of a failure message a student is expected to read.
lines_read=15

# simulate_listed_tests MUTANT: simulates the tests in the mutant's Run headers until one fails.
simulate_listed_tests() {
  local strategy target test options
  for strategy in uniform priorities pauses; do
    while read -r target test; do
      # Students do not have these tests.
      if [[ $target = reference-tests/* ]]; then
        continue
      fi
      if [[ $target != */* ]]; then
        target=$target/test_test
      fi
      options=(-p "${target%/*}" --test "${target#*/}")
      compile_tests "${options[@]}" >&2
      if ! LAB_SIM=1 LAB_SEED=$first_seed LAB_RUNS=${seeds:-10} LAB_STRATEGY=$strategy \
        capture cargo test -q "${options[@]}" -- --exact "$test"; then
        return
      fi
    done < <(patch_header Run "$1")
  done
}

# hunt_mutant PACKAGE: hunts until a trial fails, without shrinking it.
hunt_mutant() {
  local options=(--shrink 0 --first-seed "$first_seed")
  local status=0
  if [ "$1" != raft ]; then
    options+=(--snapshots)
  fi
  # The binary is in the real workspace, but the paths in backtraces are relative to the copy.
  CARGO_MANIFEST_DIR=$PWD run_hunt "$1" "${SECONDS_PER_HUNT:-60}" "${options[@]}" || status=$?
  if [ "$status" -gt 1 ]; then
    fail "the hunt exited with code $status" >&2
  fi
}

# save_failure_message MUTANT FILE: makes the mutant in the copy fail in one of its tests, or else
# in a hunt. The file is empty if it does not fail.
save_failure_message() {
  local mutant=$1
  local file=$2
  local package
  package=$(patch_header Hunt "$mutant")
  : >"$file"
  if [ -z "$package" ]; then
    simulate_listed_tests "$mutant"
    sed -n '/^  \.\.\. FAILED after/,$p' "$log_file" >"$file"
    package=$(patch_header Run "$mutant" | sed -n '$s/[ /].*//p')
  fi
  if [ ! -s "$file" ]; then
    hunt_mutant "$package"
    sed -n '/^hunt: run .* failed/,$p' "$log_file" >"$file"
  fi
}

# blames_unchanged_code MUTANT FILE: succeeds if the message says to look in code that the mutant's
# patch does not change.
blames_unchanged_code() {
  local path
  path=$(sed -n '/^  look in: /{s/^[^(]*(\([^)]*\)).*/\1/p;q}' "$2")
  [ -n "$path" ] && ! grep -q "^+++ b/$path" "$course/$1.patch"
}

# judge_message MUTANT FILE: prints the verdict on a saved failure message.
judge_message() {
  local mutant=$1
  local file=$2
  local expected diagnosis text
  expected=$(patch_header Why "$mutant")
  diagnosis=$(sed -n '/^Why: /{s///p;q}' "$file")
  text=${diagnosis:-$(head -n "$lines_read" "$file" | tr -s '\n ' ' ')}
  if [ ! -s "$file" ]; then
    echo "did not fail"
  elif blames_unchanged_code "$mutant" "$file"; then
    echo unexpected
  elif [ -n "$expected" ] && grep -qE -- "$expected" <<<"$text"; then
    echo right
  elif [ -n "$diagnosis" ]; then
    echo unexpected
  else
    echo none
  fi
}

# print_diagnosis_row MUTANT: makes the mutant fail, and prints its row of the table.
print_diagnosis_row() {
  local mutant=$1
  local file=$messages_folder/${mutant#*/}.txt
  local verdict diagnosis
  enter_solution_copy "$mutant"
  save_failure_message "$mutant" "$file"
  verdict=$(judge_message "$mutant" "$file")
  diagnosis=$(sed -n '/^Why: /{s///p;q}' "$file")
  echo "$verdict" >>"$verdicts_file"
  echo "| \`${mutant#*/}\` | $(patch_header What "$mutant") | $diagnosis | $verdict |"
}

# Prints the number of each verdict, and the percentage that is right.
print_totals() {
  awk '
    { count[$0]++ }
    END {
      failed = NR - count["did not fail"]
      printf "\n%d right, %d none, %d unexpected, %d did not fail\n",
        count["right"], count["none"], count["unexpected"], count["did not fail"]
      printf "%d%% of the %d mutants that failed got the right diagnosis\n",
        failed ? 100 * count["right"] / failed : 0, failed
    }' "$verdicts_file"
}

main() {
  select_solutions mutants "$@"
  acquire_scratch_folder
  mkdir -p "$messages_folder"
  touch "$verdicts_file"
  export LAB_PICTURE=0 LAB_STRICT=1
  echo "| mutant | bug | diagnosis | verdict |"
  echo "| --- | --- | --- | --- |"
  run_each print_diagnosis_row "${solutions[@]}"
  print_totals
  [ ${#failures[@]} -eq 0 ] && ! grep -q unexpected "$verdicts_file"
}
