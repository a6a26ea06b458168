"""Opens transactions over Kafka's protocol, since `strand` writes none."""

import itertools
import socket
import struct

from brokers import Cluster
from processes import PATIENCE_SECONDS, wait_until

INIT_PRODUCER_ID, ADD_PARTITIONS_TO_TXN = 22, 24
TIMEOUT_MS = 3_600_000


def string(text: str) -> bytes:
    return struct.pack(">h", len(text.encode())) + text.encode()


def ask(port: int, api: int, body: bytes) -> bytes:
    """Version 0 of an API. Returns the response after its throttle time."""
    request = struct.pack(">hhi", api, 0, 1) + string("test") + body
    with socket.create_connection(("127.0.0.1", port), PATIENCE_SECONDS) as connection, connection.makefile("rb") as answer:
        connection.sendall(struct.pack(">i", len(request)) + request)
        return answer.read(int.from_bytes(answer.read(4)))[8:]


def open_transaction(brokers: Cluster, name: str, topic: str) -> None:
    """It has partition 0 but no record, so it holds no reader back. It replaces an earlier one of this name."""
    ports = itertools.cycle(own["kafka"] for own in brokers.ports)

    def is_opened() -> bool:
        port = next(ports)
        granted = ask(port, INIT_PRODUCER_ID, string(name) + struct.pack(">i", TIMEOUT_MS))
        error, producer = granted[:2], granted[2:]
        partitions = struct.pack(">i", 1) + string(topic) + struct.pack(">ii", 1, 0)
        return not any(error) and not any(ask(port, ADD_PARTITIONS_TO_TXN, string(name) + producer + partitions)[-2:])

    wait_until("the coordinator opens the transaction", is_opened)
