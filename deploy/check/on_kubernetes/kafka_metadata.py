"""Asks a Kafka listener for the brokers' addresses: Metadata, version 1 (kafka.apache.org/protocol).

    request    size:i32  api_key:i16  version:i16  correlation:i32  client_id:string  topics:array
    response   size:i32  correlation:i32  brokers:array of (id:i32  host:string  port:i32  rack:string)  ...

A string is its length as i16, -1 for null, and its bytes. An array is its length as i32, and its elements.
"""

import socket
import struct
from typing import BinaryIO

from .steps import NotYet

METADATA = 3
VERSION = 1
NULL = -1
SOCKET_SECONDS_MAX = 10

Address = tuple[str, int]


def advertised_brokers(listener: Address) -> dict[int, Address]:
    """The address of each broker, by its id. Raises `NotYet` where the listener does not answer."""
    request = struct.pack(">hhihi", METADATA, VERSION, 0, NULL, 0)
    try:
        with socket.create_connection(listener, SOCKET_SECONDS_MAX) as connection, connection.makefile("rb") as response:
            connection.sendall(struct.pack(">i", len(request)) + request)
            _size, _correlation, count = struct.unpack(">iii", response.read(12))
            return dict(read_broker(response) for _ in range(count))
    except (OSError, struct.error) as error:
        raise NotYet(f"no Kafka metadata from {listener}: {error}") from error


def read_broker(response: BinaryIO) -> tuple[int, Address]:
    (broker,) = struct.unpack(">i", response.read(4))
    host = read_string(response)
    (port,) = struct.unpack(">i", response.read(4))
    _rack = read_string(response)
    return broker, (host, port)


def read_string(response: BinaryIO) -> str:
    (length,) = struct.unpack(">h", response.read(2))
    return "" if length == NULL else response.read(length).decode()
