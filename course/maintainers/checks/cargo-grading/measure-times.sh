#!/usr/bin/env bash
# measure-times.sh SEEDS: prints each test with its longest virtual time, in seconds, for the
# solution in this workspace. A run that reaches the time limit counts, and other failures do not.
set -u
export LAB_SIM=1 LAB_JOBS=1 LAB_PICTURE=0
for seed in $(seq "$1"); do
  LAB_SEED=$seed cargo test -q --no-fail-fast -p raft -p kvraft --test test_test 2>&1
done | awk '
  /^  \.\.\. Passed -- / { seconds += $4 }
  match($0, /longer than [0-9]+ s/) { seconds = substr($0, RSTART + 12) + 0 }
  /^running / { seconds = 0 }
  /^test test_/ {
    if (seconds > longest[$2]) longest[$2] = seconds
    seconds = 0
  }
  END { for (test in longest) if (longest[test]) printf "%s %.1f\n", test, longest[test] }
' | LC_ALL=C sort
