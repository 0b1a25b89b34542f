"""Runs `make serve` for the tests, and provides a minimal Redis client.

The tests wait for conditions, with timeouts that only a hang can exceed, so that they pass on a
busy machine.
"""
import contextlib
import fcntl
import os
import random
import re
import signal
import socket
import subprocess
import tempfile
import threading
import time
import unittest
from collections.abc import Callable
from typing import TypeVar

import make
from make import TIMEOUT_SECONDS

HOST = "127.0.0.1"

T = TypeVar("T")


def wait_until(condition: Callable[[], T | None], description: str) -> T:
    """Returns the first true result of `condition()`."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting for {description}")
        time.sleep(0.02)
    return result


def find_free_ports(count: int) -> int:
    """Returns the first of `count` consecutive free ports, below the ephemeral range."""
    while True:
        first = random.randrange(10_000, 30_000)
        with contextlib.suppress(OSError):
            for port in range(first, first + count):
                socket.create_server((HOST, port)).close()
            return first


def encode(*words):
    words = [word if isinstance(word, bytes) else word.encode() for word in words]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


class Client:
    """One connection. A reply is a bulk string's text, None, or a line such as "+OK"."""

    def __init__(self, port: int, timeout_seconds: float = TIMEOUT_SECONDS) -> None:
        self.socket = socket.create_connection((HOST, port), timeout_seconds)
        self.reader = self.socket.makefile("rb")

    def call(self, *words):
        self.socket.sendall(encode(*words))
        return self.read_reply()

    def call_until_available(self, *words):
        """Repeats a command while it is rejected with CLUSTERDOWN, which means it did not run."""
        for _ in range(20):
            reply = self.call(*words)
            if not (reply or "").startswith("-CLUSTERDOWN"):
                break
        return reply

    def read_reply(self):
        line = self.reader.readline().decode().rstrip()
        if line == "$-1":
            return None
        if line.startswith("$"):
            return self.reader.read(int(line[1:]) + 2)[:-2].decode()
        return line

    def info(self, field):
        return int(re.search(rf"{field}:(\d+)", self.call("INFO"))[1])

    def close(self):
        self.reader.close()
        self.socket.close()


class Cluster:
    """A run of `make serve`, with its prompt."""

    def __init__(self, folder, *settings, port=None, environment=None):
        self.port = port or find_free_ports(5)
        self.folder = folder
        self.output = ""
        self.process = subprocess.Popen(
            ["make", "serve", f"DATA={folder}", f"PORT={self.port}", *settings],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            env=make.ENVIRONMENT | (environment or {}),
        )
        self.collector = threading.Thread(target=self.collect_output, daemon=True)
        self.collector.start()

    def collect_output(self):
        for line in self.process.stdout:
            self.output += line

    def expect(self, pattern, start=0):
        """Waits until the output from offset `start` matches, and returns the match."""
        try:
            return wait_until(lambda: re.search(pattern, self.output[start:], re.M), pattern)
        except AssertionError as error:
            raise AssertionError(f"{error} in:\n{self.output}") from None

    def wait_until_ready(self) -> None:
        self.expect("The store answers|No answer after")
        self.type("get unused", '^""$')

    def type(self, line, pattern=""):
        """Types a line at the prompt, and waits for new output that matches."""
        start = len(self.output)
        self.process.stdin.write(line + "\n")
        self.process.stdin.flush()
        return self.expect(pattern, start)

    def wait_for_state(self, server: int, state: str) -> None:
        row = rf"^{server} +\S+ +(\w+)"
        wait_until(lambda: self.type("status", row)[1] == state, f"server {server} to be {state}")

    def restart(self, server: int) -> None:
        self.type(f"restart {server}", f"Restarting server {server}")
        self.wait_for_state(server, "running")

    def last_leader(self) -> int:
        self.expect("leads in term")
        return int(re.findall(r"server (\d) leads in term", self.output)[-1])

    def wait_for_exit(self):
        code = self.process.wait(TIMEOUT_SECONDS)
        self.collector.join()
        return make.recipe_exit_code(code, self.output)

    def send_signal(self, number: int) -> int | None:
        """Sends a signal to the supervisor, and returns its ID. Returns None if it has exited."""
        wait_until(
            lambda: self.process.poll() is not None or make.find_supervisor(self.process.pid),
            "make to start the store",
        )
        if supervisor := make.find_supervisor(self.process.pid):
            with contextlib.suppress(ProcessLookupError):
                os.kill(supervisor, number)
        return supervisor

    def kill(self) -> None:
        """Kills the program and its servers, and waits until they have released the folder."""
        if supervisor := self.send_signal(signal.SIGSTOP):
            for process_id in [*make.list_children(supervisor), supervisor]:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(process_id, signal.SIGKILL)
        self.process.wait()
        self.stop()
        with contextlib.suppress(FileNotFoundError), open(f"{self.folder}/lock") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)

    def stop(self):
        if self.process.poll() is None:
            # The program may be exiting for a reason of its own.
            with contextlib.suppress(BrokenPipeError):
                self.type("quit")
        try:
            return self.wait_for_exit()
        finally:
            self.send_signal(signal.SIGKILL)
            with contextlib.suppress(BrokenPipeError):
                self.process.stdin.close()
            self.process.stdout.close()


class StoreTest(unittest.TestCase):
    """A test with a data folder. Its clusters, clients and folders are cleaned up at its end."""

    def setUp(self) -> None:
        self.folder = self.new_folder()
        self.environment: dict[str, str] = {}

    def new_folder(self) -> str:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        return folder.name

    def launch(self, *settings: str, folder: str | None = None, port: int | None = None) -> Cluster:
        cluster = Cluster(folder or self.folder, *settings, port=port, environment=self.environment)
        self.addCleanup(cluster.stop)
        return cluster

    def start(self, *settings: str) -> Cluster:
        cluster = self.launch(*settings)
        cluster.wait_until_ready()
        return cluster

    def connect(self, port: int) -> Client:
        client = Client(port)
        self.addCleanup(client.close)
        return client
