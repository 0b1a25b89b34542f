"""Runs random sequences of an operator's actions on three machines, with a write after each one.

Run it with `course/check store/operator`. `SEQUENCES=0-199` chooses other seeds.

The test keeps its own record of which writes each folder has held. A write may be lost only if an
old copy was put back. The loss must be reported, unless that copy or all its witnesses are gone.
"""
import contextlib
import copy
import os
import random
import re
import shutil
import unittest
from collections import Counter
from dataclasses import dataclass, field
from itertools import count, permutations
from pathlib import Path

import make
from cluster import Client, Cluster, wait_until
from machines import MachineTest, is_synced, read_files, seen_position, synced_position

# Together these have every action, and a loss that must be reported.
DEFAULT_SEEDS = "0,2,118"
ACTIONS_PER_SEQUENCE = 12
MACHINES = range(3)

# A command that takes longer is given up. It may still run, but it is not acknowledged.
COMMAND_TIMEOUT_SECONDS = 2

REFUSAL = re.compile("cannot join|cannot start|make serve stopped")

# How often each event happened in all sequences, which shows what they have covered.
EVENTS: Counter[str] = Counter()


@dataclass
class Disk:
    """A data folder, and what the test knows about it."""

    folder: str
    is_wiped: bool = False
    is_copy: bool = False
    # The writes that were synced to it.
    writes: set[str] = field(default_factory=set)
    # The writes that each other machine had while the two were connected.
    witnessed: dict[int, set[str]] = field(default_factory=dict)


