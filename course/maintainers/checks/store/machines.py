"""Runs a cluster of three machines on loopback, and reads the files in their data folders."""
import socket
import struct
from pathlib import Path

from cluster import HOST, Cluster, StoreTest, find_free_ports, wait_until

# The size of one server's record in the file server-N.seen.
SEEN_RECORD_BYTES = 36


def synced_position(folder: str, server: int) -> tuple[int, int]:
    """Returns the generation and the synced length of a server's log, as its marker has them."""
    marker = Path(folder, f"server-{server}.started").read_bytes()
    _, generation, synced_bytes = struct.unpack_from("<QQQ", marker)
    return generation, synced_bytes


def seen_position(folder: str, server: int, other: int) -> tuple[int, int]:
    """Returns the position of another server's log that a server has stored."""
    records = Path(folder, f"server-{server}.seen").read_bytes()
    _, _, generation, synced_bytes = struct.unpack_from("<QQQQ", records, other * SEEN_RECORD_BYTES)
    return generation, synced_bytes


def is_synced(log: Path, text: bytes) -> bool:
    """Whether the log contains the text, and its marker says that it is on the disk."""
    _, synced_bytes = synced_position(str(log.parent), int(log.name.removeprefix("server-")))
    return text in log.read_bytes()[:synced_bytes]


def knows_all_members(folder: str, server: int) -> bool:
    members = Path(folder, f"server-{server}.members")
    return members.exists() and "null" not in members.read_text()


def read_files(folder: str) -> dict[str, bytes]:
    return {file.name: file.read_bytes() for file in Path(folder).iterdir()}


def is_port_free(port: int) -> bool:
    try:
        socket.create_server((HOST, port)).close()
    except OSError:
        return False
    return True


class MachineTest(StoreTest):
    """A test in which each server has a data folder and a `make serve` of its own."""

    def setUp(self) -> None:
        super().setUp()
        self.port: int = find_free_ports(3)

    def new_machines(self) -> list[str]:
        """Returns three data folders that hold nothing but the same secret."""
        folders = [self.new_folder() for _ in range(3)]
        for folder in folders:
            Path(folder, "secret").write_bytes(b"s" * 32)
        return folders

    def machine_settings(self, me: int) -> list[str]:
        peers = ",".join(f"{HOST}:{self.port + server}" for server in range(3))
        return [f"PEERS={peers}", f"ME={me}"]

    def launch_machine(self, me: int, folder: str) -> Cluster:
        # A killed server can release its folder before its port.
        wait_until(lambda: is_port_free(self.port + me), f"the port of server {me}")
        return self.launch(*self.machine_settings(me), folder=folder, port=self.port)

    def start_machines(self, folders: list[str], first: int = 0) -> list[Cluster]:
        """Starts a server for each folder, and waits until all know each other."""
        numbered = list(enumerate(folders, first))
        machines = [self.launch_machine(me, folder) for me, folder in numbered]
        wait_until(
            lambda: all(knows_all_members(folder, me) for me, folder in numbered),
            "the members to meet",
        )
        for machine in machines:
            machine.wait_until_ready()
        return machines
