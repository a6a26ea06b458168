"""Runs the loads for some minutes, and compares the brokers' peak sizes in the last third with those in the middle one."""

import collections
import contextlib
import sys
import tempfile
import threading
import time
import traceback
from pathlib import Path

import loads
from cluster import WAIT_SECONDS_MAX, Cluster

SAMPLE_SECONDS = 5
PERIODS = 12
# The growth that still counts as flat.
RATIO_MAX = 1.1


class Clients:
    """A thread for each load."""

    def __init__(self, cluster: Cluster) -> None:
        self.counts = collections.Counter[str]()
        self.progressed = dict.fromkeys(loads.LOADS, time.monotonic())
        self.stopping = threading.Event()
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
            if self.stopping.wait(due - now):
                return

    def check(self) -> None:
        for thread in self.threads:
            assert thread.is_alive(), f"the load '{thread.name}' has failed"
            assert time.monotonic() - self.progressed[thread.name] < WAIT_SECONDS_MAX, f"the load '{thread.name}' stalls"

    def close(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join(WAIT_SECONDS_MAX)


def soak(cluster: Cluster, clients: Clients, minutes: float) -> None:
    began = time.monotonic()
    peaks: list[dict[str, float]] = []
    for period in range(1, PERIODS + 1):
        samples: list[dict[str, float]] = []
        while not samples or time.monotonic() < began + 60 * minutes * period / PERIODS:
            time.sleep(SAMPLE_SECONDS)
            clients.check()
            samples.append(cluster.sizes())
        peaks.append({size: max(sample[size] for sample in samples) for size in samples[0]})
        print(f"{minutes * period / PERIODS:5.0f} min:", ", ".join(f"{size} {peak:.0f}" for size, peak in peaks[-1].items()))
    print(", ".join(f"{count:,} {name}" for name, count in clients.counts.items()))
    middle, last = peaks[PERIODS // 3 : -PERIODS // 3], peaks[-PERIODS // 3 :]
    ratios = {size: max(peak[size] for peak in last) / max(peak[size] for peak in middle) for size in peaks[0]}
    print("last third over middle third:", ", ".join(f"{size} {ratio:.2f}x" for size, ratio in ratios.items()))
    assert max(ratios.values()) <= RATIO_MAX, f"more than {RATIO_MAX}x is not flat"


def main() -> int:
    with tempfile.TemporaryDirectory(prefix="strandline-soak-") as home:
        cluster = Cluster(Path(home))
        try:
            with cluster.running():
                loads.prepare(cluster)
                with contextlib.closing(Clients(cluster)) as clients:
                    soak(cluster, clients, float(sys.argv[1]))
        except AssertionError:
            traceback.print_exc()
            return 1
        finally:
            for log in sorted(Path(home).glob("*.log")):
                lines = [line for line in log.read_text().splitlines() if " INFO " not in line]
                print(f"{log.name} has {len(lines)} warnings and errors", *lines[-10:], sep="\n  ")
    return 0


if __name__ == "__main__":
    sys.exit(main())
