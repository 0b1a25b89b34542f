"""Tests damaged, foreign and old data folders. Run it with `course/check store/data`."""
import gzip
import os
import shutil
import tarfile
import unittest
from collections.abc import Mapping
from pathlib import Path

import make
from cluster import wait_until
from machines import MachineTest, is_synced, knows_all_members, read_files

STORED = Path(__file__).parents[3] / "promises" / "stored"

GREETING = {"greeting": "hello,world"}
NUMBERED = {f"key-{number}": f"value-{number}" for number in range(50)}

# All keys and values in the stored folder of each release.
STORED_VALUES = {
    "5a1d6b8": GREETING,
    "1b70bc3c": GREETING,
    "2466f7ce": GREETING | NUMBERED,
    "c48ba3b0": GREETING | NUMBERED,
    "47e95473": GREETING | NUMBERED,
}


class DataTests(MachineTest):
    def unpack(self, release: str) -> str:
        folder = self.new_folder()
        with tarfile.open(STORED / f"store-data-{release}.tar.gz") as archive:
            archive.extractall(folder)
        return f"{folder}/store-data"

    def unpack_onto_machines(self, release: str) -> list[str]:
        source = self.unpack(release)
        folders = self.new_machines()
        for me, folder in enumerate(folders):
            for file in Path(source).glob(f"server-{me}*"):
                shutil.copy(file, folder)
        return folders

    def assert_all_servers_have(self, values: Mapping[str, str | None], port: int) -> None:
        for server in range(3):
            client = self.connect(port + server)
            found = {key: client.call_until_available("GET", key) for key in values}
            self.assertEqual(found, values)

    def test_a_damaged_server_stays_down_and_its_file_is_kept(self) -> None:
        cluster = self.start()
        cluster.type("put x acknowledged", "^OK$")
        log = Path(self.folder, "server-1")
        wait_until(lambda: is_synced(log, b"acknowledged"), "server 1 to save the write")
        cluster.stop()
        intact = log.read_bytes()
        at = intact.index(b"acknowledged")
        kinds = [intact[:at], intact[:at].ljust(len(intact), b"\0"), b""]
        for damaged in [*kinds, intact.replace(b" of 3\n", b" of 7\n")]:
            log.write_bytes(damaged)
            cluster = self.start()
            cluster.expect(f"server 1 cannot start: {log} is (damaged|the file of)")
            cluster.type("get x", '^"acknowledged"$')
            cluster.stop()
            self.assertTrue(log.read_bytes() == damaged)
        log.write_bytes(intact)
        self.start().wait_for_state(1, "running")

    def test_a_file_from_another_cluster_does_not_join(self) -> None:
        other_folder = self.new_folder()
        other = self.launch(folder=other_folder)
        other.wait_until_ready()
        other.stop()
        cluster = self.start()
        cluster.type("put x ours", "^OK$")
        wait_until(lambda: all(knows_all_members(self.folder, i) for i in range(3)), "the members")
        cluster.stop()
        shutil.copy(f"{other_folder}/server-1", self.folder)
        cluster = self.start()
        cluster.expect("server 1 cannot start: .*server-1 is not the file that")
        cluster.type("get x", '^"ours"$')

    def test_the_folder_of_a_whole_cluster_cannot_join_other_machines(self) -> None:
        cluster = self.start()
        wait_until(lambda: all(knows_all_members(self.folder, i) for i in range(3)), "the members")
        cluster.stop()
        for folder in [self.folder, *map(self.unpack, STORED_VALUES)]:
            machine = self.launch_machine(1, folder)
            self.assertEqual(machine.wait_for_exit(), 1)
            self.assertRegex(machine.output, "data of another cluster.*\n.*new folder with DATA")

    def test_a_machine_with_other_data_does_not_join(self) -> None:
        old_folders = self.new_machines()
        for machine in self.start_machines(old_folders):
            machine.stop()
        folders = self.new_machines()
        machines = self.start_machines(folders)
        machines[0].type("put x new", "^OK$")
        machines[2].stop()

        def try_to_join(folder: str, reason: str) -> str:
            """Returns what the other two machines have printed."""
            stranger = self.launch_machine(2, folder)
            stranger.expect(f"server 2 cannot join, because {reason}")
            stranger.stop()
            return machines[0].output + machines[1].output

        for folder, reason, report in [
            (old_folders[2], "its data belongs to another", "whose data belongs to another"),
            (self.new_machines()[2], "server . knew it with other data", "which came back without"),
        ]:
            # On a busy machine, a handshake can time out on one side only.
            wait_until(lambda: f"ignores server 2, {report}" in try_to_join(folder, reason), report)
        self.launch_machine(2, folders[2]).wait_until_ready()
        machines[0].stop()
        self.assertEqual(self.connect(self.port + 2).call_until_available("GET", "x"), "new")

    def test_a_majority_of_empty_machines_is_no_cluster(self) -> None:
        folders = self.new_machines()
        machines = [self.launch_machine(me, folders[me]) for me in range(2)]
        machines[0].expect(f"belongs to no cluster yet, and waits for .*:{self.port + 2}\\.")
        self.assertRegex(self.connect(self.port).call("SET", "x", "early"), "^-CLUSTERDOWN")
        # It has promised nothing yet, so it may still get another disk.
        machines[1].stop()
        self.start_machines([self.new_machines()[1], folders[2]], first=1)
        self.assertEqual(self.connect(self.port).call_until_available("SET", "x", "late"), "+OK")

    def test_swapped_folders_are_refused_unchanged(self) -> None:
        folders = self.new_machines()
        for machine in self.start_machines(folders):
            machine.stop()
        for me, owner in [(1, 2), (2, 1)]:
            before = read_files(folders[owner])
            machine = self.launch_machine(me, folders[owner])
            self.assertEqual(machine.wait_for_exit(), 1)
            self.assertRegex(machine.output, f"server {owner}, but ME is {me}.\n.*set ME={owner}")
            self.assertTrue(read_files(folders[owner]) == before)

    def test_an_interrupted_first_start_is_completed(self) -> None:
        machine = self.launch_machine(0, self.folder)
        wait_until(Path(self.folder, "server-0").exists, "the first file")
        machine.kill()
        self.assert_all_servers_have({"x": None}, self.start().port)

    def test_the_folder_of_each_release_opens_whole(self) -> None:
        for release, values in STORED_VALUES.items():
            self.folder = self.unpack(release)
            # The first run converts the files, and the second one reads the result.
            for _ in range(2):
                cluster = self.start("LAB=3B")
                self.assert_all_servers_have(values, cluster.port)
                cluster.stop()

    def test_the_backup_of_each_release_is_restored_whole(self) -> None:
        for release in ["c48ba3b0", "47e95473"]:
            self.folder = self.new_folder()
            backup = Path(self.new_folder(), "store.backup")
            stored = STORED / f"store-backup-{release}.gz"
            backup.write_bytes(gzip.decompress(stored.read_bytes()))
            result = make.run("make", "restore", f"BACKUP={backup}", f"DATA={self.folder}")
            self.assertEqual(result.returncode, 0, result.stdout)
            self.assert_all_servers_have(STORED_VALUES[release], self.start("LAB=3B").port)

    def test_only_the_owner_can_read_a_new_or_an_old_folder_and_its_backup(self) -> None:
        self.addCleanup(os.umask, os.umask(0))
        old = self.unpack("47e95473")
        Path(old, "secret").chmod(0o644)
        shutil.copy(f"{old}/server-0", f"{old}/server-0.torn-1")
        for path in [f"{self.folder}/new", old]:
            self.folder = path
            cluster = self.start()
            settings = [f"DATA={self.folder}", f"PORT={cluster.port}"]
            make.run("make", "backup", f"BACKUP={self.folder}.backup", *settings)
            cluster.stop()
            folder = Path(self.folder)
            paths = [folder, *folder.iterdir(), Path(f"{folder}.backup")]
            self.assertEqual([file for file in paths if file.stat().st_mode & 0o077], [])

    def test_the_machines_of_an_earlier_release_keep_their_cluster(self) -> None:
        for release, values in STORED_VALUES.items():
            machines = self.start_machines(self.unpack_onto_machines(release))
            self.assert_all_servers_have(values, self.port)
            for machine in machines:
                machine.stop()

    def test_an_empty_machine_does_not_join_an_earlier_release(self) -> None:
        old = self.launch_machine(2, self.unpack_onto_machines("1b70bc3c")[2])
        self.launch_machine(1, self.new_machines()[1]).expect("server 1 cannot join")
        self.assertNotIn("cannot join", old.output)


if __name__ == "__main__":
    unittest.main()
