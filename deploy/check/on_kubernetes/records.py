"""Writes numbered records, in bulk or continuously, and reads them back."""

import collections
import contextlib
import json
import subprocess
import threading

from .deployment import Deployment
from .steps import WAIT_SECONDS_MAX, Failure, NotYet, eventually, expect, run

RECORDS_PER_SECOND = 20
TIMEOUT = f"--timeout={WAIT_SECONDS_MAX}s"


def write(deployment: Deployment, topic: str, count: int) -> None:
    """Writes the numbers below `count`."""
    ran = run(produce_command(deployment, topic), stdin="".join(map(line, range(count))))
    if ran.returncode != 0:
        raise Failure(f"writing to {topic} failed: {ran.stderr}")


def read_back(deployment: Deployment, topic: str, count: int, *options: str) -> None:
    """Fails unless the topic holds each number below `count` once, ascending in each partition."""
    partitions: dict[int, list[int]] = collections.defaultdict(list)
    for text in deployment.strand("consume", topic, "--from-beginning", "--until-end", "--json", *options).splitlines():
        record = json.loads(text)
        partitions[record["partition"]].append(int(record["value"]))
    found = collections.Counter(number for numbers in partitions.values() for number in numbers)
    written = collections.Counter(range(count))
    expect(f"first records missing from {topic}", sorted(written - found)[:20], [])
    expect(f"first surplus records in {topic}", sorted(found - written)[:20], [])
    unordered = [partition for partition, numbers in partitions.items() if numbers != sorted(numbers)]
    expect(f"partitions of {topic} that are out of order", unordered, [])


class Producer:
    """One `strand produce` that gets `RECORDS_PER_SECOND` numbers until `finish`. It is never restarted."""

    def __init__(self, deployment: Deployment, topic: str) -> None:
        self.written = 0
        self.acknowledged = 0
        self.finishing = threading.Event()
        self.process = subprocess.Popen(
            produce_command(deployment, topic), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1
        )
        for work in (self.feed, self.count_acknowledged):
            threading.Thread(target=work, daemon=True).start()

    def catch_up(self, further: int = 0) -> None:
        """Waits until more records are acknowledged than have been written by now, plus `further`."""
        written = self.written + further

        def attempt() -> None:
            expect("the producer's exit status", self.process.poll(), None)
            if self.acknowledged <= written:
                raise NotYet(f"{self.acknowledged} of {written} records are acknowledged")

        eventually(attempt)

    def finish(self) -> int:
        """Ends the input, and returns the number of records once all are acknowledged."""
        self.finishing.set()
        try:
            expect("the producer's exit status", self.process.wait(WAIT_SECONDS_MAX), 0)
        except subprocess.TimeoutExpired as expired:
            raise Failure(f"the producer hangs with {self.acknowledged} of {self.written} acknowledged") from expired
        return self.written

    def feed(self) -> None:
        assert self.process.stdin
        # `catch_up` and `finish` report a producer that has exited.
        with contextlib.suppress(BrokenPipeError), self.process.stdin as stdin:
            while not self.finishing.wait(1 / RECORDS_PER_SECOND):
                stdin.write(line(self.written))
                self.written += 1

    def count_acknowledged(self) -> None:
        assert self.process.stdout
        for batch in self.process.stdout:
            self.acknowledged += json.loads(batch)["records"]


def produce_command(deployment: Deployment, topic: str) -> list[str]:
    return [*deployment.strand_command, "produce", topic, "--key-separator=:", "--json", TIMEOUT]


def line(number: int) -> str:
    """The number as key, which spreads records over partitions, and as value."""
    return f"{number}:{number}\n"
