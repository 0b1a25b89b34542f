"""Tests machines that have host names. Run it with `course/check store/names`.

The tests run in namespaces of their own, with a private network and a mock name server. An
unanswered lookup takes longer there than any test waits, so a server that waits for one fails.
"""
import os
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

import make
from cluster import Cluster, encode, wait_until
from machines import MachineTest
from name_server import ADDRESS, NameServer

RESOLVER_FILES = {
    "resolv.conf": f"nameserver {ADDRESS[0]}\noptions timeout:30 attempts:5\n",
    "nsswitch.conf": "hosts: dns\n",
    # The resolver sorts a name's IPv4 addresses first.
    "gai.conf": "precedence ::ffff:0:0/96 100\n",
}

# Routes 192.0.2.0/24 to an interface on which nothing answers, mounts the files of the folder $0
# over those in /etc, and runs the other arguments.
ENTER_SCRIPT = """
ip link set lo up
ip link add void type veth
ip link set void up
ip route add 192.0.2.0/24 dev void
for file in "$0"/*; do mount --bind "$file" "/etc/${file##*/}"; done
exec "$@"
"""

DEAD_ADDRESS = "192.0.2.1"

# How long a server uses the answer to an earlier lookup.
ANSWER_LIFETIME_SECONDS = 5

IN_NAMESPACES_VARIABLE = "IS_IN_TEST_NAMESPACES"


def set_address(action: str, address: str) -> None:
    subprocess.run(["ip", "address", action, f"{address}/32", "dev", "lo"], check=True)


class NameTests(MachineTest):
    names: NameServer

    @classmethod
    def setUpClass(cls) -> None:
        assert IN_NAMESPACES_VARIABLE in os.environ, "run this file as a script"
        cls.names = NameServer()

    def setUp(self) -> None:
        super().setUp()
        self.names.addresses = {f"host{me}": ["127.0.0.1"] for me in range(3)}
        self.names.delay_seconds = 0
        self.folders = self.new_machines()

    def machine_settings(self, me: int) -> list[str]:
        peers = ",".join(f"host{server}:{self.port + server}" for server in range(3))
        return [f"PEERS={peers}", f"ME={me}"]

    def find_leader(self, machines: list[Cluster]) -> int:
        def find() -> list[int]:
            roles = [
                machine.type("status", rf"^{me} +\S+ +running +(leader|not)")[1]
                for me, machine in enumerate(machines)
            ]
            return [me for me, role in enumerate(roles) if role == "leader"]

        return wait_until(find, "a leader")[0]

    def assert_serve(self, servers: list[int]) -> None:
        for me in servers:
            client = self.connect(self.port + me)
            self.assertEqual(client.call_until_available("SET", "x", str(me)), "+OK")

    def assert_backs_up(self) -> None:
        settings = [f"DATA={self.folders[0]}", *self.machine_settings(0)]
        result = make.run("make", "backup", f"BACKUP={self.new_folder()}/backup", *settings)
        self.assertRegex(result.stdout, "^Wrote")

    def test_the_others_serve_while_the_leader_is_gone_and_it_rejoins_elsewhere(self) -> None:
        for me in range(3):
            set_address("add", f"192.0.2.1{me}")
            self.names.addresses[f"host{me}"] = [f"192.0.2.1{me}"]
        machines = self.start_machines(self.folders)
        self.assert_serve([0, 1, 2])
        gone = self.find_leader(machines)
        others = [me for me in range(3) if me != gone]

        del self.names.addresses[f"host{gone}"]
        machines[gone].kill()
        set_address("delete", f"192.0.2.1{gone}")
        self.assert_serve(others)
        machines[others[0]].type("put y 1", "^OK$")
        machines[others[0]].restart(others[0])
        self.assert_serve(others)
        self.assert_backs_up()
        self.assertIn(f"host{gone}", self.names.ignored)

        # The lookups that began meanwhile still hang.
        self.names.addresses[f"host{gone}"] = ["127.0.0.2"]
        self.launch_machine(gone, self.folders[gone]).wait_until_ready()
        machines[others[0]].kill()
        self.assert_serve([gone, others[1]])

    def test_a_client_on_another_machine_needs_the_owner_to_opt_in(self) -> None:
        def call(source: str, target: str, *words: str) -> str:
            address = (target, self.port)
            with socket.create_connection(address, make.TIMEOUT_SECONDS, (source, 0)) as client:
                client.sendall(encode(*words))
                return client.recv(4096).decode()

        own = "192.0.2.20"
        other = "192.0.2.21"
        for address in [own, other]:
            set_address("add", address)
        # Connections to the first address now come from the second one, even those of servers.
        route = ["ip", "route", "replace", "local", own, "dev", "lo", "table", "local"]
        subprocess.run([*route, "src", other], check=True)
        # Server 0 listens on IPv6 and IPv4 with one socket.
        self.names.addresses["host0"] = [own, "2001:db8::1"]
        machines = self.start_machines(self.folders)
        self.assertRegex(call(other, own, "SET", "x", "1"), "^-DENIED .* REMOTE_CLIENTS=1 added")
        self.assertRegex(call(other, own, "GET", "x"), "^-DENIED")
        self.assertIsNone(self.connect(self.port).call_until_available("GET", "x"))
        self.assertEqual(call(own, own, "PING"), "+PONG\r\n")
        self.assert_backs_up()
        machines[0].stop()
        for value, reply in [("0", "^-DENIED"), ("1", "^.PONG")]:
            settings = [*self.machine_settings(0), f"REMOTE_CLIENTS={value}"]
            machine = self.launch(*settings, folder=self.folders[0])
            machine.wait_until_ready()
            self.assertRegex(call(other, own, "PING"), reply)
            machine.stop()

    def test_a_known_address_works_without_the_name_server(self) -> None:
        machines = self.start_machines(self.folders)
        self.assert_serve([0, 1, 2])
        self.names.addresses = {}
        # Each of these closes all connections to the other two servers.
        for machine in machines:
            machine.type("split 0 | 1 | 2", "^Split")
        time.sleep(ANSWER_LIFETIME_SECONDS + 1)
        for machine in machines:
            machine.type("heal", "^Connected")
        self.assert_serve([0, 1, 2])

    def test_a_name_works_if_any_of_its_addresses_does(self) -> None:
        self.names.addresses = {
            "host0": [DEAD_ADDRESS, "::1"],
            "host1": [DEAD_ADDRESS, "::1"],
            "host2": ["127.0.0.1", "2001:db8::1"],
        }
        self.start_machines(self.folders)
        self.assert_serve([0, 1, 2])

    def test_a_name_server_may_be_slower_than_the_deadline(self) -> None:
        self.names.delay_seconds = 1.6
        self.start_machines(self.folders)
        self.assert_serve([0, 1, 2])
        self.assert_backs_up()


def run_in_namespaces() -> int:
    with tempfile.TemporaryDirectory() as folder:
        for name, text in RESOLVER_FILES.items():
            Path(folder, name).write_text(text)
        command = ["unshare", "--map-root-user", "--mount", "--net", "sh", "-ec", ENTER_SCRIPT]
        command += [folder, sys.executable, "-B", *sys.argv]
        return subprocess.call(command, env=os.environ | {IN_NAMESPACES_VARIABLE: "1"})


if __name__ == "__main__":
    if IN_NAMESPACES_VARIABLE in os.environ:
        unittest.main()
    sys.exit(run_in_namespaces())
