#!/usr/bin/env bash
# interrupt.sh COMMAND...: presses Ctrl-C while a test is stuck in a process that is named $MARK.
# Fails unless the command and the test both end.
set -eum
export FAULT=stuck MARK=${MARK:-stuck-test-$$}
"$@" &
job=$!
timeout 60 sh -c "until pgrep -f ^$MARK; do sleep 0.1; done"
kill -s INT -- "-$job"
timeout 20 sh -c "while pgrep -f ^$MARK >/dev/null; do sleep 0.1; done"
if wait "$job"; then exit 1; fi
