"""Tests the prompt, faults and startup errors. Run it with `course/check store/faults`."""
import os
import signal
import socket
import tempfile
import unittest

from cluster import HOST, Client, Cluster, encode, find_free_ports, wait_until


class FaultTests(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = folder.name

    def launch(self, *options, port=None):
        cluster = Cluster(self.folder, *options, port=port)
        self.addCleanup(cluster.stop)
        return cluster

    def start(self):
        cluster = self.launch()
        cluster.wait_until_ready()
        return cluster

    def connect(self, port):
        client = Client(port)
        self.addCleanup(client.close)
        return client

    def test_commands_without_a_majority_never_run(self):
        cluster = self.start()
        cluster.type("crash 1")
        cluster.type("crash 2")
        # A server that has just restarted cannot believe that there is still a leader.
        cluster.type("restart 0")
        wait_until(lambda: cluster.type("status", r"^0 +\S+ +(\w+)")[1] == "running", "server 0")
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
        self.assertIn("server 1 cannot start, because it has run before", cluster.output)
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
        with socket.create_server((HOST, port + 1)):
            cluster = self.launch(port=port)
            self.assertEqual(cluster.wait_for_exit(), 1)
        self.assertIn(f"{port + 1}, because the port is already in use", cluster.output)

    def test_the_cluster_size_cannot_change(self):
        self.start().stop()
        cluster = self.launch("--servers", "5")
        self.assertEqual(cluster.wait_for_exit(), 1)
        self.assertIn("the data of 3 servers, but this cluster has 5", cluster.output)
        self.assertNotIn("server-3", os.listdir(self.folder))


if __name__ == "__main__":
    unittest.main()
