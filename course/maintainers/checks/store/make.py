"""Runs the store's make targets as a user types them."""
import contextlib
import os
import re
import subprocess
from pathlib import Path

TIMEOUT_SECONDS = 60

# make would take these from the environment, for example under `make full-check`.
MAKE_VARIABLES = {"MAKEFLAGS", "MAKELEVEL"}
STORE_VARIABLES = {"BACKUP", "DATA", "LAB", "ME", "PEERS", "PORT", "SERVERS", "SNAPSHOT_BYTES"}
STORE_VARIABLES |= {"REMOTE_CLIENTS", "SAME_FORMAT"}

ENVIRONMENT = {
    name: value
    for name, value in os.environ.items()
    if name not in MAKE_VARIABLES | STORE_VARIABLES
}


def run(*command: str, directory: str | None = None) -> subprocess.CompletedProcess[str]:
    """Runs a command that ends by itself, such as `make backup`. All its output is in `stdout`."""
    return subprocess.run(
        command,
        cwd=directory,
        env=ENVIRONMENT,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=TIMEOUT_SECONDS,
        check=False,
    )


def recipe_exit_code(make_exit_code: int, output: str) -> int:
    """Returns the exit code of make's last command. make prints it, and exits with 2 itself."""
    failure = re.search(r"^make: \*\*\* .* (\d+)$", output, re.MULTILINE)
    return int(failure[1]) if failure else make_exit_code


def list_children(process_id: int) -> list[int]:
    children: list[int] = []
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        for thread in Path(f"/proc/{process_id}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                children += map(int, (thread / "children").read_text().split())
    return children


def find_supervisor(process_id: int) -> int | None:
    """Returns the ID of the program `store` among the descendants of a process."""
    for child in list_children(process_id):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if Path(f"/proc/{child}/comm").read_text() == "store\n":
                return child
        if supervisor := find_supervisor(child):
            return supervisor
    return None
