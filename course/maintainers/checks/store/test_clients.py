"""Tests the store with real Redis clients. Run it with `course/check store/clients`."""
import contextlib
import subprocess
import tempfile
import unittest
from pathlib import Path

import redis
from cluster import HOST, TIMEOUT_SECONDS, Client, Cluster, encode


class ClientTests(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = tempfile.TemporaryDirectory()
        cls.addClassCleanup(folder.cleanup)
        # Clients see no difference between one server and three. With one, a busy machine cannot
        # cause an election, during which commands might be rejected.
        cluster = Cluster(folder.name, "SERVERS=1")
        cls.addClassCleanup(cluster.stop)
        cluster.wait_until_ready()
        cls.port = cluster.port
        with contextlib.closing(Client(cls.port)) as client:
            client.call_until_available("GET", "unused")

    def connect(self):
        client = Client(self.port)
        self.addCleanup(client.close)
        return client

    def run_program(self, *command, stdin=b""):
        result = subprocess.run(command, input=stdin, capture_output=True, timeout=TIMEOUT_SECONDS)
        self.assertEqual((result.returncode, result.stderr), (0, b""), result.stdout)
        return result.stdout.decode()

    def run_tool(self, program, *arguments, stdin=b""):
        return self.run_program(program, "-h", HOST, "-p", str(self.port), *arguments, stdin=stdin)

    def test_redis_py(self):
        for options in [{}, {"protocol": 2}, {"protocol": 3}]:
            with self.subTest(options), redis.Redis(HOST, self.port, **options) as client:
                self.assertIsNone(client.get("py"))
                self.assertTrue(client.set("py", "ä"))
                self.assertEqual(client.append("py", "b"), 3)
                self.assertEqual(client.strlen("py"), 3)
                self.assertEqual(client.exists("py", "missing", "py"), 2)
                with self.assertRaisesRegex(redis.ResponseError, "cannot be atomic"):
                    client.pipeline().set("py", "changed").execute()
                pipeline = client.pipeline(transaction=False).get("py").delete("py", "missing")
                self.assertEqual(pipeline.execute(), ["äb".encode(), 1])
                self.assertEqual(client.info()["loading"], 0)
                self.assertEqual(client.config_get("appendonly"), {"appendonly": "yes"})

    def test_node_redis_and_ioredis(self):
        script = Path(__file__).with_name("node_clients.js")
        self.assertEqual(self.run_program("node", script, str(self.port)), "passed\n")

    def test_redis_cli(self):
        self.assertEqual(self.run_tool("redis-cli", "set", "cli", "a"), "OK\n")
        piped = self.run_tool("redis-cli", "--pipe", stdin=b"APPEND cli b\r\n" * 3)
        self.assertIn("errors: 0, replies: 3", piped)
        self.assertEqual(self.run_tool("redis-cli", "-3", "get", "cli"), "abbb\n")

    def test_redis_benchmark(self):
        output = self.run_tool("redis-benchmark", "-t", "ping,set,get", "-n", "50", "--csv")
        for test in ["PING_INLINE", "PING_MBULK", "SET", "GET"]:
            self.assertIn(f'"{test}"', output)

    def test_a_discarded_transaction_changes_nothing(self):
        client = self.connect()
        for end, reply in [("DISCARD", r"^\+OK"), ("EXEC", "^-EXECABORT")]:
            self.assertEqual(client.call("MULTI"), "+OK")
            self.assertRegex(client.call("SET", "discarded", "1"), "^-ERR.*cannot be atomic")
            self.assertRegex(client.call(end), reply)
            self.assertIsNone(client.call("GET", "discarded"))

    def test_a_pipeline_can_exceed_the_buffers_of_its_socket(self) -> None:
        words = [f"{number:100000}" for number in range(300)]
        pipeline = b"".join(encode("ECHO", word) for word in words)
        for end, last_reply in [(b"QUIT\r\n", b"+OK"), (b"*x\r\n", b"-ERR Protocol error")]:
            client = self.connect()
            client.socket.sendall(pipeline + end)
            self.assertTrue([client.read_reply() for _ in words] == words)
            self.assertTrue(client.reader.read().startswith(last_reply))

    def test_commands_do_not_run_while_too_many_replies_are_unread(self) -> None:
        client = self.connect()
        echo = encode("ECHO", "v" * (1 << 20))
        # The commands after the APPEND do not fit in the buffers, so it is handled before any read.
        for command in [echo] * 100 + [encode("APPEND", "unread", "x")] + [echo] * 50:
            client.socket.sendall(command)
        replies = [client.read_reply()[:100] for _ in range(151)]
        self.assertEqual(replies[:64], ["v" * 100] * 64)
        self.assertRegex(replies[100], "^-ERR the command did not run, because 67108864 bytes")
        self.assertIsNone(client.call_until_available("GET", "unread"))

    def test_the_body_of_an_http_request_does_not_run(self):
        for start in [b"POST / HTTP/1.1\r\n", b"PUT / HTTP/1.1\r\nHost: localhost\r\n"]:
            client = self.connect()
            client.socket.sendall(start + b"\r\nSET http 1\r\nQUIT\r\n")
            with contextlib.suppress(ConnectionResetError):
                client.reader.read()
            self.assertIsNone(self.connect().call("GET", "http"))

    def test_the_size_limit_is_exact_and_is_named(self):
        client = self.connect()
        longest = "v" * ((16 << 20) - len("SET") - len("big"))
        self.assertIn("limit of 16777216 bytes", client.call("SET", "big", longest + "v"))
        self.assertIsNone(client.call("GET", "big"))
        self.assertEqual(client.call("SET", "big", longest), "+OK")
        self.assertTrue(client.call_until_available("GET", "big") == longest)

    def test_quit_closes_the_connection(self):
        client = self.connect()
        client.socket.sendall(encode("QUIT"))
        self.assertEqual(client.reader.read(), b"+OK\r\n")


if __name__ == "__main__":
    unittest.main()
