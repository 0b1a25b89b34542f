"""Edits the solution, and opens its old data. `course/check store/code` runs this in a clone."""
import gzip
import re
import shlex
import shutil
import tarfile
import unittest
from pathlib import Path

import make
from cluster import Cluster, StoreTest
from machines import read_files

STORED = Path(__file__).parents[3] / "promises" / "stored"

SERVER = Path("kvraft/src/server.rs")
PERSISTED = Path("raft/src/raft/persisted.rs")

# Old data still decodes after each of these swaps, but it means something else.
SWAPPED_VARIANTS = (SERVER, "    Put(String),\n", "    Append(String),\n")
SWAPPED_FIELDS = (Path("kvraft/src/common.rs"), "client: u64", "seq: u64")
SWAPPED_ARGUMENTS = (SERVER, "insert(key, value)", "insert(value, key)")
SWAPPED_ORDER = (PERSISTED, "    term,\n", "    last_included_term,\n")

REFUSAL = "cannot tell whether your code can read the data"


class CodeTests(StoreTest):
    def setUp(self) -> None:
        super().setUp()
        self.folder += "/it's my data"
        cluster = self.start("LAB=3B")
        cluster.type("put x 1", "^OK$")
        cluster.type("append x 2", "^OK$")
        self.cluster = cluster

    def swap(self, path: Path, first: str, second: str) -> None:
        source = path.read_text()
        self.assertIn(first, source)
        self.addCleanup(path.write_text, source)
        path.write_text(second.join(part.replace(second, first) for part in source.split(first)))

    def assert_refused(self, folder: str) -> list[list[str]]:
        """Returns the variables of the commands that start a new store, and that open the data."""
        before = read_files(folder)
        cluster = self.launch("LAB=3B", folder=folder)
        cluster.expect(f"{REFUSAL}|The store answers")
        self.assertIn(REFUSAL, cluster.output)
        self.assertEqual(cluster.wait_for_exit(), 1)
        self.assertTrue(before.items() <= read_files(folder).items())
        commands = re.findall("^    make serve (.*)", cluster.output, re.MULTILINE)
        return [shlex.split(command) for command in commands]

    def assert_serves(self, variables: list[str], value: str) -> Cluster:
        # Only the printed variables can name the right folder, because they override this one.
        cluster = self.launch(*variables, folder=self.new_folder())
        cluster.wait_until_ready()
        cluster.type("get x", f'^"{value}"$')
        return cluster

    def test_each_kind_of_edit_is_refused_until_it_is_undone(self) -> None:
        self.cluster.stop()
        for edit in [SWAPPED_VARIANTS, SWAPPED_FIELDS, SWAPPED_ARGUMENTS, SWAPPED_ORDER]:
            path = edit[0]
            older = shutil.copy2(path, self.new_folder())
            self.swap(*edit)
            self.assert_refused(self.folder)
            # Cargo does not notice that this puts the old file back.
            shutil.move(older, path)
            self.assert_serves([f"DATA={self.folder}"], "12").stop()

    def test_backups_and_earlier_releases_are_refused_too(self) -> None:
        files = Path(self.new_folder())
        settings = [f"DATA={self.folder}", f"PORT={self.cluster.port}"]
        self.swap(*SWAPPED_VARIANTS)
        self.cluster.type("build", "keep running your previous code")
        self.cluster.type("restart 1", "(?s)other code wrote its data.*server 1 exited")
        self.cluster.type("get x", '^"12"$')
        # This program has the new code, but the running servers do not.
        result = make.run("make", "backup", f"BACKUP={files}/new", *settings)
        self.assertEqual(result.returncode, 0, result.stdout)
        self.cluster.stop()
        old_backup = gzip.decompress((STORED / "store-backup-47e95473.gz").read_bytes())
        (files / "old").write_bytes(old_backup)
        for backup in [files / "new", files / "old", Path(self.folder, "server-0")]:
            folder = self.new_folder()
            make.run("make", "restore", f"BACKUP={backup}", f"DATA={folder}")
            self.assert_refused(folder)
        with tarfile.open(STORED / "store-data-47e95473.tar.gz") as archive:
            archive.extractall(files)
        self.assert_refused(f"{files}/store-data")

    def test_the_printed_commands_work_and_confirm_only_one_change(self) -> None:
        self.cluster.stop()
        self.swap(SERVER, "usize = 64;", "usize = 65;")
        start_over, confirm = self.assert_refused(self.folder)
        self.assertIn("LAB=3B", confirm)
        self.assert_serves(start_over, "").stop()
        self.assert_serves(confirm, "12").stop()
        self.assert_serves([f"DATA={self.folder}"], "12").stop()
        self.swap(*SWAPPED_VARIANTS)
        self.launch(*confirm).expect(REFUSAL)

    def test_comments_layout_and_prints_need_no_confirmation(self) -> None:
        self.swap(SERVER, "struct Op {", "/// A comment.\nstruct\r\n  Op { // Another one.")
        self.swap(SERVER, "    let kv = Arc::new(", '    println!("new");\n    let kv = Arc::new(')
        self.cluster.type("build", "now run your new code")
        self.cluster.type("get x", '^"12"$')


if __name__ == "__main__":
    unittest.main()
