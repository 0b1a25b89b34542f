"""Tests damaged, foreign and old data folders. Run it with `course/check store/data`."""
import shutil
import struct
import tarfile
import unittest
from pathlib import Path

from cluster import HOST, Cluster, StoreTest, find_free_ports, wait_until

STORED = Path(__file__).parents[2] / "promises" / "stored"


def is_synced(log: Path, text: bytes) -> bool:
    """Whether the log contains the text, and its marker says that it is on the disk."""
    _, _, synced_bytes = struct.unpack_from("<QQQ", log.with_suffix(".started").read_bytes())
    return text in log.read_bytes()[:synced_bytes]


def knows_all_members(folder: str, server: int) -> bool:
    members = Path(folder, f"server-{server}.members")
    return members.exists() and "null" not in members.read_text()


class DataTests(StoreTest):
    def setUp(self) -> None:
        super().setUp()
        self.port = find_free_ports(3)

    def new_machines(self) -> list[str]:
        """Returns three data folders that hold nothing but the same secret."""
        folders = [self.new_folder() for _ in range(3)]
        for folder in folders:
            Path(folder, "secret").write_bytes(b"s" * 32)
        return folders

    def launch_machine(self, me: int, folder: str) -> Cluster:
        peers = ",".join(f"{HOST}:{self.port + server}" for server in range(3))
        return self.launch("--peers", peers, "--me", str(me), folder=folder, port=self.port)

    def start_machines(self, folders: list[str]) -> list[Cluster]:
        """Starts a server for each folder, and waits until all know each other."""
        machines = [self.launch_machine(me, folder) for me, folder in enumerate(folders)]
        for me, machine in enumerate(machines):
            machine.wait_until_ready()
            wait_until(lambda: knows_all_members(folders[me], me), "the members to meet")
        return machines

    def unpack(self, release: str) -> str:
        folder = self.new_folder()
        with tarfile.open(STORED / f"store-data-{release}.tar.gz") as archive:
            archive.extractall(folder)
        return f"{folder}/store-data"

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
        cluster.expect("server 1 cannot join, because server . knew it with other data")
        cluster.type("get x", '^"ours"$')

    def test_the_folder_of_a_whole_cluster_cannot_join_other_machines(self) -> None:
        self.start().stop()
        for folder in [self.folder, self.unpack("5a1d6b8"), self.unpack("1b70bc3c")]:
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

    def test_a_machine_can_join_late(self) -> None:
        folders = self.new_machines()
        first = self.launch_machine(0, folders[0])
        self.launch_machine(1, folders[1]).type("put x early", "^OK$")
        self.launch_machine(2, folders[2]).wait_until_ready()
        first.stop()
        self.assertEqual(self.connect(self.port + 2).call_until_available("GET", "x"), "early")

    def test_the_machines_of_an_earlier_release_keep_their_cluster(self) -> None:
        for release in ["5a1d6b8", "1b70bc3c"]:
            source = self.unpack(release)
            folders = self.new_machines()
            for me, folder in enumerate(folders):
                for file in Path(source).glob(f"server-{me}*"):
                    shutil.copy(file, folder)
            machines = self.start_machines(folders)
            machines[1].type("get greeting", '^"hello,world"$')
            for machine in machines:
                machine.stop()


if __name__ == "__main__":
    unittest.main()
