"""Runs a grader, and suspends it together with the test during its first runs in real time.

    pause-runs.py COUNT COMMAND...

A run in real time is recognized by the thread that stand-in-simulation.check plants.
"""

import contextlib
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

THREAD_NAME = "pause detector\n"
PAUSE_SECONDS = 3
POLL_SECONDS = 0.05


def find_test(pid: int) -> int | None:
    """Returns the process at or below `pid` that has the planted thread."""
    # A process can exit at any time.
    with contextlib.suppress(OSError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            if (task / "comm").read_text() == THREAD_NAME:
                return pid
            for child in (task / "children").read_text().split():
                if test := find_test(int(child)):
                    return test
    return None


def main() -> int:
    count, *command = sys.argv[1:]
    grader = subprocess.Popen(command)
    paused: set[int] = set()
    while len(paused) < int(count) and grader.poll() is None:
        test = find_test(grader.pid)
        if test and test not in paused:
            paused.add(test)
            os.kill(grader.pid, signal.SIGSTOP)
            os.kill(test, signal.SIGSTOP)
            time.sleep(PAUSE_SECONDS)
            os.kill(grader.pid, signal.SIGCONT)
            os.kill(test, signal.SIGCONT)
        time.sleep(POLL_SECONDS)
    return grader.wait()


if __name__ == "__main__":
    sys.exit(main())
