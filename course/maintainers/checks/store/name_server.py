"""A mock name server (RFC 1035), which never answers for a name that it does not know."""
import contextlib
import ipaddress
import socket
import struct
import threading

ADDRESS = ("127.0.0.53", 53)
HEADER_BYTES = 12

# The flags of an answer to a recursive query, without an error.
ANSWER_FLAGS = 0x8180
# A compressed name that points to the name in the question.
QUESTION_NAME = 0xC000 | HEADER_BYTES
INTERNET_CLASS = 1
# The type of record (A or AAAA) for each version of IP.
RECORD_TYPES = {4: 1, 6: 28}


class NameServer:
    def __init__(self) -> None:
        self.addresses: dict[str, list[str]] = {}
        self.delay_seconds = 0.0
        # The names of the queries that got no answer.
        self.ignored: list[str] = []
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind(ADDRESS)
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        while True:
            query, client = self.socket.recvfrom(512)
            if answer := self.answer(query):
                threading.Timer(self.delay_seconds, self.send, (answer, client)).start()

    def send(self, answer: bytes, client: tuple[str, int]) -> None:
        with contextlib.suppress(OSError):
            self.socket.sendto(answer, client)

    def answer(self, query: bytes) -> bytes | None:
        labels = []
        offset = HEADER_BYTES
        while length := query[offset]:
            labels.append(query[offset + 1 : offset + 1 + length].decode())
            offset += 1 + length
        name = ".".join(labels)
        addresses = self.addresses.get(name)
        if addresses is None:
            self.ignored.append(name)
            return None
        (record_type,) = struct.unpack_from("!H", query, offset + 1)
        records = []
        for address in map(ipaddress.ip_address, addresses):
            if RECORD_TYPES[address.version] == record_type:
                fields = (QUESTION_NAME, record_type, INTERNET_CLASS, 0, len(address.packed))
                records.append(struct.pack("!HHHIH", *fields) + address.packed)
        header = query[:2] + struct.pack("!5H", ANSWER_FLAGS, 1, len(records), 0, 0)
        return header + query[HEADER_BYTES : offset + 5] + b"".join(records)
