"""Runs Strandline or RabbitMQ on loopback, with data of its own."""

import contextlib
import json
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from ports import free_port
from skips import list_skip, skip

HERE = Path(__file__).parent
READY_SECONDS = 120
DISK_BYTES = 4 << 30
READY = re.compile(r"strand broker \d+ ready: grpc ([^,]+), .*amqp 127\.0\.0\.1:(\d+), (?:management 127\.0\.0\.1:(\d+),)?")
RABBITMQ = HERE / "target/rabbitmq"


class Strandline(NamedTuple):
    grpc: str
    amqp_port: int
    # 0 without one.
    management_port: int


def without_settings() -> dict[str, str]:
    """The environment without the variables that `strand` and RabbitMQ read."""
    return {name: value for name, value in os.environ.items() if not name.startswith(("STRAND", "RABBITMQ"))}


@contextlib.contextmanager
def strandline(*flags: str, port: int = 0, disk: str | None = None) -> Iterator[Strandline]:
    """A ready broker. It must still run at the end."""
    with (
        tempfile.TemporaryDirectory(prefix="strandline-amqp-", dir=disk) as home,
        running([*broker_command(home, port), *flags], without_settings()) as process,
    ):
        yield wait_until_ready(process)
        if process.poll() is not None:
            raise RuntimeError(f"the broker has ended with status {process.returncode}")


def broker_command(home: str, port: int) -> list[str]:
    listeners = [word for name in ("--grpc", "--kafka", "--http") for word in (name, "127.0.0.1:0")]
    settings = ["--amqp", f"127.0.0.1:{port}", "--data", f"{home}/data", "--log-level", "error,audit=off"]
    return [os.environ["STRAND"], "broker", *listeners, *settings]


def wait_until_ready(process: "subprocess.Popen[str]") -> Strandline:
    assert process.stdout
    is_heard, _, _ = select.select([process.stdout], [], [], READY_SECONDS)
    line = process.stdout.readline() if is_heard else "it says nothing"
    if not (ready := READY.match(line)):
        raise RuntimeError(f"the broker did not get ready: {line!r}")
    return Strandline(ready[1], int(ready[2]), int(ready[3] or 0))


def require_rabbitmq() -> None:
    """Skips the test unless RabbitMQ is installed."""
    if not (RABBITMQ / "installed").exists():
        if not shutil.which("micromamba"):
            # Debian does not have it, so not even root can be expected to.
            list_skip("the AMQP tests with rabbitmq-server", "RabbitMQ 4 is installed by micromamba, which is not on PATH")
            raise unittest.SkipTest("no micromamba")
        skip("the AMQP tests with rabbitmq-server", "it cannot be installed")


@contextlib.contextmanager
def rabbitmq(config: str, port: int = 0, disk: str | None = None, management_port: int = 0, home: str = "") -> Iterator[int]:
    """The AMQP port of a ready node with these lines in its `rabbitmq.conf`. It has a port mapper of its own.

    It is killed at the end. A given `home` keeps its data for another start.
    """
    require_rabbitmq()
    port, mapper_port, node_port = port or free_port(), free_port(), free_port()
    plugins = ["rabbitmq_jms_topic_exchange", "rabbitmq_consistent_hash_exchange"]
    if management_port:
        plugins.append("rabbitmq_management")
        config += f"\nmanagement.tcp.ip = 127.0.0.1\nmanagement.tcp.port = {management_port}\n"
    with tempfile.TemporaryDirectory(prefix="strandline-rabbitmq-", dir=disk) as temporary:
        home = home or temporary
        Path(home, "rabbitmq.conf").write_text(f"listeners.tcp.1 = 127.0.0.1:{port}\n{config}")
        Path(home, "plugins").write_text(f"[{','.join(plugins)}].")
        settings = {
            "HOME": home,
            "PATH": f"{RABBITMQ}/bin:{os.environ['PATH']}",
            "ERL_EPMD_PORT": str(mapper_port),
            "RABBITMQ_NODENAME": "oracle@localhost",
            "RABBITMQ_DIST_PORT": str(node_port),
            "RABBITMQ_CONF_ENV_FILE": f"{home}/none",
            "RABBITMQ_CONFIG_FILE": f"{home}/rabbitmq.conf",
            "RABBITMQ_ADVANCED_CONFIG_FILE": f"{home}/advanced.config",
            "RABBITMQ_ENABLED_PLUGINS_FILE": f"{home}/plugins",
            "RABBITMQ_MNESIA_BASE": f"{home}/data",
            "RABBITMQ_LOG_BASE": f"{home}/log",
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+S 1 +sbwt none +sbwtdcpu none +sbwtdio none -start_epmd false "
            "-kernel inet_dist_use_interface {127,0,0,1} -rabbit channel_tick_interval 500",
            "RABBITMQ_CTL_ERL_ARGS": "+S 1 +fnu -start_epmd false -kernel inet_dist_use_interface {127,0,0,1}",
        }
        Path(home, "settings.json").write_text(json.dumps(settings))
        environment = without_settings() | settings
        with (
            running(["epmd", "-address", "127.0.0.1"], environment),
            running([f"{RABBITMQ}/lib/rabbitmq/sbin/rabbitmq-server"], environment) as process,
        ):
            wait_until_listening(process, port)
            yield port


def rabbitmq_tool(home: str, tool: str, *arguments: str) -> None:
    """Runs a command such as `rabbitmqctl` for the node that has this `home`."""
    environment = without_settings() | json.loads(Path(home, "settings.json").read_text())
    command = [f"{RABBITMQ}/lib/rabbitmq/sbin/{tool}", *arguments]
    ran = subprocess.run(command, check=False, input="", capture_output=True, text=True, env=environment, timeout=READY_SECONDS)
    assert ran.returncode == 0, ran


@contextlib.contextmanager
def own_disk() -> Iterator[str | None]:
    """The mount point of a new tmpfs, or None outside a mount namespace."""
    if not os.environ.get("STRAND_TEST_OWN_MOUNTS"):
        yield None
        return
    with tempfile.TemporaryDirectory(prefix="strandline-disk-") as disk:
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_BYTES}", "tmpfs", disk], check=True)
        try:
            yield disk
        finally:
            subprocess.run(["umount", "--lazy", disk], check=True)


@contextlib.contextmanager
def running(command: list[str], environment: dict[str, str]) -> Iterator["subprocess.Popen[str]"]:
    """A process that is killed at the end, with its children."""
    with subprocess.Popen(
        command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, env=environment, process_group=0
    ) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def wait_until_listening(process: "subprocess.Popen[str]", port: int) -> None:
    deadline = time.monotonic() + READY_SECONDS
    while process.poll() is None and time.monotonic() < deadline:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port)):
            return
        time.sleep(0.2)
    raise RuntimeError(f"{process.args!r} does not listen on port {port}; its status is {process.returncode}")


# Servers are in process groups of their own, so a terminated run must unwind to end them.
signal.signal(signal.SIGTERM, signal.default_int_handler)
