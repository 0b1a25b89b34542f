"""Tests backups, restores and old copies. Run it with `course/check store/backup`."""
import contextlib
import itertools
import os
import shutil
import threading
import unittest
from pathlib import Path

import make
from cluster import Client, Cluster, wait_until
from machines import MachineTest, read_files


class BackupTests(MachineTest):
    def setUp(self) -> None:
        super().setUp()
        self.file = f"{self.new_folder()}/store.backup"

    def assert_runs(self, code: int, pattern: str, target: str, *settings: str) -> None:
        result = make.run("make", target, *settings)
        self.assertRegex(result.stdout, pattern)
        self.assertEqual(make.recipe_exit_code(result.returncode, result.stdout), code)

    def back_up(self, cluster: Cluster, file: str) -> None:
        settings = [f"DATA={cluster.folder}", f"PORT={cluster.port}"]
        self.assert_runs(0, "^Wrote", "backup", f"BACKUP={file}", *settings)

    def restore_and_start(self, file: str, *settings: str) -> Cluster:
        self.folder = self.new_folder()
        places = [f"BACKUP={file}", f"DATA={self.folder}"]
        self.assert_runs(0, "as a new cluster.\nTo start", "restore", *places)
        return self.start(*settings)

    def test_a_backup_under_load_has_every_earlier_write_once(self) -> None:
        settings = ["LAB=3B", "SNAPSHOT_BYTES=1000"]
        cluster = self.start(*settings)
        acknowledged: list[int] = []

        def append_numbers() -> None:
            with contextlib.suppress(OSError), contextlib.closing(Client(cluster.port)) as client:
                for number in itertools.count():
                    if not client.call_until_available("APPEND", "x", f"{number} ").startswith(":"):
                        return
                    acknowledged.append(number)

        writer = threading.Thread(target=append_numbers)
        writer.start()
        counts = {}
        for file in [f"{self.file}-{number}" for number in range(3)]:
            wait_until(lambda: len(acknowledged) > 30, "some snapshots")
            counts[file] = len(acknowledged)
            self.back_up(cluster, file)
        cluster.stop()
        writer.join()
        for file, count in counts.items():
            restored = self.restore_and_start(file, *settings)
            numbers = self.connect(restored.port).call_until_available("GET", "x").split()
            self.assertEqual(numbers, [str(number) for number in range(len(numbers))])
            self.assertGreaterEqual(len(numbers), count)
            restored.stop()

    def test_a_deposed_leader_provides_no_backup(self) -> None:
        cluster = self.start()
        # The backup asks server 0 first.
        while (leader := cluster.last_leader()) != 0:
            cluster.type(f"restart {leader}", "leads in term")
        cluster.type("cut 0", "leads in term")
        client = self.connect(cluster.port + cluster.last_leader())
        self.assertEqual(client.call_until_available("SET", "x", "newer"), "+OK")
        self.back_up(cluster, self.file)
        self.restore_and_start(self.file).type("get x", '^"newer"$')

    def test_restored_machines_form_a_new_cluster_and_only_together(self) -> None:
        old_folders = self.new_machines()
        machines = self.start_machines(old_folders)
        machines[0].type("put x kept", "^OK$")
        self.back_up(machines[0], self.file)
        folders = self.new_machines()
        for me, folder in enumerate(folders):
            settings = [f"BACKUP={self.file}", f"DATA={folder}", *self.machine_settings(me)]
            self.assert_runs(0, "same file on every machine", "restore", *settings)

        machines[2].stop()
        early = self.launch_machine(2, folders[2])
        early.expect("it cannot replace a single server")
        for machine in [early, *machines]:
            machine.stop()

        empty = self.new_machines()[1]
        machines = [self.launch_machine(0, folders[0]), self.launch_machine(1, empty)]
        machines[0].expect("they do not start from the same backup")
        for machine in machines:
            machine.kill()

        machines = self.start_machines(folders)
        machines[1].type("get x", '^"kept"$')
        machines[2].stop()
        self.launch_machine(2, old_folders[2]).expect("its data belongs to another cluster")

    def test_an_old_copy_is_refused_also_when_its_witness_is_down(self) -> None:
        cluster = self.start()
        cluster.type("crash 2", "Crashed")
        cluster.type("put x old", "^OK$")
        # The copy is made while the server runs, and the server does not restart until it is used.
        copy = self.new_folder()
        for file in Path(self.folder).glob("server-1*"):
            shutil.copy(file, copy)
        cluster.type("put x new", "^OK$")
        cluster.type("crash 1", "Crashed")
        shutil.copytree(copy, self.folder, dirs_exist_ok=True)
        refusal = "(?s)gone back in time.*make backup.*make restore.*server 1 exited"
        cluster.type("restart 1", refusal)
        cluster.type("crash 0", "Crashed")
        cluster.restart(2)
        cluster.type("restart 1", refusal)
        cluster.restart(0)
        cluster.type("get x", '^"new"$')

    def test_a_backup_needs_no_code_that_compiles(self) -> None:
        workspace = self.new_folder()
        ignore = shutil.ignore_patterns(".git", "course", "store-data*", "target", "*.backup")
        shutil.copytree(".", workspace, ignore=ignore, dirs_exist_ok=True)
        Path(workspace, "raft/src/raft.rs").write_text("an unfinished edit")
        Path(workspace, "target/debug").mkdir(parents=True)
        Path(workspace, "target/debug/store").symlink_to(Path("target/debug/store").resolve())
        # DATA and BACKUP have their default values.
        self.folder = f"{workspace}/store-data"
        cluster = self.start()
        cluster.type("put x kept", "^OK$")
        result = make.run("make", "backup", f"PORT={cluster.port}", directory=workspace)
        self.assertEqual(result.returncode, 0, result.stdout)
        self.restore_and_start(f"{workspace}/store.backup").type("get x", '^"kept"$')

    def test_a_backup_onto_a_full_disk_leaves_no_file_and_keeps_the_others(self) -> None:
        cluster = self.start("SERVERS=1")
        disk = os.path.dirname(self.file)
        script = f"""
            mount -t tmpfs -o size=64k tmpfs {disk}
            echo mine > {self.file}.new
            ! make backup BACKUP={self.file} DATA={self.folder} PORT={cluster.port} SERVERS=1
            grep -r '' {disk}
            ls {disk} | wc -l
        """
        output = make.run("unshare", "--map-root-user", "--mount", "sh", "-ec", script).stdout
        self.assertRegex(output, f"^cannot write {self.file}: No space left.*\nNo backup was taken")
        self.assertRegex(output, f"\n{self.file}.new:mine\n1\n$")

    def test_a_mistake_is_named_and_changes_nothing(self) -> None:
        cluster = self.start()
        cluster.type("put x kept", "^OK$")
        self.back_up(cluster, self.file)
        cluster.stop()
        before = read_files(self.folder)
        backup = Path(self.file).read_bytes()
        damaged = Path(f"{self.file}-damaged")
        damaged.write_bytes(backup.replace(b"kept", b"kapt"))
        new = self.new_folder() + "/new"
        here = [f"DATA={self.folder}", f"PORT={cluster.port}"]
        for pattern, arguments in [
            ("already exists", ["backup", f"BACKUP={self.file}", *here]),
            ("no server answers", ["backup", f"BACKUP={new}", *here]),
            ("no store has run in", ["backup", f"BACKUP={new}", f"DATA={new}"]),
            ("does not overwrite", ["restore", f"BACKUP={self.file}", *here]),
            ("Set SERVERS=3", ["restore", f"BACKUP={self.file}", f"DATA={new}", "SERVERS=5"]),
            ("it is damaged", ["restore", f"BACKUP={damaged}", f"DATA={new}"]),
            ("neither a backup nor", ["restore", f"BACKUP={self.folder}/secret", f"DATA={new}"]),
            ("is a folder", ["restore", f"BACKUP={self.folder}", f"DATA={new}"]),
        ]:
            self.assert_runs(1, pattern, *arguments)
            self.assertFalse(Path(new).exists())
        self.assertTrue(read_files(self.folder) == before)
        self.assertTrue(Path(self.file).read_bytes() == backup)
        survivor = f"{self.folder}/server-{cluster.last_leader()}"
        self.assert_runs(0, "writes may be missing", "restore", f"BACKUP={survivor}", f"DATA={new}")
        self.launch(folder=new).type("get x", '^"kept"$')


if __name__ == "__main__":
    unittest.main()
