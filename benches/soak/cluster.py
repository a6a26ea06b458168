"""Three brokers that form a closed cluster and require TLS, and what they hold of the machine."""

import base64
import contextlib
import os
import re
import secrets
import ssl
import subprocess
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ports import free_port

STRAND = os.environ["STRAND"]
BROKERS = range(3)
LISTENERS = ("grpc", "peer", "http", "kafka", "amqp", "management", "registry")
# What the defaults keep for a day or a week must come and go within the run.
FAST_MOTION = ("--retention-check-interval=5s", "--producer-expiry=2min", "--offsets-retention=2min", "--scrub-interval=1min")
USER = "app"
WAIT_SECONDS_MAX = 120
MIB = 1 << 20


class Cluster:
    def __init__(self, home: Path) -> None:
        self.home = home
        self.ports = [{listener: free_port() for listener in LISTENERS} for _ in BROKERS]
        self.processes: list[subprocess.Popen[bytes]] = []
        self.password = secrets.token_hex()
        self.ca = home / "ca.pem"

    def addresses(self, listener: str) -> list[str]:
        return [f"127.0.0.1:{ports[listener]}" for ports in self.ports]

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        key, peers = self.home / "cluster.pem", ",".join(self.addresses("peer"))
        output("security", "key", f"--to={key}")
        try:
            for broker in BROKERS:
                flags = [f"--{listener}={self.addresses(listener)[broker]}" for listener in LISTENERS]
                flags += [f"--id={broker}", f"--data={self.home}/data/{broker}", f"--cluster-peers={peers}", *FAST_MOTION]
                with open(self.home / f"broker-{broker}.log", "w") as log:
                    command = [STRAND, "broker", f"--cluster-key={key}", "--require-tls", *flags]
                    self.processes.append(subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log))
            for process in self.processes:
                assert process.stdout and b" ready: " in process.stdout.readline(), "a broker has not started"
            socket = f"--server={self.home}/data/0/admin.sock"
            add = ["user", "add", USER, "--admin", "--password-file=-", f"--profile-to={self.home}/profile.toml"]
            output("security", socket, *add, stdin=self.password)
            self.ca.write_text(output("security", socket, "ca"))
            yield
        finally:
            for process in self.processes:
                process.kill()
                process.wait()

    def strand(self, line: str, *more: str, stdin: str = "") -> str:
        return output(f"--profile={self.home}/profile.toml", *line.split(), *more, stdin=stdin)

    def kafka(self) -> dict[str, Any]:
        """The settings of librdkafka."""
        login = {"sasl.mechanism": "SCRAM-SHA-512", "sasl.username": USER, "sasl.password": self.password}
        servers = ",".join(self.addresses("kafka"))
        return {"bootstrap.servers": servers, "security.protocol": "SASL_SSL", "ssl.ca.location": str(self.ca), **login}

    def tls(self) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=self.ca)

    def get(self, address: str, path: str) -> bytes:
        login = base64.b64encode(f"{USER}:{self.password}".encode()).decode()
        request = urllib.request.Request(f"https://{address}{path}", headers={"Authorization": f"Basic {login}"})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=self.tls()))
        with opener.open(request, timeout=WAIT_SECONDS_MAX) as response:
            return bytes(response.read())

    def sizes(self, broker: int) -> dict[str, float]:
        """The sums over a broker and its workers."""
        assert self.processes[broker].poll() is None, f"broker {broker} has ended"
        sizes = dict.fromkeys(("memory MiB", "threads", "open files", "mappings", "files", "disk MiB"), 0.0)
        for process in Path("/proc").glob("[0-9]*"):
            # Processes and files come and go meanwhile.
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                status = dict(re.findall(r"^(\w+):\s+(\d+)", (process / "status").read_text(), re.MULTILINE))
                if self.processes[broker].pid in {int(status["Pid"]), int(status["PPid"])}:
                    sizes["memory MiB"] += int(status.get("RssAnon", 0)) / 1024
                    sizes["threads"] += int(status["Threads"])
                    sizes["open files"] += len(os.listdir(process / "fd"))
                    sizes["mappings"] += len((process / "maps").read_bytes().splitlines())
        for directory, _, files in os.walk(self.home / f"data/{broker}"):
            sizes["files"] += 1 + len(files)
            for file in files:
                with contextlib.suppress(FileNotFoundError):
                    sizes["disk MiB"] += Path(directory, file).stat().st_blocks * 512 / MIB
        return sizes


def output(*arguments: str, stdin: str = "") -> str:
    ran = subprocess.run([STRAND, *arguments], input=stdin, capture_output=True, text=True, timeout=WAIT_SECONDS_MAX, check=False)
    assert ran.returncode == 0, f"strand {' '.join(arguments)}: {ran.stderr}"
    return ran.stdout
