"""Tests the store on a mock disk. Run it with `course/check store/disk`."""
import contextlib
import itertools
import os
import signal
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

from cluster import Client, Cluster, StoreTest, wait_until


def write_until_disconnected(port: int, prefix: str, acknowledged: list[str]) -> None:
    with contextlib.suppress(OSError), contextlib.closing(Client(port)) as client:
        for number in itertools.count():
            key = f"{prefix}-{number}"
            reply = client.call("SET", key, "v")
            if reply == "+OK":
                acknowledged.append(key)
            elif not reply:
                return


class DiskTests(StoreTest):
    library: str

    @classmethod
    def setUpClass(cls) -> None:
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        cls.library = f"{folder.name}/mock_disk.so"
        source = Path(__file__).with_name("mock_disk.c")
        subprocess.run(["cc", "-Wall", "-shared", "-fPIC", "-o", cls.library, source], check=True)

    def setUp(self) -> None:
        super().setUp()
        self.disk = Path(self.new_folder())
        self.environment = {"LD_PRELOAD": self.library, "MOCK_DISK": str(self.disk)}

    def set_disk(self, setting: str, value: int) -> None:
        (self.disk / setting).write_text(str(value))

    def cut_power_during_writes(self, cluster: Cluster, name: str) -> list[str]:
        """Kills all servers while six clients write. Returns the acknowledged keys."""
        process_ids = [self.connect(cluster.port + i).info("process_id") for i in range(3)]
        acknowledged: list[str] = []
        writers = []
        for i in range(6):
            arguments = (cluster.port + i % 3, f"{name}-{i}", acknowledged)
            writers.append(threading.Thread(target=write_until_disconnected, args=arguments))
            writers[-1].start()
        try:
            wait_until(lambda: len(acknowledged) >= 20, "acknowledged writes")
        finally:
            for process_id in process_ids:
                os.kill(process_id, signal.SIGKILL)
            for writer in writers:
                writer.join()
        return acknowledged

    def restart_and_count_lost(self, cluster: Cluster, keys: list[str]) -> int:
        """Reads the keys from a bare majority without the old leader, and then restarts that."""
        leader = cluster.last_leader()
        majority = [server for server in range(3) if server != leader]
        self.set_disk("sync_ms", 0)
        self.set_disk("lies", 0)
        for server in majority:
            cluster.restart(server)
        client = self.connect(cluster.port + majority[0])
        values = [client.call_until_available("GET", key) for key in keys]
        self.assertLessEqual(set(values), {"v", None})
        cluster.restart(leader)
        return values.count(None)

    def test_a_power_cut_loses_no_acknowledged_write(self) -> None:
        for settings in [(), ("LAB=3B", "SNAPSHOT_BYTES=1000")]:
            self.folder = self.new_folder()
            cluster = self.start(*settings)
            for cut in range(3):
                self.set_disk("sync_ms", 15)
                keys = self.cut_power_during_writes(cluster, f"cut-{cut}")
                self.assertEqual(self.restart_and_count_lost(cluster, keys), 0)
            cluster.stop()

    def test_a_power_cut_loses_writes_if_the_disk_lies(self) -> None:
        """Shows that the test above can fail."""
        cluster = self.start()
        self.set_disk("lies", 1)
        keys = self.cut_power_during_writes(cluster, "cut")
        self.assertEqual(self.restart_and_count_lost(cluster, keys), len(keys))

    def test_a_torn_record_is_reported_and_kept(self) -> None:
        cluster = self.start("SERVERS=1")
        log = Path(self.folder, "server-0")
        self.set_disk("sync_ms", 600_000)
        cluster.type("put torn " + "v" * 1000)
        wait_until(lambda: b"v" * 100 in log.read_bytes(), "half of the record")
        cluster.type("crash 0", "Crashed server 0")
        torn = log.read_bytes()
        self.set_disk("sync_ms", 0)
        copy = cluster.type("restart 0", r"(?s)dropped an incomplete record.*is in (\S+)\.$")[1]
        self.assertTrue(Path(copy).read_bytes() == torn)
        cluster.type("get torn", '^"v{1000}"$')

    def test_a_slow_disk_is_named_instead_of_the_code(self) -> None:
        cluster = self.start()
        self.set_disk("sync_ms", 600_000)
        advice = cluster.type("put x 1", r"No answer after 3 s.*\n((?:.*\n)*?)Set DATA to")[1]
        self.assertIn("The disk is slow", advice)
        self.assertNotIn("Check your code", advice)

    def test_a_value_that_outlasts_an_election_timeout_is_not_logged_again(self) -> None:
        cluster = self.start()
        self.set_disk("ms_per_mib", 700)
        value = "v" * (1 << 20)
        client = self.connect(cluster.port)
        self.assertEqual(client.call_until_available("SET", "big", value), "+OK")
        self.assertTrue(client.call_until_available("GET", "big") == value)
        # An unrelated election on a busy machine can discard a copy, which is then sent again.
        for server in range(3):
            self.assertLess(os.path.getsize(f"{self.folder}/server-{server}"), 4 << 20)

    def test_the_parents_of_new_folders_are_synced(self) -> None:
        parent = os.path.realpath(self.folder)
        self.folder = f"{parent}/new/data"
        self.start("SERVERS=1")
        synced = set((self.disk / "fsyncs").read_text().splitlines())
        self.assertLessEqual({parent, f"{parent}/new", self.folder}, synced)


if __name__ == "__main__":
    unittest.main()
