"""A client that sends what it is told, and writes a transcript of what it receives."""

import re
import select
import socket
import struct
import time
import zlib
from collections.abc import Callable
from typing import Any

from . import codec
from .codec import Fields, Typed

# No script waits for an answer that does not come, so this only ends a failing one.
ANSWER_SECONDS = 30
FRAME_BYTES = 131_072
CAPABILITIES = {"authentication_failure_close": True, "consumer_cancel_notify": True, "connection.blocked": True}
WITH_CONTENT = {"basic.deliver", "basic.get-ok", "basic.return"}
UNREQUESTED = {"basic.deliver", "basic.return", "basic.ack", "basic.nack", "basic.cancel"}
GENERATED = re.compile(r"(amq\.gen-|amq\.ctag-|amq\.rabbitmq\.reply-to\.)[\w.=+/-]+")

SCRIPTS: dict[str, Callable[["Play"], None]] = {}


def script(function: Callable[["Play"], None]) -> Callable[["Play"], None]:
    """Registers a script under its function's name."""
    SCRIPTS[function.__name__] = function
    return function


class Play:
    """One script against one server. Names that start with `~` are the script's own, so scripts can run side by side."""

    def __init__(self, name: str, port: int, disk: str | None = None):
        self.name, self.port = name, port
        # The mount point of a tmpfs with the server's data.
        self.disk = disk
        self.transcript: list[str] = []
        self.connections: list[Connection] = []

    def run(self) -> list[str]:
        """The transcript. If the server stops answering, its last line says so."""
        try:
            SCRIPTS[self.name](self)
        except TimeoutError:
            self.transcript.append("TIMED OUT")
        except (EOFError, ConnectionError):
            self.transcript.append("socket closed")
        finally:
            for connection in self.connections:
                connection.socket.close()
        return self.transcript

    def note(self, line: str) -> None:
        self.transcript.append(GENERATED.sub(r"\1*", line).replace(f"{self.name}~", "~"))

    def expand(self, value: Any) -> Any:
        if isinstance(value, dict):
            return {key: self.expand(item) for key, item in value.items()}
        if isinstance(value, list):
            return [self.expand(item) for item in value]
        return self.name + value if isinstance(value, str) and value.startswith("~") else value

    def socket(self) -> "Connection":
        """A connection before its protocol header."""
        self.connections.append(Connection(self))
        return self.connections[-1]

    def connect(self, capabilities: Fields = CAPABILITIES, **tuning: int) -> "Connection":
        """An open connection with channel 1. Its handshake is not in the transcript."""
        connection, before = self.socket(), len(self.transcript)
        connection.start(capabilities=capabilities)
        connection.tune(**tuning)
        connection.call("connection.open", 0, vhost="/")
        if connection.call("channel.open")["method"] == "channel.open-ok":
            del self.transcript[before:]
        return connection


