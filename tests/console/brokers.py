"""Runs a cluster, and manages it with `strand` through an admin socket."""

import contextlib
import json
import os
import select
import shlex
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from oracle.client import Connection, Play
from ports import free_port
from processes import PATIENCE_SECONDS, running, wait_until, without_settings

PORTS = ("grpc", "peer", "http", "kafka", "amqp")


class Cluster:
    def __init__(self, home: str, ports: list[dict[str, int]], stack: contextlib.ExitStack) -> None:
        self.home, self.ports, self.stack = home, ports, stack
        self.processes: list[subprocess.Popen[bytes]] = []

    def console(self, broker: int = 0, host: str = "127.0.0.1", scheme: str = "http") -> str:
        """The console's origin, without a slash at the end."""
        return f"{scheme}://{host}:{self.ports[broker]['http']}"

    def command(self, line: str, *arguments: str) -> list[str]:
        """`line` is split at blanks; `arguments` are not."""
        return [os.environ["STRAND"], "--server", f"{self.home}/0/admin.sock", *line.split(), *arguments]

    def run(self, line: str, *arguments: str, stdin: str | bytes = b"") -> str:
        """Runs a command, which must succeed, and returns what it printed."""
        command, data = self.command(line, *arguments), stdin.encode() if isinstance(stdin, str) else stdin
        done = subprocess.run(
            command, input=data, capture_output=True, timeout=PATIENCE_SECONDS, env=without_settings(), check=False
        )
        assert done.returncode == 0, f"{shlex.join(command)} ended with {done.returncode}: {done.stderr.decode()}"
        return done.stdout.decode()

    def rows(self, line: str, *arguments: str) -> list[Any]:
        """The same with `--json`: the entries of a list, or the one object."""
        text, rows = self.run(f"--json {line}", *arguments).strip(), []
        while text:
            value, end = json.JSONDecoder().raw_decode(text)
            rows += value if isinstance(value, list) else [value]
            text = text[end:].lstrip()
        return rows

    def topics(self) -> list[str]:
        return [topic["name"] for topic in self.rows("topic list")]

    def group(self, name: str) -> Any:
        return self.rows("group describe --", name)[0]

    def add_user(self, name: str, password: str, *flags: str) -> None:
        self.run("security user add --password-file -", *flags, "--", name, stdin=password)

    def add_dead_letter(self, queue: str, body: str, *flags: str) -> None:
        """The queue must have no message ready."""
        self.run("queue send", *flags, "--", queue, body)
        [message] = self.rows("queue receive --wait 30s --", queue)
        self.run("queue reject --", queue, message["lease"])

    def start(self, line: str, *arguments: str, **options: Any) -> "subprocess.Popen[bytes]":
        """Starts a command that ends with the cluster at the latest."""
        return self.stack.enter_context(running(self.command(line, *arguments), **options))

    def consume(self, broker: int, queue: str, tag: str, prefetch: int) -> Connection:
        """An AMQP consumer that acknowledges nothing by itself. Its connection is named `tag` too."""
        client = Play("", self.ports[broker]["amqp"]).socket()
        self.stack.callback(client.socket.close)
        client.greet()
        properties = {"connection_name": tag, "product": tag}
        client.call("connection.start-ok", 0, properties=properties, mechanism="PLAIN", response=b"\0guest\0guest")
        client.tune()
        client.call("connection.open", 0, vhost="/")
        client.call("channel.open")
        client.call("basic.qos", count=prefetch)
        assert client.call("basic.consume", queue=queue, consumer=tag)["method"] == "basic.consume-ok"
        return client

    def start_stuck_member(self, group: str, topic: str) -> "subprocess.Popen[bytes]":
        """A member that heartbeats but never commits: `strand consume` commits only what its pipe's reader has read."""
        return self.start("consume", f"--group={group}", topic, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)

    def wait_for_members(self, group: str, count: int) -> None:
        wait_until(f"{group} has {count} members", lambda: len(self.group(group)["members"]) == count)


@contextlib.contextmanager
def cluster(size: int, *flags: str, is_closed: bool = False, ports: list[dict[str, int]] | None = None) -> Iterator[Cluster]:
    """Ready brokers on loopback. `{http}` in a flag stands for the broker's HTTP port."""
    with tempfile.TemporaryDirectory(prefix="strandline-console-") as home, contextlib.ExitStack() as stack:
        brokers = Cluster(home, ports or free_ports(size), stack)
        shared = {"--amqp": "off", "--registry": "off", "--log-level": "error,audit=off"}
        if size > 1:
            # A page may fail while a leader is replaced, so a broker that the browser starves of CPU time must stay leader.
            shared["--election-timeout"] = "5s"
            shared["--cluster-peers"] = ",".join(f"127.0.0.1:{own['peer']}" for own in brokers.ports)
        if is_closed:
            shared["--cluster-key"] = str(Path(home, "cluster.pem"))
            subprocess.run(
                [os.environ["STRAND"], "security", "key", "--to", shared["--cluster-key"]], check=True, capture_output=True
            )
        for number, own in enumerate(brokers.ports):
            settings = shared | {f"--{name}": f"127.0.0.1:{port}" for name, port in own.items()}
            settings |= {"--id": str(number), "--data": f"{home}/{number}"}
            settings |= {name: value.format(**own) for name, value in (flag.split("=", 1) for flag in flags)}
            command = [os.environ["STRAND"], "broker", *(f"{name}={value}" for name, value in settings.items())]
            brokers.processes.append(stack.enter_context(running(command, stdout=subprocess.PIPE)))
        for process in brokers.processes:
            wait_until_ready(process)
        yield brokers


def wait_until_ready(process: "subprocess.Popen[bytes]") -> None:
    assert process.stdout
    is_heard, _, _ = select.select([process.stdout], [], [], PATIENCE_SECONDS)
    line = process.stdout.readline() if is_heard else b"it says nothing"
    assert b" ready: " in line, f"the broker did not get ready: {line!r}"


def free_ports(brokers: int) -> list[dict[str, int]]:
    return [{name: free_port() for name in PORTS} for _ in range(brokers)]
