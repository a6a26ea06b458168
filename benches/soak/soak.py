"""Runs the loads for some minutes, and compares each broker's peak sizes in the last third with those in the middle one."""

import collections
import contextlib
import shutil
import sys
import tempfile
import threading
import time
from pathlib import Path

import loads
from cluster import BROKERS, WAIT_SECONDS_MAX, Cluster

SAMPLE_SECONDS = 5
PERIODS = 12
# The growth that still counts as flat.
RATIO_MAX = 1.1
# A broker has few threads, and some of them come and go.
NOISE = {"threads": 4}

# By name and broker.
Sizes = dict[tuple[str, int], float]


class Clients:
    """A thread for each load."""

    def __init__(self, cluster: Cluster) -> None:
        self.counts = collections.Counter[str]()
        self.progressed = dict.fromkeys(loads.LOADS, time.monotonic())
        self.stopping = {name: threading.Event() for name in loads.LOADS}
        self.threads = [threading.Thread(target=self.drive, args=(name, cluster), name=name, daemon=True) for name in loads.LOADS]
        for thread in self.threads:
            thread.start()

    def drive(self, name: str, cluster: Cluster) -> None:
        load, interval = loads.LOADS[name]
        due = time.monotonic()
        for count in load(cluster):
            now = time.monotonic()
            if count:
                self.counts[name] += count
                self.progressed[name] = now
            due = max(due + interval, now)
            if self.stopping[name].wait(due - now):
                return

    def check(self) -> None:
        for thread in self.threads:
            assert thread.is_alive(), f"the load '{thread.name}' has failed"
            assert time.monotonic() - self.progressed[thread.name] < WAIT_SECONDS_MAX, f"the load '{thread.name}' stalls"

    def drain(self) -> None:
        """Stops the writers, and waits until each reader has exactly what they wrote."""
        for thread in self.threads:
            if thread.name not in loads.expected(self.counts):
                self.stopping[thread.name].set()
                thread.join(WAIT_SECONDS_MAX)
        expected, deadline = loads.expected(self.counts), time.monotonic() + WAIT_SECONDS_MAX
        while (read := {name: self.counts[name] for name in expected}) != expected:
            assert time.monotonic() < deadline, f"the readers have {read}, not {expected}"
            time.sleep(SAMPLE_SECONDS)

    def close(self) -> None:
        for event in self.stopping.values():
            event.set()
        for thread in self.threads:
            thread.join(WAIT_SECONDS_MAX)


def peak(samples: list[Sizes]) -> Sizes:
    return {key: max(sample[key] for sample in samples) for key in samples[0]}


def show(sizes: Sizes, form: str) -> str:
    names = dict.fromkeys(name for name, _ in sizes)
    return ", ".join(f"{name} " + "/".join(format(sizes[name, broker], form) for broker in BROKERS) for name in names)


def soak(cluster: Cluster, clients: Clients, minutes: float) -> None:
    began = time.monotonic()
    peaks: list[Sizes] = []
    for period in range(1, PERIODS + 1):
        samples: list[Sizes] = []
        while not samples or time.monotonic() < began + 60 * minutes * period / PERIODS:
            time.sleep(SAMPLE_SECONDS)
            clients.check()
            samples.append({(name, broker): size for broker in BROKERS for name, size in cluster.sizes(broker).items()})
        peaks.append(peak(samples))
        print(f"{minutes * period / PERIODS:5.0f} min:", show(peaks[-1], ".0f"))
    clients.drain()
    print(", ".join(f"{count:,} {name}" for name, count in clients.counts.items()))
    middle, last = peak(peaks[PERIODS // 3 : -PERIODS // 3]), peak(peaks[-PERIODS // 3 :])
    print("last third over middle third:", show({key: last[key] / middle[key] for key in last}, ".2f"))
    grown = [key for key in last if last[key] > max(middle[key] * RATIO_MAX, middle[key] + NOISE.get(key[0], 0))]
    assert not grown, f"more than {RATIO_MAX}x is not flat: {grown}"


def main() -> None:
    home = Path(tempfile.mkdtemp(prefix="strandline-soak-"))
    print(f"logs and data are in {home}, and stay after a failure")
    cluster = Cluster(home)
    with cluster.running():
        loads.prepare(cluster)
        with contextlib.closing(Clients(cluster)) as clients:
            soak(cluster, clients, float(sys.argv[1]))
        for log in sorted(home.glob("*.log")):
            lines = [line for line in log.read_text().splitlines() if " INFO " not in line]
            print(f"{log.name} has {len(lines)} warnings and errors", *lines[-10:], sep="\n  ")
            assert not any(" ERROR " in line for line in lines), f"{log.name} has errors"
    shutil.rmtree(home)


if __name__ == "__main__":
    main()
