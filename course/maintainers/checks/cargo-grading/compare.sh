#!/usr/bin/env bash
# compare.sh CHANGE...: grades a submission of pack.sh with the handout in lab3, and with
# `make grade`. Fails unless each problem gets the same score. Prints the total.
set -euo pipefail
course/maintainers/checks/cargo-grading/pack.sh compared.tar "$@"
timeout 900 course/grade-with-cargo lab3 compared.tar | tee script.log
make --no-print-directory grade HANDIN=compared.tar | tee grader.log

read_scores() {
  tail -n 1 "$1" | jq --exit-status --sort-keys '.scores | map_values(. + 0)'
}

diff <(read_scores script.log) <(read_scores grader.log)
echo "both give $(read_scores script.log | jq add)"
