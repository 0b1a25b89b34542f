# shellcheck shell=bash disable=SC2154
# `course/judge grades [NAME...]` prints a Markdown table of how many seeds of Lab 3A's tests each
# mutant passes.

# print_mutant_row MUTANT: simulates the tests, and prints the mutant's row of the table.
print_mutant_row() {
  local mutant=$1
  local seed_count=${seeds:-10}
  local failed_count failed_test
  enter_solution_copy "$mutant"
  compile_tests -p kvraft --test test_test
  LAB_SIM=1 LAB_SEED=1 LAB_RUNS=$seed_count LAB_KEEP_GOING=1 \
    capture cargo test -q -p kvraft --test test_test -- --format json 3a || true
  # Each message has a line "  SEED: message" for each seed that failed. Count the distinct seeds.
  failed_count=$(
    query_failed_tests '.[].message' | sed -n 's/^  \([0-9]*\): .*/\1/p' | sort -u | wc -l
  )
  failed_test=$(query_failed_tests 'first.name // ""')
  echo "| \`${mutant#*/}\` | $((seed_count - failed_count)) of $seed_count |" \
    "${failed_test:+\`$failed_test\`} |"
}

main() {
  select_solutions mutants "$@"
  acquire_scratch_folder
  export LAB_PICTURE=0
  echo "| mutant | seeds that pass all of 3A | a test that fails |"
  echo "| --- | ---: | --- |"
  run_each print_mutant_row "${solutions[@]}"
  [ ${#failures[@]} -eq 0 ]
}
