# shellcheck shell=bash disable=SC2154
# `course/judge diagnoses [NAME...]` prints a Markdown table of each mutant's bug and its diagnosis.
# It also saves each failure message in target/diagnoses, for you to read as a student would.

messages_folder=$root/target/diagnoses

# simulate_listed_tests MUTANT: simulates the tests in the mutant's Run headers until one fails.
simulate_listed_tests() {
  local target test options
  while read -r target test; do
    if [[ $target != */* ]]; then
      target=$target/test_test
    fi
    options=(-p "${target%/*}" --test "${target#*/}")
    compile_tests "${options[@]}" >&2
    if ! LAB_SIM=1 LAB_SEED=1 LAB_RUNS=${seeds:-10} \
      capture cargo test -q "${options[@]}" -- --exact "$test"; then
      return
    fi
  done < <(patch_header Run "$1")
}

# hunt_mutant PACKAGE: hunts until a trial fails, without shrinking it.
hunt_mutant() {
  local options=(--shrink 0)
  if [ "$1" != raft ]; then
    options+=(--snapshots)
  fi
  run_hunt "$1" "${SECONDS_PER_HUNT:-60}" "${options[@]}" || true
}

# print_diagnosis_row MUTANT: makes the mutant fail, and prints its row of the table.
print_diagnosis_row() {
  local mutant=$1
  local message_file=$messages_folder/${mutant#*/}.txt
  local package diagnosis
  enter_solution_copy "$mutant"
  package=$(patch_header Hunt "$mutant")
  if [ -n "$package" ]; then
    hunt_mutant "$package"
  else
    simulate_listed_tests "$mutant"
  fi
  sed -n '/^  \.\.\. FAILED after\|^hunt: run .* failed/,$p' "$log_file" >"$message_file"
  diagnosis=$(sed -n '/^Why: /{s///p;q}' "$message_file")
  if [ ! -s "$message_file" ]; then
    diagnosis="(did not fail)"
  fi
  echo "| \`${mutant#*/}\` | $(patch_header What "$mutant") | ${diagnosis:-(none)} |"
}

main() {
  select_solutions mutants "$@"
  acquire_scratch_folder
  mkdir -p "$messages_folder"
  export LAB_PICTURE=0 LAB_STRICT=1
  echo "| mutant | bug | diagnosis |"
  echo "| --- | --- | --- |"
  run_each print_diagnosis_row "${solutions[@]}"
  [ ${#failures[@]} -eq 0 ]
}
