"""Records a client's operations and results for the fault tests' checker. `tests/checker` defines the format."""

import itertools
import json
import threading
import time

now = time.monotonic_ns


class History:
    """The history of one topic. The caller passes each operation's start time; the end time is now."""

    def __init__(self):
        self.lock = threading.Lock()
        self.events = []
        self.numbers = itertools.count()
        # The operations of one process are sequential.
        self.processes = itertools.count()
        self.next_offsets = {}

    def add(self, process, began, kind, action, told=None):
        with self.lock:
            op = next(self.numbers)
            self.events.append({"t": began, "process": process, "op": op, "type": "invoke", **action})
            self.events.append({"t": now(), "process": process, "op": op, "type": kind, **action, **(told or {})})

    def sent(self, process, began, partition, numbers, offset):
        values = [f"{partition}/{number}" for number in numbers]
        told = {} if offset is None else {"offset": offset}
        self.add(process, began, "ok", {"f": "send", "partition": partition, "values": values}, told)

    def not_known(self, began, partition, numbers):
        """Records writes whose outcome is unknown."""
        for number in numbers:
            action = {"f": "send", "partition": partition, "values": [f"{partition}/{number}"]}
            self.add(next(self.processes), began, "info", action)

    def polled(self, process, began, partition, found, last_reading=False):
        """`found` holds (offset, number) pairs. Consumers do not report the end offset, so the last record stands in."""
        first = self.next_offsets.get(process, 0)
        behind = found[-1][0] + 1
        self.next_offsets[process] = behind
        records = [(offset, f"{partition}/{number}") for offset, number in found]
        seen = {"records": records, "log_start": 0, "high_watermark": behind, "confirmed": False}
        action = {"f": "poll", "partition": partition, "from": first, "last_reading": last_reading}
        self.add(process, began, "ok", action, {"seen": seen})

    def save(self, path):
        with open(path, "w") as file:
            file.writelines(json.dumps(event) + "\n" for event in sorted(self.events, key=lambda event: event["t"]))
