"""Kafka Streams, Connect and Flink give exact results while they and brokers are killed."""

import contextlib
import time

from apache.connect import SETTINGS, WORKER, rest
from apache.jvm import WAIT_S, Jvm
from broker import free_addresses, strand
from pipeline import Pipeline

# The exit status of `FlinkCopy` when it is told to halt.
HALTED = 42


class StreamsKills(Pipeline):
    """A count has the timestamp of its last word, which tells how many there were."""

    input, output = "words", "counts"

    def test_each_word_is_counted_once(self):
        self.epoch_ms = int(time.time() * 1000)
        self.run_with_kills()

    def start(self):
        settings = ["statestore.cache.max.bytes=0", "session.timeout.ms=6000", "heartbeat.interval.ms=500"]
        return Jvm("WordCount", self.cluster.kafka, str(self.home), "exactly_once_v2", *settings)

    def write(self, key, number, partition):
        self.producer.produce(self.input, key, partition=partition, timestamp=self.epoch_ms + number)

    def parse(self, record):
        word, count = record.key().decode(), int(record.value())
        self.assertEqual(count, record.timestamp()[1] - self.epoch_ms, f"the count of {word}")
        return word, count

    def compact(self):
        strand(self.cluster.grpc, "topic", "compact", "word-count-totals-changelog", "--wait")


class ConnectKills(Pipeline):
    """Of two workers, the one with the task is killed."""

    # Lines have no key, so only one partition keeps their order.
    partitions = 1

    def test_each_line_is_copied_once(self):
        self.source = self.enterContext((self.home / "source").open("w", buffering=1))
        self.workers = {}
        with contextlib.ExitStack() as self.lives:
            self.run_with_kills()

    @contextlib.contextmanager
    def start(self):
        for address in free_addresses(2 - len(self.workers)):
            self.start_worker(address)
        worker, _ = self.workers[address]
        if not self.written:
            config = {"connector.class": "FileStreamSource", "file": self.source.name, "topic": self.output}
            config |= {"exactly.once.support": "required", "transaction.boundary": "interval", "transaction.boundary.interval.ms": 1500}
            worker.wait_until("the source is created", lambda: rest(address, "PUT", "source/config", config))
        yield worker
        owners = []

        def has_owner():
            tasks = rest(address, "GET", "source/status").get("tasks", [])
            owners.extend(task["worker_id"] for task in tasks if task["worker_id"] in self.workers)
            return owners

        worker.wait_until("the task has a worker", has_owner)
        self.workers.pop(owners[0])[1].close()

    def start_worker(self, address):
        text = SETTINGS.format(broker=self.cluster.kafka, rest=address).replace("replication.factor=1", "replication.factor=3")
        settings = self.home / f"{address}.properties"
        settings.write_text(f"{text}exactly.once.source.support=enabled\nsession.timeout.ms=10000\nheartbeat.interval.ms=500\n")
        life = self.lives.enter_context(contextlib.ExitStack())
        self.workers[address] = life.enter_context(Jvm(WORKER, str(settings), jars="connect")), life

    def write(self, key, number, partition):
        self.source.write(f"{key} {number}\n")

    def compact(self):
        for topic in ["connect-configs", "connect-offsets", "connect-status"]:
            strand(self.cluster.grpc, "topic", "compact", topic, "--wait")


class FlinkKills(Pipeline):
    def test_each_record_is_copied_once_with_incrementing_ids(self):
        self.naming = "INCREMENTING"
        self.run_with_kills()

    def test_each_record_is_copied_once_with_pooled_ids(self):
        self.naming = "POOLING"
        self.run_with_kills()

    def start(self):
        complete = [path.parent for path in self.home.glob("*/chk-*/_metadata")]
        complete.sort(key=lambda path: int(path.name.removeprefix("chk-")))
        return Jvm("FlinkCopy", self.cluster.kafka, self.naming, str(self.home), *map(str, complete[-1:]), jars="flink")

    def before_kill(self, program, kill):
        """Two kills in four fall between a checkpoint and its commit, which the next process must then make."""
        if kill % 4 < 2:
            program.send("halt")
            deadline = time.monotonic() + WAIT_S
            while program.process.poll() is None and time.monotonic() < deadline:
                self.write_more()
                time.sleep(0.03)
            self.assertEqual(program.process.returncode, HALTED)
