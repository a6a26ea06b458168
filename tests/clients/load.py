"""A producer and a consumer that run continuously, across broker failures."""

import collections
import concurrent.futures
import re
import threading

from driver import ClientError
from history import History, now
from records import record

BATCH = 20
# Between two batches: there are many clients on few cores.
PAUSE_S = 0.1
POLL_MS = 500
LAST_READING_S = 60
# Consumer errors that indicate lost or truncated records.
IS_LOSS = re.compile("(?i)out.?of.?range|truncat|offset.?reset|no.?offset")


class Load:
    """Sends numbers, counted up in each partition, and reads them."""

    def __init__(self, topic, partitions, producer, consumer):
        self.topic, self.partitions, self.producer, self.consumer = topic, partitions, producer, consumer
        self.next_number = collections.Counter()
        self.acknowledged = {partition: [] for partition in partitions}
        self.read = {partition: [] for partition in partitions}  # Pairs of offset and number, as they came.
        self.refused, self.errors = [], []
        self.history = History()
        self.senders, self.readers = ({partition: next(self.history.processes) for partition in partitions} for _ in range(2))
        self.stopping, self.ending = threading.Event(), threading.Event()
        self.open_producer()
        consumer.do("open_consumer", topic=topic, group=None, reset="none", protocol="classic")
        self.threads = concurrent.futures.ThreadPoolExecutor(2)
        self.running = [self.threads.submit(run) for run in (self.produce, self.consume)]

    def open_producer(self):
        self.producer.do("open_producer", acks="all", codec="lz4", idempotent=True)

    def produce(self):
        while not self.stopping.wait(PAUSE_S):
            for partition in self.partitions:
                first = self.next_number[partition]
                # Never sent again: if the client gives up, the outcome is unknown.
                self.next_number[partition] += BATCH
                numbers = range(first, first + BATCH)
                began = now()
                try:
                    records = [record(str(number), partition=partition) for number in numbers]
                    offsets = self.producer.do("send", topic=self.topic, records=records)["offsets"]
                    self.acknowledged[partition] += numbers
                    self.history.sent(self.senders[partition], began, partition, numbers, offsets[0])
                except ClientError as error:
                    self.refused.append(str(error))
                    self.history.not_known(began, partition, numbers)
                    # A producer that gave up may reuse sequence numbers, and its next records would be dropped as
                    # duplicates.
                    self.open_producer()

    def consume(self):
        while not self.ending.is_set():
            for partition, found in self.poll(self.readers).items():
                self.read[partition] += found

    def poll(self, readers, last_reading=False):
        """The next records by partition, as (offset, number) pairs."""
        began = now()
        answer = self.consumer.do("poll", max_wait_ms=POLL_MS)
        self.errors += [str(error) for error in answer["errors"]]
        found = collections.defaultdict(list)
        for one in answer["records"]:
            found[one["partition"]].append((one["offset"], int(one["value"])))
        for partition, records in found.items():
            if records[0][0] < self.history.next_offsets.get(readers[partition], 0):
                # Some clients rewind after a broken connection. `verdict` reports those that must not.
                readers[partition] = next(self.history.processes)
                self.history.next_offsets[readers[partition]] = records[0][0]
            self.history.polled(readers[partition], began, partition, records, last_reading)
        return found

    def read_all_again(self):
        """From the start: everything that was acknowledged must show up."""
        self.consumer.do("close_consumer")
        self.consumer.do("open_consumer", topic=self.topic, group=None, reset="earliest", protocol="classic")
        readers = {partition: next(self.history.processes) for partition in self.partitions}
        ends = {partition: max((offset for offset, _ in found), default=-1) for partition, found in self.read.items()}
        deadline = now() + LAST_READING_S * 1_000_000_000
        while any(self.history.next_offsets.get(readers[at], 0) <= end for at, end in ends.items()) and now() < deadline:
            self.poll(readers, last_reading=True)

    def progress(self):
        """The lowest counts of acknowledged and of read records over all partitions."""
        for running in self.running:
            if running.done():
                running.result()
        least = lambda lists: min(map(len, lists.values()))
        return least(self.acknowledged), least(self.read)

    def last_words(self):
        """Both clients' logs, for failure messages."""
        return f"{self.progress()} {self.refused}\n{self.producer.last_words()}\n---\n{self.consumer.last_words()}"

    def has_read_all(self):
        return all(
            not numbers or any(number == numbers[-1] for _, number in self.read[partition][-2 * BATCH :])
            for partition, numbers in self.acknowledged.items()
        )

    def stop_producing(self):
        self.stopping.set()
        self.running[0].result()

    def stop(self):
        """Stops the threads and re-raises their errors."""
        self.stopping.set()
        self.ending.set()
        self.threads.shutdown()
        for done in self.running:
            done.result()

    def verdict(self, may_read_again):
        """The problems in the records read. Empty if there are none."""
        wrong = [error for error in self.errors if IS_LOSS.search(error)]
        for partition, found in self.read.items():
            where = f"partition {partition}: "
            numbers_by_offset = dict(found)
            if any(numbers_by_offset[offset] != number for offset, number in found):
                wrong.append(where + "an offset has another record than before")
            if not may_read_again and len(numbers_by_offset) < len(found):
                wrong.append(where + "records were read again")
            numbers = [numbers_by_offset[offset] for offset in sorted(numbers_by_offset)]
            if numbers != sorted(set(numbers)):
                wrong.append(where + "records are out of order, or there twice")
            lost = set(self.acknowledged[partition]) - set(numbers)
            if lost:
                wrong.append(where + f"{len(lost)} acknowledged records are lost, the first is {min(lost)}")
        return wrong
