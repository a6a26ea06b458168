"""Runs three brokers on loopback, with default timers."""

import contextlib
import subprocess
import tempfile
from collections.abc import Iterator
from typing import NamedTuple

from management import eventually, strand
from ports import free_port
from servers import broker_command, running, wait_until_ready, without_settings


class Member(NamedTuple):
    process: "subprocess.Popen[str]"
    grpc: str
    amqp_port: int
    management_port: int

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def reaches_all(self) -> bool:
        return [broker["state"] for broker in strand(self.grpc, "cluster", "brokers")] == ["active"] * 3


@contextlib.contextmanager
def three_brokers(*settings: str) -> Iterator[list[Member]]:
    """A ready cluster. A test may kill the first broker; the others must still run at the end."""
    peers = [f"127.0.0.1:{free_port()}" for _ in range(3)]
    with tempfile.TemporaryDirectory(prefix="strandline-amqp-") as home, contextlib.ExitStack() as stack:
        processes = []
        for number, peer in enumerate(peers):
            flags = ["--id", str(number), "--peer", peer, "--cluster-peers", ",".join(peers), *settings]
            processes.append(stack.enter_context(running([*broker_command(f"{home}/{number}", 0), *flags], without_settings())))
        members = [Member(process, *wait_until_ready(process)) for process in processes]
        # A broker is ready with a majority, before it has heard of the third.
        eventually("every broker reaches the others", lambda: all(member.reaches_all() for member in members))
        yield members
        for process in processes[1:]:
            if process.poll() is not None:
                raise RuntimeError(f"a broker has ended with status {process.returncode}")
