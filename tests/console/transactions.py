"""Opens transactions over Kafka's protocol, since `strand` writes none."""

import itertools
import socket
import struct
import time

from brokers import Cluster
from processes import PATIENCE_SECONDS, wait_until

PRODUCE, INIT_PRODUCER_ID, ADD_PARTITIONS_TO_TXN, END_TXN = 0, 22, 24, 26
TIMEOUT_MS = 3_600_000


def string(text: str) -> bytes:
    return struct.pack(">h", len(text.encode())) + text.encode()


def ask(port: int, api: int, body: bytes, version: int = 0) -> bytes:
    """Returns the response after its first field of four bytes, which is mostly the throttle time."""
    request = struct.pack(">hhi", api, version, 1) + string("test") + body
    with socket.create_connection(("127.0.0.1", port), PATIENCE_SECONDS) as connection, connection.makefile("rb") as answer:
        connection.sendall(struct.pack(">i", len(request)) + request)
        return answer.read(int.from_bytes(answer.read(4)))[8:]


def open_transaction(brokers: Cluster, name: str, topic: str) -> bytes:
    """It has partition 0 but no record, so it holds no reader back. It replaces an earlier one of this name.

    Returns its producer's id and epoch."""
    producer = b""
    ports = itertools.cycle(own["kafka"] for own in brokers.ports)

    def is_opened() -> bool:
        nonlocal producer
        port = next(ports)
        granted = ask(port, INIT_PRODUCER_ID, string(name) + struct.pack(">i", TIMEOUT_MS))
        error, producer = granted[:2], granted[2:]
        partitions = struct.pack(">i", 1) + string(topic) + struct.pack(">ii", 1, 0)
        return not any(error) and not any(ask(port, ADD_PARTITIONS_TO_TXN, string(name) + producer + partitions)[-2:])

    wait_until("the coordinator opens the transaction", is_opened)
    return producer


def write(brokers: Cluster, topic: str, records: list[tuple[int, str]], name: str = "", producer: bytes = b"\xff" * 10) -> None:
    """Writes a producer's first batch to partition 0 of a single broker. A record is its age in ms, and a short value."""
    now, body = int(time.time() * 1000), b""
    times = [now - age for age, _ in records]
    for index, (timestamp, (_, value)) in enumerate(zip(times, records, strict=True)):
        record = b"\0" + varint(timestamp - times[0]) + varint(index) + varint(-1) + varint(len(value)) + value.encode() + b"\0"
        body += varint(len(record)) + record
    head = struct.pack(">hiqq", 0x10 if name else 0, len(records) - 1, times[0], max(times))
    checked = head + producer + struct.pack(">ii", 0 if name else -1, len(records)) + body
    batch = struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked
    request = (string(name) if name else b"\xff\xff") + struct.pack(">hii", -1, 30_000, 1) + string(topic)
    answer = ask(brokers.ports[0]["kafka"], PRODUCE, request + struct.pack(">iii", 1, 0, len(batch)) + batch, version=3)
    assert not any(answer[len(string(topic)) + 8 :][:2]), answer


def write_aborted(brokers: Cluster, topic: str, *values: str) -> None:
    """Returns once the marker is written."""
    producer = open_transaction(brokers, "aborted", topic)
    write(brokers, topic, [(0, value) for value in values], "aborted", producer)
    assert not any(ask(brokers.ports[0]["kafka"], END_TXN, string("aborted") + producer + b"\0"))
    open_transaction(brokers, "aborted", topic)


def varint(number: int) -> bytes:
    left, encoded = (number << 1) ^ (number >> 63), b""
    while left > 0x7F:
        left, encoded = left >> 7, encoded + bytes([left & 0x7F | 0x80])
    return encoded + bytes([left])


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 * (crc & 1))
    return crc ^ 0xFFFFFFFF
