"""Runs brokers for a test, on free loopback ports, with data of their own."""

import os
import re
import select
import subprocess
import tempfile
import urllib.request

from ports import free_port

READY_S = 60
COMMAND_S = 240
LOG_LEVEL = "error,audit=off"
READY = re.compile(r"strand broker \d+ ready: grpc ([^,]+), kafka ([^,]+), http ([^,]+), .*?registry ([^,]+), ")


class Broker:
    """A broker that is ready; use it as a context manager."""

    def __init__(self, *flags, **logging):
        """`logging` is passed to `start`."""
        self.home = tempfile.TemporaryDirectory(prefix="strandline-clients-")
        self.process = start(self.home.name, "--grpc", "127.0.0.1:0", "--kafka", "127.0.0.1:0", *flags, **logging)
        try:
            self.grpc, self.kafka, self.http, self.registry = wait_until_ready(self.process)
        except RuntimeError:
            self.close()
            raise

    def close(self):
        """Stops the broker."""
        stop(self.process)
        self.home.cleanup()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class Cluster:
    """Brokers that are ready, by default three; each keeps its ports and its data when it is killed and started again."""

    def __init__(self, *flags, links=None, racks=(), size=3, advertised_kafka=()):
        """With `links`, the brokers reach each other through those `PeerLinks`."""
        self.home = tempfile.TemporaryDirectory(prefix="strandline-clients-")
        peers, grpc, kafka, self.registries = (free_addresses(size) for _ in range(4))
        listened, advertised = (links.listened, links.advertised) if links else (peers, peers)
        self.grpc, self.kafka = ",".join(grpc), ",".join(kafka)
        shared = ["--cluster-peers", ",".join(advertised), *flags]
        self.flags = [
            [
                "--id",
                str(id),
                "--peer",
                listened[id],
                "--advertise-peer",
                advertised[id],
                "--grpc",
                grpc[id],
                "--kafka",
                kafka[id],
                *shared,
            ]
            for id in range(size)
        ]
        for own, rack in zip(self.flags, racks, strict=False):
            own.append(f"--rack={rack}")
        for own, address in zip(self.flags, advertised_kafka, strict=False):
            own.append(f"--advertise-kafka={address}")
        self.processes = [self.start(id) for id in range(size)]
        try:
            # No broker is ready until all have started.
            self.http = [wait_until_ready(process)[2] for process in self.processes]
        except RuntimeError:
            self.close()
            raise

    def start(self, id):
        return start(os.path.join(self.home.name, str(id)), *self.flags[id], registry=self.registries[id])

    def kill(self, id):
        """Simulates a crash. The page cache survives."""
        self.processes[id].kill()
        stop(self.processes[id])

    def restart(self, id):
        self.processes[id] = self.start(id)
        self.http[id] = wait_until_ready(self.processes[id])[2]

    def close(self):
        for process in self.processes:
            stop(process)
        self.home.cleanup()


def start(home, *flags, log_level=LOG_LEVEL, log=None, registry="127.0.0.1:0"):
    """`log` is a file that takes the broker's log instead of the standard error."""
    settings = ["--http=127.0.0.1:0", f"--registry={registry}", "--log-level", log_level, "--data", os.path.join(home, "data")]
    command = [os.environ["STRAND"], "broker", *settings, *flags]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=log, text=True, env=without_settings())


def strand(server, *arguments, stdin=""):
    """Runs a command against a gRPC address or an admin socket, and returns its output."""
    return run_strand("--server", server, *arguments, stdin=stdin)


def run_strand(*arguments, stdin=""):
    command = [os.environ["STRAND"], *arguments]
    done = subprocess.run(
        command, input=stdin, capture_output=True, text=True, env=without_settings(), timeout=COMMAND_S, check=False
    )
    if done.returncode:
        raise AssertionError(f"{command} ended with {done.returncode}: {done.stderr}")
    return done.stdout


def metric(origin, series, tls=None):
    """The value of a series such as `name{label="x"}`, or None. `tls` is the `ssl.SSLContext` for an origin with https."""
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls))
    with direct.open(f"{origin}/metrics", timeout=READY_S) as response:
        found = re.search(rf"^{re.escape(series)} (\S+)$", response.read().decode(), re.MULTILINE)
    return found and float(found[1])


def without_settings():
    """The environment without the variables that `strand` reads."""
    return {name: value for name, value in os.environ.items() if not name.startswith("STRAND")}


def wait_until_ready(process):
    """Its addresses: gRPC, Kafka, HTTP, the schema registry."""
    is_heard, _, _ = select.select([process.stdout], [], [], READY_S)
    line = process.stdout.readline() if is_heard else "it says nothing"
    ready = READY.match(line)
    if not ready:
        raise RuntimeError(f"the broker did not get ready: {line!r}")
    return ready.groups()


def stop(process):
    process.terminate()
    try:
        process.wait(timeout=30)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
    process.stdout.close()


def free_addresses(count):
    """Unused addresses that no earlier call has returned."""
    return [f"127.0.0.1:{free_port()}" for _ in range(count)]
