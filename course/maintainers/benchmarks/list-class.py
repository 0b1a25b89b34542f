#!/usr/bin/env python3
"""Prints the CPU time of `grade folder --list` for 300 and 3,000 students, in several exports.

    course/maintainers/benchmarks/list-class.py [PROGRAM]

PROGRAM is a build of the package `class`. Each class is listed twice. Before the second run, a
tenth of the students replace their uploads, and as many get a correction. The script fails if ten
times as many students take more than twelve times as long.
"""

import os
import resource
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

CLASS_SIZES = (300, 3000)
MAX_RATIO = 12
ROOT = Path(__file__).resolve().parents[3]


@dataclass
class Export:
    """Templates for the name of an upload, and for a row of the roster."""

    file: str
    header: str = ""
    row: str = ""


EXPORTS = {
    "by hand": Export("s{id}/raft.rs", "Name,Login", "Ann {name},s{id}"),
    "no roster": Export("{name}_{id}_{version}{id}_raft.rs"),
    "Canvas": Export(
        "{name}ann_{id}_{version}{id}_raft.rs",
        "Student,ID,SIS Login ID",
        '"{name}, Ann",{id},s{id}',
    ),
    "Autolab": Export(
        "s{id}@example.edu_{version}_raft.rs",
        "Submission Time,Email,Total,01 initial election,First name,Last name,Section,Lecture",
        "2026-11-2{version} 15:00:00 -0500,s{id}@example.edu,5.0,5.0,Ann,{name},,",
    ),
    "Moodle": Export(
        "Ann {name}_{id}_assignsubmission_file/raft.rs",
        "Identifier,Full name,Status,Grade,Maximum Grade,Grade can be changed,"
        "Last modified (submission)",
        "Participant {id},Ann {name},Submitted for grading,,10.00,Yes,"
        '"Friday, 2{version} November 2026, 8:31 PM"',
    ),
}


def fill(template: str, student: int, version: int) -> str:
    name = "".join(chr(ord("a") + int(digit)) for digit in f"{student:04}")
    return template.format(id=10000 + student, name=name, version=version)


def list_class(program: str, folder: Path, export: Export, versions: list[int]) -> float:
    """Writes each student's upload with the given version, and returns the CPU time of a run."""
    for student, version in enumerate(versions):
        (folder / "handins" / fill(export.file, student, version - 1)).unlink(missing_ok=True)
        path = folder / "handins" / fill(export.file, student, version)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"// {student} {version}\n")
    command = [program, "folder", str(folder / "handins"), "--out", str(folder / "results")]
    if export.header:
        rows = [fill(export.row, student, version) for student, version in enumerate(versions)]
        (folder / "roster.csv").write_text("\n".join([export.header, *rows]) + "\n")
        command += ["--roster", str(folder / "roster.csv")]
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(
        [*command, "--list", "--", "--part", "2A"], cwd=ROOT, stdout=subprocess.DEVNULL, check=True
    )
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def measure(program: str, export: Export, size: int) -> float:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        versions = [2] * size
        seconds = list_class(program, folder, export, versions)
        with open(folder / "results/corrections.csv", "a") as corrections:
            for student in range(0, size, 10):
                versions[student] += 1
                entry = fill(export.file, student + 1, 2).split("/")[0]
                corrections.write(f",{entry},1\n")
        return seconds + list_class(program, folder, export, versions)


def main() -> int:
    if len(sys.argv) > 1:
        program = os.path.abspath(sys.argv[1])
    else:
        subprocess.run(["cargo", "build", "--quiet", "--package", "class"], cwd=ROOT, check=True)
        program = str(ROOT / "target/debug/class")
    ratios = []
    for name, export in EXPORTS.items():
        small, large = (measure(program, export, size) for size in CLASS_SIZES)
        ratios.append(large / small)
        print(f"{name:10} {small:6.2f} s {large:6.2f} s {ratios[-1]:5.1f} times", flush=True)
    return int(max(ratios) > MAX_RATIO)


if __name__ == "__main__":
    sys.exit(main())
