"""Moves and deletes the data of a running store. Run it with `course/check store/folder`."""
import json
import os
import shutil
import signal
import unittest
from pathlib import Path

import make
from cluster import HOST, Cluster, wait_until
from machines import MachineTest, is_port_free, read_files

CREATED = "Created a new, empty store in"


class FolderTests(MachineTest):
    def setUp(self) -> None:
        super().setUp()
        self.parent = self.folder
        self.folder = f"{self.parent}/data"

    def assert_stops(self, cluster: Cluster, gone: str) -> None:
        self.assertEqual(cluster.wait_for_exit(), 1)
        self.assertRegex(cluster.output, f"the store stopped, because {gone} was deleted or moved")

    def test_a_backup_that_is_restored_in_the_place_of_a_moved_folder_stays_intact(self) -> None:
        backup = f"BACKUP={self.parent}/monday.backup"
        data = f"DATA={self.folder}"
        cluster = self.start("LAB=3B")
        cluster.type("put x good", "^OK$")
        result = make.run("make", "backup", backup, data, f"PORT={cluster.port}")
        self.assertEqual(result.returncode, 0, result.stdout)
        cluster.type("put x bad", "^OK$")
        self.assertIn("already using", make.run("make", "restore", backup, data).stdout)

        # The servers have to stop by themselves while the prompt is suspended.
        cluster.send_signal(signal.SIGSTOP)
        self.addCleanup(cluster.send_signal, signal.SIGCONT)
        moved = f"{self.folder}.old"
        os.rename(self.folder, moved)
        self.assertEqual(make.run("make", "restore", backup, data).returncode, 0)
        restored = read_files(self.folder)
        for server in range(3):
            cluster.expect(f"^server {server} of 3 stopped, because {self.folder} was deleted or")
        wait_until(lambda: all(is_port_free(cluster.port + i) for i in range(3)), "the servers")
        cluster.type("restart 0")
        cluster.send_signal(signal.SIGCONT)
        self.assert_stops(cluster, self.folder)
        self.assertTrue(read_files(self.folder) == restored)

        for folder, value in [(self.folder, "good"), (moved, "bad")]:
            self.folder = folder
            cluster = self.start("LAB=3B")
            cluster.type("get x", f'^"{value}"$')
            self.assertNotIn(CREATED, cluster.output)

    def test_a_server_opens_only_the_folder_that_its_supervisor_has_locked(self) -> None:
        """The folder can be replaced between the supervisor's check and the server's start."""
        self.start("SERVERS=1").stop()
        before = read_files(self.folder)
        other = os.stat(self.parent)
        settings = {
            "me": 0,
            "addresses": [f"{HOST}:{self.port}"],
            "folder": self.folder,
            "folder_id": f"{other.st_dev}:{other.st_ino}",
            "allows_remote_clients": False,
            "log_epoch": {"secs_since_epoch": 0, "nanos_since_epoch": 0},
        }
        result = make.run("target/debug/store-server", json.dumps(settings))
        self.assertIn(f"cannot start: {self.folder} was deleted or moved.", result.stdout)
        self.assertTrue(read_files(self.folder) == before)

    def test_a_deleted_folder_stops_the_store_and_the_next_one_is_announced(self) -> None:
        cluster = self.start()
        cluster.type("put x 1", "^OK$")
        shutil.rmtree(self.folder)
        # The lock is deleted just before the folder, and the store can notice either one.
        self.assert_stops(cluster, f"{self.folder}(/lock)?")
        self.assertFalse(Path(self.folder).exists())
        cluster = self.start()
        self.assertIn(f"{CREATED} {self.folder}.\n", cluster.output)
        cluster.type("get x", '^""$')

    def test_an_emptied_folder_stops_the_store(self) -> None:
        cluster = self.start("SERVERS=1")
        for file in Path(self.folder).iterdir():
            file.unlink()
        self.assert_stops(cluster, f"{self.folder}/lock")
        self.assertEqual(os.listdir(self.folder), [])

    def test_a_moved_log_stops_only_its_server_until_it_is_back(self) -> None:
        cluster = self.start()
        log = f"{self.folder}/server-1"
        os.rename(log, f"{self.parent}/moved")
        cluster.expect(f"^server 1 of 3 stopped, because {log} was deleted or moved.$")
        cluster.wait_for_state(1, "exited")
        cluster.type("put x 1", "^OK$")
        os.rename(f"{self.parent}/moved", log)
        cluster.restart(1)
        cluster.type("crash 0", "Crashed")
        cluster.type("get x", '^"1"$')


if __name__ == "__main__":
    unittest.main()
