# shellcheck shell=bash disable=SC2154
# `course/judge costs [NAME...]` measures the correct solutions as `make cost` does. If it measures
# all of them, it rewrites the ranges that `make cost` compares a student's solution with.

RANGES_FILE=$root/tools/cost/core/ranges

# measure_costs PACKAGE OPTION...: prints a line "LAB CLIENTS METRIC VALUE" for each metric and
# seed.
measure_costs() {
  local package=$1
  local seed
  shift
  for seed in $(seq "${seeds:-3}"); do
    # Keep only the measurements, which start with "raft" or "kvraft".
    cargo run -q -p "$package" -- "$@" --lines --seed "$seed" 2>"$log_file" </dev/null |
      grep '^[rk]' || fail "the cost measurement failed" >&2
  done
}

# measure_solution SOLUTION: writes the solution's measurements to a file in $work/costs.
measure_solution() {
  local solution=$1
  enter_solution_copy "$solution"
  {
    measure_costs cost-raft
    measure_costs cost-kvraft
    if supports_snapshots "$solution"; then
      measure_costs cost-kvraft --snapshots
    fi
  } >"$work/costs/${solution#*/}"
}

# Prints "LAB CLIENTS METRIC MIN MAX" for each metric, in order of first appearance.
compute_ranges() {
  awk '
    function record(key, value) {
      if (!(key in min)) {
        keys[++key_count] = key
        min[key] = value
        max[key] = value
      }
      if (value < min[key]) min[key] = value
      if (value > max[key]) max[key] = value
    }
    { record($1 " " $2 " " $3, $4 + 0) }
    # Runs without snapshots also count toward the ranges with snapshots, except for memory.
    $1 == "kvraft" && $3 != "Memory" { record($1 "+snapshots " $2 " " $3, $4 + 0) }
    END {
      for (i = 1; i <= key_count; i++) print keys[i], min[keys[i]], max[keys[i]]
    }
  ' "$work"/costs/*
}

main() {
  local all_patches=("$course"/right/*.patch)
  select_solutions right "$@"
  acquire_scratch_folder
  export LAB_PICTURE=0
  mkdir "$work/costs"
  run_each measure_solution "${solutions[@]}"
  if [ ${#failures[@]} -gt 0 ]; then
    exit 1
  fi
  if [ ${#solutions[@]} -eq ${#all_patches[@]} ]; then
    compute_ranges >"$RANGES_FILE"
  fi
}