class Connection:
    """Methods go to channel 1 unless told otherwise."""

    def __init__(self, play: Play):
        self.play = play
        self.socket = socket.create_connection(("127.0.0.1", play.port), ANSWER_SECONDS)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.frame_bytes = FRAME_BYTES
        self.heartbeats = 0
        # What arrived before the answer to a call. `receive` returns it, so the transcript does not depend on that race.
        self.early: list[Fields] = []

    def greet(self) -> Fields:
        """Returns the server's `connection.start`."""
        self.socket.sendall(codec.PROTOCOL_HEADER)
        return self.read_method()

    def start(self, mechanism: str = "PLAIN", response: bytes = b"\0guest\0guest", capabilities: Fields = CAPABILITIES) -> None:
        self.greet()
        properties = {"capabilities": capabilities}
        self.call("connection.start-ok", 0, properties=properties, mechanism=mechanism, response=response, locale="en_US")

    def tune(self, channel_max: int = 2047, frame_max: int = FRAME_BYTES, heartbeat: int = 0) -> None:
        self.frame_bytes = frame_max
        self.send("connection.tune-ok", 0, channel_max=channel_max, frame_max=frame_max, heartbeat=heartbeat)

    def send_frame(self, kind: int, channel: int, payload: bytes) -> None:
        self.socket.sendall(codec.frame(kind, channel, payload))

    def send(self, method: str, channel: int = 1, **fields: Any) -> None:
        self.send_frame(codec.METHOD, channel, codec.encode_method(method, self.play.expand(fields)))

    def call(self, method: str, channel: int = 1, **fields: Any) -> Fields:
        """Sends a method, and notes and returns its answer."""
        self.send(method, channel, **fields)
        return self.note(self.read_answer())

    def refused(self, method: str, **fields: Any) -> None:
        """Calls a method that should close channel 1, and opens the channel again if it did."""
        self.reopen(self.call(method, **fields))

    def reopen(self, answer: Fields | None = None) -> None:
        """Opens channel 1 again after the server's `channel.close`, which it awaits unless it is given."""
        if (answer or self.receive())["method"] == "channel.close":
            self.send("channel.close-ok")
            self.send("channel.open")
            self.read_answer()

    def publish(self, key: str, body: bytes = b"m", exchange: str = "", mandatory: bool = False, **properties: Any) -> None:
        self.send("basic.publish", exchange=exchange, key=key, mandatory=mandatory)
        self.send_frame(codec.HEADER, 1, codec.encode_header(len(body), self.play.expand(properties)))
        for at in range(0, len(body), self.frame_bytes - 8):
            self.send_frame(codec.BODY, 1, body[at : at + self.frame_bytes - 8])

    def declare(self, queue: str = "~q", *bodies: bytes, **arguments: Any) -> None:
        """Declares a durable queue, and waits until it has these messages. `max_length` stands for `x-max-length`."""
        table = {"x-" + key.replace("_", "-"): value for key, value in arguments.items()}
        self.call("queue.declare", queue=queue, durable=True, arguments=table)
        for body in bodies:
            self.publish(queue, body)
        if bodies:
            self.wait_for(queue, messages=len(bodies))

    def wait_for(self, queue: str, **wanted: Any) -> None:
        """Repeats a passive declaration until its answer has these fields: queues count some time after a publish."""
        deadline = time.monotonic() + ANSWER_SECONDS
        while True:
            self.send("queue.declare", queue=queue, passive=True)
            answer = self.read_answer()
            if wanted.items() <= answer.items() or answer["method"] != "queue.declare-ok" or time.monotonic() > deadline:
                self.reopen(self.note(answer))
                return
            time.sleep(0.05)

    def wait_until_deleted(self, queue: str) -> None:
        """Repeats a binding, which does not count as a use of the queue, until the queue is missing."""
        deadline = time.monotonic() + ANSWER_SECONDS
        while time.monotonic() < deadline:
            self.send("queue.bind", queue=queue, exchange="amq.direct", key=queue)
            if (answer := self.read_answer())["method"] == "channel.close":
                self.reopen(answer)
            if answer.get("code") == 404:
                self.play.note(f"{queue} is deleted")
                return
            time.sleep(0.05)
        raise TimeoutError

    def drain(self, queue: str, messages: int) -> None:
        """Waits until a queue has so many messages, and gets them all."""
        self.wait_for(queue, messages=messages)
        while self.call("basic.get", queue=queue, no_ack=True)["method"] == "basic.get-ok":
            pass

    def receive(self, count: int = 1) -> Fields:
        """Notes the next methods that answer no call, and returns the last."""
        return [self.note(self.early.pop(0) if self.early else self.read_method()) for _ in range(count)][-1]

    def hears_within(self, seconds: float) -> bool:
        return bool(select.select([self.socket], [], [], seconds)[0])

    def note_early(self) -> None:
        """Notes what has arrived unasked, which a script expects to be nothing."""
        while self.early:
            self.receive()

    def note(self, method: Fields) -> Fields:
        fields = {key: value for key, value in method.items() if key not in ("method", "channel")}
        if method["method"] == "connection.close":
            # After the name, RabbitMQ prints Erlang terms here.
            fields["text"] = fields["text"].partition(" - ")[0]
        words = [f"{key}={show(value)}" for key, value in fields.items() if value is not False]
        self.play.note(" ".join([str(method["channel"]), method["method"], *words]))
        return method

    def read_answer(self) -> Fields:
        while (method := self.read_method())["method"] in UNREQUESTED:
            self.early.append(method)
        return method

    def read_method(self) -> Fields:
        kind, channel, payload = self.read_frame()
        if kind != codec.METHOD:
            return {"channel": channel, "method": f"frame of type {kind}"}
        name, fields = codec.decode_method(payload)
        if name in WITH_CONTENT:
            size, properties = codec.decode_header(self.read_frame()[2])
            body = b""
            while len(body) < size:
                body += self.read_frame()[2]
            fields |= properties | {"body": body}
        return {"channel": channel, "method": name, **fields}

    def read_frame(self) -> tuple[int, int, bytes]:
        while True:
            kind, channel, size = struct.unpack(">BHI", self.read(7))
            payload = self.read(size + 1)
            if size + 8 > self.frame_bytes or payload[-1] != 0xCE:
                self.play.note(f"INVALID FRAME of {size} bytes")
            if kind != codec.HEARTBEAT:
                return kind, channel, payload[:-1]
            self.heartbeats += 1

    def read(self, size: int) -> bytes:
        data = b""
        while len(data) < size:
            if not (part := self.socket.recv(size - len(data))):
                raise EOFError
            data += part
        return data


def show(value: Any) -> str:
    """Tables are sorted, long bodies abbreviated, and the time of a message's death left out."""
    if isinstance(value, Typed):
        return f"{value.letter}:{value.value}"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key}: {'*' if key == 'time' else show(value[key])}" for key in sorted(value)) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(show, value)) + "]"
    if isinstance(value, bytes):
        return show(value.decode()) if len(value) <= 64 else f"({len(value)} bytes, crc {zlib.crc32(value)})"
    return f'"{value}"' if isinstance(value, str) else str(value)
