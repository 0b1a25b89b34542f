"""Grades a correct submission while the machine fails, once for each pair of a stage and a fault.

    inject.py GRADER SUBMISSION CACHE [STAGE:FAULT...]

The script waits until the grader has started a process of the stage, stops that process, applies
the fault, and lets the process continue. The grader must then exit with code 1 and print no score,
or with code 3 and a provisional score. A fault in the hunt must leave the test's points. If the
stage can survive the fault, the full score is also accepted.

It must run as root in a mount namespace of its own, as the checks in this folder arrange.
"""

import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

# Simulating this test must take longer than STARTUP_CPU_NANOSECONDS.
TEST_NAME = "test_reliable_churn_2c"
FULL_SCORE = 5
GRADER_OPTIONS = (
    f"--part 2C --tests {TEST_NAME} --time simulated --seeds 10 --long-seeds 10 --first-seed 1 "
    "--hunt 2 --hunt-points 5"
).split()

# The kernel does not limit root's processes, so the grader runs as an unused user. That user may
# access all files, because the toolchain may be in root's home directory.
GRADER_UID = 64100
RUN_AS_GRADER_USER = (
    f"setpriv --reuid={GRADER_UID} --regid={GRADER_UID} --clear-groups "
    "--inh-caps=+dac_override --ambient-caps=+dac_override --securebits=+no_setuid_fixup"
).split()

DISK_SIZE = "1500m"
POLL_SECONDS = 0.001

# A test process that has used this much CPU time is running the submission's code. On a busy
# machine, starting in the sandbox can take half as much.
STARTUP_CPU_NANOSECONDS = 24_000_000


@dataclass
class Process:
    pid: int
    arguments: list[str]

    @property
    def program(self) -> str:
        return Path(self.arguments[0]).name


@dataclass
class Target:
    """What a fault can act on."""

    grader_pid: int
    process: Process
    disk: Path


