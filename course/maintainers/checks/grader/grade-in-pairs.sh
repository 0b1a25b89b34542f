#!/usr/bin/env bash
# grade-in-pairs.sh LOOPS PART SUBMISSION...: grades two submissions at a time on two cores, beside
# this number of busy loops. Each one's feedback and exit code go to the file SUBMISSION.feedback.
set -u
loops=$1
part=$2
shift 2
cores=$(python3 -c 'import os; print(*sorted(os.sched_getaffinity(0))[:2], sep=",")')
taskset --cpu-list --pid "$cores" $BASHPID >/dev/null

trap 'jobs -p | xargs --no-run-if-empty kill' EXIT
for ((i = 0; i < loops; i++)); do
  while :; do :; done &
done

grade() {
  target/debug/grade handin "$1" --part "$part" --full-handout --cache target/grade-cache \
    --deadline 870 --first-seed 1
  echo "exit code $?"
}

while [ $# -gt 0 ]; do
  graders=()
  for submission in "${@:1:2}"; do
    grade "$submission" >"$submission.feedback" 2>&1 &
    graders+=($!)
    shift
  done
  wait "${graders[@]}"
done
