"""Checks that a program turns each input into one committed output while it and three brokers are killed.

The input counts from 1 for each key, and the output must do the same. A loss or a duplicate thus shows in the next record."""

import collections
import os
import pathlib
import tempfile
import unittest

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from apache.jvm import WAIT_S, require_installed
from broker import Cluster

KILLS = int(os.environ.get("STRAND_TEST_KILLS", "3"))
KEYS = ["ash", "birch", "cedar", "elm", "fir", "oak"]


class Pipeline(unittest.TestCase):
    """A subclass has `start`, which returns the program's `Jvm`."""

    input, output, partitions = "input", "output", 3

    def setUp(self):
        require_installed()
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="strandline-pipeline-")))
        self.cluster = Cluster()
        self.addCleanup(self.cluster.close)
        settings = {"bootstrap.servers": self.cluster.kafka, "log_level": 2, "reconnect.backoff.max.ms": 500}
        admin = AdminClient(settings)
        for created in admin.create_topics([NewTopic(topic, self.partitions) for topic in (self.input, self.output)]).values():
            created.result(WAIT_S)
        self.producer = self.enterContext(Producer({**settings, "enable.idempotence": True}))
        self.addCleanup(self.producer.purge)
        self.consumer = Consumer({**settings, "group.id": "test", "enable.auto.commit": False, "isolation.level": "read_committed"})
        self.addCleanup(self.consumer.close)
        self.consumer.assign([TopicPartition(self.output, partition, OFFSET_BEGINNING) for partition in range(self.partitions)])
        self.written, self.seen = 0, collections.Counter()

    def run_with_kills(self):
        """The program loses a broker while it runs, and is then killed. Every other time it must recover without that broker."""
        absent = None
        for kill in range(KILLS + 1):
            with self.start() as program:
                self.await_progress(program)
                if absent is not None:
                    self.cluster.restart(absent)
                    self.await_progress(program)
                if kill == KILLS:
                    program.wait_until("the output is complete", lambda: self.has_read(self.written))
                    break
                self.compact()
                self.write_more()
                self.cluster.kill(absent := kill % 3)
                if kill % 2 == 0:
                    self.await_progress(program)
                    self.cluster.restart(absent)
                    absent = None
                self.before_kill(program, kill)

    def await_progress(self, program):
        """Writes until input from after this call has come out. There is always more under way, so that a kill meets a transaction."""
        goal = self.written + 10

        def step():
            self.write_more()
            return self.has_read(goal)

        program.wait_until(f"each key has reached {goal}, from {dict(self.seen)}", step, 0.03)

    def write_more(self):
        self.written += 1
        for index, key in enumerate(KEYS):
            self.write(key, self.written, index % self.partitions)
        self.producer.poll(0)

    def has_read(self, goal):
        for record in self.consumer.consume(10_000, timeout=0):
            self.assertIsNone(record.error())
            key, number = self.parse(record)
            self.seen[key] += 1
            self.assertEqual(number, self.seen[key], f"{key} at offset {record.offset()} of partition {record.partition()}")
        return all(self.seen[key] >= goal for key in KEYS)

    def write(self, key, number, partition):
        self.producer.produce(self.input, f"{key} {number}", partition=partition)

    def parse(self, record):
        key, number = record.value().decode().split()
        return key, int(number)

    def compact(self):
        """Cleans the topics from which the program recovers."""

    def before_kill(self, program, kill):
        """May choose the moment."""
