"""Tests the prompt, faults and startup errors. Run it with `course/check store/faults`."""
import os
import pty
import select
import signal
import socket
import subprocess
import time
import unittest

import make
from cluster import HOST, Client, StoreTest, encode, find_free_ports, wait_until


class FaultTests(StoreTest):
    def test_commands_without_a_majority_never_run(self):
        cluster = self.start()
        cluster.type("crash 1")
        cluster.type("crash 2")
        # A server that has just restarted cannot believe that there is still a leader.
        cluster.restart(0)
        observer = self.connect(cluster.port)
        self.assertRegex(observer.call("APPEND", "x", "rejected"), "^-CLUSTERDOWN")

        clients_before = observer.info("total_connections_received")
        for _ in range(50):
            client = Client(cluster.port)
            client.socket.sendall(encode("APPEND", "x", "abandoned"))
            client.close()
        wait_until(
            lambda: observer.info("total_connections_received") == clients_before + 50
            and observer.info("connected_clients") == 1,
            "the abandoned connections to be released",
        )
        cluster.type("restart 1")
        self.assertEqual(observer.call_until_available("APPEND", "x", "!"), ":1")

    def test_peer_connections_use_no_client_slots(self):
        cluster = self.start()
        for server in range(3):
            client = self.connect(cluster.port + server)
            self.assertEqual(client.call_until_available("SET", "x", "1"), "+OK")
            wait_until(lambda: client.info("connected_clients") == 1, "one client")

    def test_a_server_without_its_file_does_not_rejoin(self):
        cluster = self.start()
        cluster.type("SET  Key  two words")
        cluster.type("get Key", '^"two words"$')
        cluster.type("crash 1")
        cluster.type("status", r"^1 +\S+ +down")
        os.remove(f"{self.folder}/server-1")
        cluster.type("restart 1", "(?s)has run before.*server 1 exited unexpectedly")
        self.assertEqual(cluster.stop(), 0)

        cluster = self.start()
        cluster.expect("server 1 cannot start, because it has run before")
        cluster.type("get Key", '^"two words"$')

    def test_a_server_that_is_killed_is_reported(self):
        cluster = self.start()
        os.kill(self.connect(cluster.port + 2).info("process_id"), signal.SIGKILL)
        cluster.expect("server 2 exited unexpectedly.*SIGKILL")
        cluster.type("status", r"^2 +\S+ +exited")

    def test_the_demo_checks_its_appends_after_a_fault(self):
        cluster = self.start()
        key = cluster.type("demo", r"key (demo-\w+)")[1]
        # On a busy machine, there may be no leader at this moment.
        wait_until(
            lambda: cluster.type("crash leader", "No server|demo: after")[0] == "demo: after",
            "a leader",
        )
        cluster.expect(r"after `crash \d`, the store was unavailable.*\n(.*\n)*.*None was lost")
        cluster.type(f"append {key} 1")
        cluster.type(f"get {key}", '^"1 ')
        cluster.type("demo stop", "demo: FAILED")

    def test_join_after_split_reconnects_a_server(self):
        cluster = self.start()
        cluster.type("split 0 1 | 2")
        cluster.type("status", r"^2 .* none$")
        cluster.type("join 2")
        cluster.type("status", r"^2 .* 0, 1$")
        self.assertIsNone(self.connect(cluster.port + 2).call_until_available("GET", "x"))

    def test_a_port_in_use_is_named(self):
        port = find_free_ports(3)
        for command in [("serve", f"DATA={self.folder}"), ("storm", "SECONDS=1")]:
            with socket.create_server((HOST, port + 1)):
                result = make.run("make", *command, f"PORT={port}")
            self.assertEqual(make.recipe_exit_code(result.returncode, result.stdout), 1)
            self.assertIn(f"{port + 1}, because the port is already in use", result.stdout)

    def test_the_store_answers_while_the_prompt_is_suspended(self) -> None:
        cluster = self.start()
        leader = cluster.last_leader()
        leader_process = self.connect(cluster.port + leader).info("process_id")
        client = self.connect(cluster.port + (leader + 1) % 3)
        cluster.send_signal(signal.SIGSTOP)
        self.addCleanup(cluster.send_signal, signal.SIGCONT)
        # A server reports a changed status every 20 ms, and its socket holds about 280 reports.
        for _ in range(350):
            self.assertEqual(client.call_until_available("SET", "x", "1"), "+OK")
            time.sleep(0.02)
        os.kill(leader_process, signal.SIGKILL)
        # The first command can start before its server has noticed that the leader is gone.
        for _ in range(2):
            self.assertEqual(client.call_until_available("GET", "x"), "1")
        cluster.send_signal(signal.SIGCONT)
        wait_until(lambda: cluster.last_leader() != leader, "the report of the election")

    def test_each_command_is_confirmed(self) -> None:
        cluster = self.start()
        for line, confirmation in [
            ("put x 1", "OK"),
            ("append x 2", "OK"),
            ("slow 0 1 0.01", "RPCs from server 0 to server 1 are now delayed by up to 0.01 s."),
            ("cut 0", "Cut server 0 off from the other servers."),
            ("heal", "Connected all servers."),
            ("pause 1 0.1", "Paused server 1 for 0.1 s."),
            ("crash 2", "Crashed server 2."),
            ("pause 2 1", "Nothing changed, because server 2 is down."),
            ("crash 1 after a save", "Server 1 will crash after a save."),
        ]:
            cluster.type(line, f"^{confirmation}$")

    def test_a_terminal_shows_a_prompt_sign(self) -> None:
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        port = find_free_ports(1)
        command = ["make", "serve", f"DATA={self.folder}", f"PORT={port}", "SERVERS=1"]
        process = subprocess.Popen(command, stdin=terminal, stdout=terminal, env=make.ENVIRONMENT)
        self.addCleanup(process.wait)
        self.addCleanup(os.write, keyboard, b"quit\n")
        screen = bytearray()

        def is_at_prompt_after(text: bytes) -> bool:
            if select.select([keyboard], [], [], 0)[0]:
                screen.extend(os.read(keyboard, 4096))
            return text in screen and screen.endswith(b"> ")

        wait_until(lambda: is_at_prompt_after(b"Type help"), "the first prompt")
        os.write(keyboard, b"put x 1\n")
        wait_until(lambda: is_at_prompt_after(b"OK\r\n"), "the second prompt")

    def test_the_cluster_size_cannot_change(self):
        self.start().stop()
        cluster = self.launch("SERVERS=5")
        self.assertEqual(cluster.wait_for_exit(), 1)
        self.assertIn("the data of 3 servers, but this cluster has 5", cluster.output)
        self.assertNotIn("server-3", os.listdir(self.folder))


if __name__ == "__main__":
    unittest.main()