def find_descendants(pid: int) -> Iterator[Process]:
    # A process can exit at any time.
    with contextlib.suppress(OSError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            for child in map(int, (task / "children").read_text().split()):
                yield Process(child, Path(f"/proc/{child}/cmdline").read_text().split("\0"))
                yield from find_descendants(child)


def is_compiling_raft(process: Process) -> bool:
    return process.program == "rustc" and "raft/src/lib.rs" in process.arguments


def is_expanding_macros(process: Process) -> bool:
    return is_compiling_raft(process) and "-Zunpretty=expanded" in process.arguments


def has_started_up(process: Process) -> bool:
    with contextlib.suppress(OSError):
        tasks = Path(f"/proc/{process.pid}/task").iterdir()
        cpu_nanoseconds = sum(int((task / "schedstat").read_text().split()[0]) for task in tasks)
        return cpu_nanoseconds > STARTUP_CPU_NANOSECONDS
    return False


# Each stage is recognized by one of its processes.
STAGES: dict[str, Callable[[Process], bool]] = {
    "lab-build": lambda process: process.program == "cargo" and "--lib" in process.arguments,
    "expansion": is_expanding_macros,
    "compiler": lambda process: is_compiling_raft(process) and not is_expanding_macros(process),
    "linker": lambda process: process.program == "collect2"
    and any("test_test" in argument for argument in process.arguments),
    "test-start": lambda process: process.arguments[1:3] == ["confine", "test"],
    "test": lambda process: process.program.startswith("test_test-") and has_started_up(process),
    "hunt": lambda process: process.program == "hunt-raft" and has_started_up(process),
}


def send_signal(number: int) -> Callable[[Target], None]:
    return lambda target: os.kill(target.process.pid, number)


def fill_disk(target: Target) -> None:
    with contextlib.suppress(OSError), open(target.disk / "filler", "wb", buffering=0) as file:
        while True:
            file.write(bytes(1 << 20))


def damage_files(target: Target) -> None:
    """Truncates the libraries and programs that the grader has built."""
    for path in (target.disk / "work/target/debug").rglob("*"):
        if path.is_file() and (path.suffix in (".rlib", ".rmeta") or os.access(path, os.X_OK)):
            # A running program cannot be written to.
            metadata = path.stat()
            path.unlink()
            path.touch(metadata.st_mode)
            os.utime(path, ns=(metadata.st_atime_ns, metadata.st_mtime_ns))


def lower_limit(pid: int, limit: str) -> None:
    """Applies an option of prlimit to a process. This fails only if the process has just exited."""
    command = [*RUN_AS_GRADER_USER, "prlimit", f"--pid={pid}", limit]
    if subprocess.run(command, stderr=subprocess.DEVNULL).returncode != 0:
        assert not Path(f"/proc/{pid}").exists(), f"this command failed: {command}"


def refuse_forks(target: Target) -> None:
    lower_limit(target.grader_pid, "--nproc=1")
    for process in find_descendants(target.grader_pid):
        lower_limit(process.pid, "--nproc=1")


def limit_memory(target: Target) -> None:
    # The grader's own limit is below what it grants to tests, but enough for the grader itself.
    lower_limit(target.grader_pid, f"--data={1 << 30}")
    lower_limit(target.process.pid, f"--data={1 << 20}")


FATAL_FAULTS: dict[str, Callable[[Target], None]] = {
    "sigkill": send_signal(signal.SIGKILL),
    "sigterm": send_signal(signal.SIGTERM),
    "crashes": send_signal(signal.SIGILL),
}

# A stage may not need what these faults take away, and a test has a handler for SIGABRT.
SURVIVABLE_FAULTS: dict[str, Callable[[Target], None]] = {
    "sigabrt": send_signal(signal.SIGABRT),
    "one-crash": send_signal(signal.SIGILL),
    "full-disk": fill_disk,
    "damaged-files": damage_files,
    "refused-fork": refuse_forks,
    "low-memory": limit_memory,
}

FAULTS = FATAL_FAULTS | SURVIVABLE_FAULTS


def stop_process(process: Process) -> bool:
    """Stops the process, and returns false if it exited first."""
    with contextlib.suppress(OSError):
        os.kill(process.pid, signal.SIGSTOP)
        while True:
            state = Path(f"/proc/{process.pid}/stat").read_text().rsplit(") ", 1)[1][0]
            if state in "TZ":
                return state == "T"
    return False


def stop_process_of_stage(grader: subprocess.Popen[bytes], stage: str) -> Process | None:
    """Returns a stopped process of the stage, or None if the grader exits before there is one."""
    while grader.poll() is None:
        for process in find_descendants(grader.pid):
            if STAGES[stage](process) and stop_process(process):
                return process
        time.sleep(POLL_SECONDS)
    return None


@contextlib.contextmanager
def mount_small_disk() -> Iterator[Path]:
    with tempfile.TemporaryDirectory() as folder:
        options = f"size={DISK_SIZE},mode=1777"
        subprocess.run(["mount", "-t", "tmpfs", "-o", options, "tmpfs", folder], check=True)
        try:
            yield Path(folder)
        finally:
            subprocess.run(["umount", "--lazy", folder], check=True)


def read_score(output: str) -> float | None:
    for line in output.splitlines():
        if line.startswith('{"scores":'):
            return float(sum(json.loads(line)["scores"].values()))
    return None


def check_pair(command: list[str], stage: str, fault: str) -> bool:
    """Grades the submission with one fault, prints the outcome, and returns whether it is right."""
    with mount_small_disk() as disk, tempfile.TemporaryFile("w+") as log:
        grader = subprocess.Popen(
            [*RUN_AS_GRADER_USER, *command, "--work", str(disk / "work")],
            env=os.environ | {"TMPDIR": str(disk)},
            stdout=log,
            stderr=log,
        )
        was_injected = False
        # A signal is repeated, because it can reach a test that has already reported its pass.
        while process := stop_process_of_stage(grader, stage):
            was_injected = True
            with contextlib.suppress(ProcessLookupError):
                FAULTS[fault](Target(grader.pid, process, disk))
                os.kill(process.pid, signal.SIGCONT)
            if fault in SURVIVABLE_FAULTS:
                break
        exit_code = grader.wait()
        log.seek(0)
        output = log.read()

    score = read_score(output)
    if not was_injected:
        is_right, outcome = False, "the stage was never reached"
    elif score is None:
        outcome = output.splitlines()[-1]
        is_explained = fault != "full-disk" or "MiB free" in outcome
        is_right = exit_code == 1 and is_explained and stage != "hunt"
    elif "This score is provisional" in output:
        is_right = exit_code == 3 and score == (FULL_SCORE if stage == "hunt" else 0)
        outcome = f"{score:g} points for now"
    else:
        is_right = exit_code == 0 and score == FULL_SCORE and fault in SURVIVABLE_FAULTS
        outcome = f"{score:g} of {FULL_SCORE} points"
    if not is_right:
        print(output)
    verdict = "ok" if is_right else "WRONG"
    print(f"  {verdict} {stage}:{fault}, exit code {exit_code}: {outcome}", flush=True)
    return is_right


def main() -> int:
    grader, submission, cache, *pairs = sys.argv[1:]
    command = [grader, "handin", submission, "--cache", cache, *GRADER_OPTIONS]
    pairs = pairs or [f"{stage}:{fault}" for stage in STAGES for fault in FAULTS]
    # Otherwise, a broken setup would look like a grader that detects every fault.
    control = subprocess.run([*RUN_AS_GRADER_USER, *command], capture_output=True, text=True)
    if read_score(control.stdout) != FULL_SCORE:
        print(f"{control.stdout}{control.stderr}  WRONG: no full score even without a fault")
        return 1
    results = [check_pair(command, *pair.split(":")) for pair in pairs]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