class Sequence(MachineTest):
    """One sequence of actions. `load_tests` creates one for each seed."""

    def __init__(self, seed: int) -> None:
        super().__init__("run_sequence")
        self.seed = seed

    def __str__(self) -> str:
        return f"seed {self.seed}"

    def setUp(self) -> None:
        super().setUp()
        self.random = random.Random(self.seed)
        self.history: list[str] = []
        self.write_numbers = count()
        self.machines: dict[int, Cluster] = {}
        self.backup: tuple[str, set[str]] | None = None
        self.begin_cluster(self.new_machines(), set())

    def begin_cluster(self, folders: list[str], writes: set[str]) -> None:
        self.disks = [Disk(folder, writes=set(writes)) for folder in folders]
        self.copies: dict[int, Disk] = {}
        self.acknowledged = set(writes)
        self.lost: set[str] = set()
        self.has_put_back = False
        self.launched = self.start_machines(folders)
        self.machines = dict(enumerate(self.launched))
        self.write_and_check()
        for me in MACHINES:
            self.copy(me)

    def run_sequence(self) -> None:
        actions = [self.kill, self.restart, self.copy, self.put_back, self.put_back_in_outage] * 2
        actions += [self.kill, self.swap, self.wipe, self.take_backup, self.restore_backup]
        try:
            for _ in range(ACTIONS_PER_SEQUENCE):
                action = self.random.choice(actions)
                me = self.random.choice(MACHINES)
                self.history.append(f"{action.__name__} {me}")
                action(me)
                self.write_and_check()
            self.end_cluster()
        except AssertionError as error:
            outputs = "\n".join(machine.output for machine in self.launched)
            raise AssertionError(f"{error}\nafter {self.history}\n{outputs}") from error

    def kill(self, me: int) -> None:
        if machine := self.machines.pop(me, None):
            machine.kill()

    def restart(self, me: int) -> None:
        self.kill(me)
        self.machines[me] = self.launch_machine(me, self.disks[me].folder)
        self.launched.append(self.machines[me])

    def wipe(self, me: int) -> None:
        # Three empty folders are how an operator starts over.
        if sum(not disk.is_wiped for disk in self.disks) > 1:
            self.kill(me)
            self.disks[me] = Disk(self.new_machines()[me], is_wiped=True)
            EVENTS["wipes"] += 1
            self.restart(me)

    def swap(self, me: int) -> None:
        """Starts two machines with each other's folders, and then with their own."""
        EVENTS["swaps"] += 1
        pair = [me, (me + 1) % 3]
        for machine in pair:
            self.kill(machine)
        for machine, owner in permutations(pair):
            disk = self.disks[owner]
            before = read_files(disk.folder)
            confused = self.launch_machine(machine, disk.folder)
            if disk.is_wiped:
                confused.expect("The data is in")
            else:
                confused.expect(f"the data of server {owner}, but ME is {machine}")
                self.assertTrue(read_files(disk.folder) == before, "the folder was changed")
            confused.kill()
        for machine in pair:
            self.restart(machine)

    def copy(self, me: int) -> None:
        """Copies a folder, whether its server is running or not."""
        if not self.disks[me].is_wiped:
            self.copies[me] = self.duplicate(self.disks[me])

    def duplicate(self, disk: Disk) -> Disk:
        duplicate = copy.deepcopy(disk)
        duplicate.folder = self.new_folder()
        duplicate.is_copy = True
        ignore = shutil.ignore_patterns("*.new")
        shutil.copytree(disk.folder, duplicate.folder, ignore=ignore, dirs_exist_ok=True)
        return duplicate

    def put_back(self, me: int) -> None:
        """Replaces a folder with its latest copy."""
        EVENTS["copies put back"] += 1
        self.kill(me)
        self.disks[me] = self.duplicate(self.copies[me])
        self.has_put_back = True
        self.restart(me)

    def put_back_in_outage(self, me: int) -> None:
        """Puts back a copy while all machines are down, and then starts one other machine."""
        for machine in MACHINES:
            self.kill(machine)
        self.put_back(me)
        self.restart(self.random.choice([other for other in MACHINES if other != me]))

    def take_backup(self, me: int) -> None:
        file = f"{self.new_folder()}/store.backup"
        if len(self.members()) > 1 and not self.lost:
            settings = [f"DATA={self.disks[me].folder}", *self.machine_settings(me)]
            result = make.run("make", "backup", f"BACKUP={file}", *settings)
            self.assertEqual(result.returncode, 0, result.stdout)
            self.backup = (file, set(self.acknowledged))

    def restore_backup(self, me: int) -> None:
        if self.backup is None:
            self.take_backup(me)
        if self.backup is None:
            return
        EVENTS["restores"] += 1
        self.end_cluster()
        file, writes = self.backup
        folders = self.new_machines()
        for machine, folder in enumerate(folders):
            settings = [f"DATA={folder}", *self.machine_settings(machine)]
            result = make.run("make", "restore", f"BACKUP={file}", *settings)
            self.assertEqual(result.returncode, 0, result.stdout)
        self.begin_cluster(folders, writes)

    def is_running(self, me: int) -> bool:
        return me in self.machines and not REFUSAL.search(self.machines[me].output)

    def members(self) -> list[int]:
        return [me for me in MACHINES if self.is_running(me) and not self.disks[me].is_wiped]

    def has_unrefused_machine(self) -> bool:
        """Whether a machine still runs although a member knows that it has lost data."""
        for witness in self.members():
            for me in filter(self.is_running, MACHINES):
                disk = self.disks[me]
                if disk.is_wiped or self.disks[witness].witnessed.get(me, set()) - disk.writes:
                    return True
        return False

    def write_and_check(self) -> None:
        wait_until(lambda: not self.has_unrefused_machine(), "a refusal")
        wait_until(lambda: len(self.members()) < 2 or self.try_write(), "a majority to answer")
        self.assertTrue(self.has_put_back or not self.lost, f"lost {self.lost}")
        for me, machine in self.machines.items():
            disk = self.disks[me]
            is_intact = not disk.is_wiped and not disk.is_copy
            self.assertFalse(is_intact and REFUSAL.search(machine.output), f"{me} was refused")

    def try_write(self) -> bool:
        """Appends a new word, and notes which acknowledged ones the store no longer has."""
        write = f"<{next(self.write_numbers)}>"
        value = ""
        with contextlib.suppress(OSError, IndexError):
            client = Client(self.port + self.members()[0], COMMAND_TIMEOUT_SECONDS)
            with contextlib.closing(client):
                if client.call("APPEND", "log", write).startswith(":"):
                    self.acknowledged.add(write)
                    EVENTS["acknowledged writes"] += 1
                    value = client.call("GET", "log") or ""
        if not value.startswith("<"):
            return False
        present = {word for word in self.acknowledged if word in value}
        self.lost |= self.acknowledged - present
        self.note_replication(write, present)
        return True

    def note_replication(self, write: str, present: set[str]) -> None:
        """Waits until all members have the write and know that of each other."""
        folders = [disk.folder for disk in self.disks]

        def has_write(me: int) -> bool:
            return is_synced(Path(folders[me], f"server-{me}"), write.encode())

        wait_until(lambda: all(map(has_write, self.members())), "all members to catch up")
        positions = {me: synced_position(folders[me], me) for me in self.members()}
        wait_until(
            lambda: all(
                seen_position(folders[me], me, other) >= positions[other]
                for me, other in permutations(self.members(), 2)
            ),
            "all members to hear from each other",
        )
        for me in self.members():
            self.disks[me].writes |= present
        for me, other in permutations(self.members(), 2):
            self.disks[me].witnessed.setdefault(other, set()).update(present)

    def has_witnessed_loss(self, witness: int, me: int) -> bool:
        """Whether a witness saw this machine with a write that the store has lost since."""
        forgotten = self.disks[witness].witnessed.get(me, set()) - self.disks[me].writes
        return not self.disks[me].is_wiped and bool(self.lost & forgotten)

    def end_cluster(self) -> None:
        """Starts all machines for a last check, and then kills them."""
        for me in MACHINES:
            if me not in self.machines:
                self.restart(me)
        self.write_and_check()
        if any(self.has_witnessed_loss(witness, me) for witness, me in permutations(MACHINES, 2)):
            wait_until(
                lambda: any("may be lost" in machine.output for machine in self.launched),
                "the loss to be reported",
            )
            EVENTS["losses that were reported when a witness returned"] += 1
        elif self.lost:
            EVENTS["losses whose old copy or witnesses were gone"] += 1
        for me in MACHINES:
            self.kill(me)


def load_tests(*_: object) -> unittest.TestSuite:
    seeds: list[int] = []
    for span in os.environ.get("SEQUENCES", DEFAULT_SEEDS).split(","):
        bounds = span.split("-")
        seeds += range(int(bounds[0]), int(bounds[-1]) + 1)
    return unittest.TestSuite(map(Sequence, seeds))


def tearDownModule() -> None:
    print(", ".join(f"{name}: {number}" for name, number in sorted(EVENTS.items())))


if __name__ == "__main__":
    unittest.main()
