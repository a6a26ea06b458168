"""Transactions of librdkafka, which has the old protocol, and of the Java client, which has the new one."""

import os
import re
import subprocess
import time
import unittest

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from apache.jvm import WAIT_S, Jvm, require_installed
from broker import Broker, Cluster, without_settings

KILLS = int(os.environ.get("STRAND_TEST_LEADER_KILLS", "3"))


class Transactions(unittest.TestCase):
    def connect(self, address, *topics):
        self.settings = {"bootstrap.servers": address, "log_level": 2}
        admin = AdminClient(self.settings)
        for created in admin.create_topics([NewTopic(topic, 1) for topic in topics]).values():
            created.result(WAIT_S)

    def producer(self):
        producer = Producer({**self.settings, "transactional.id": "payer", "batch.num.messages": 10})
        producer.init_transactions(WAIT_S)
        return producer

    def begin(self, producer, values):
        producer.begin_transaction()
        for value in values:
            producer.produce("t", value)
        self.assertEqual(producer.flush(WAIT_S), 0)

    def consumer(self, **settings):
        return Consumer({**self.settings, "group.id": "g", "enable.auto.commit": False, **settings})

    def read(self, topic, **settings):
        """The committed values, up to the last stable offset."""
        consumer = self.consumer(**{"enable.partition.eof": True, "fetch.wait.max.ms": 10, **settings})
        consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
        values = []
        while not (record := consumer.poll(WAIT_S)).error():
            values.append(record.value().decode())
        self.assertEqual(record.error().code(), KafkaError._PARTITION_EOF)
        consumer.close()
        return values

    def test_readers_cross_long_aborted_runs_also_at_the_end(self):
        broker = self.enterContext(Broker())
        self.connect(broker.kafka, "t")
        producer, aborted = self.producer(), ["x" * 100] * 1000
        group = self.consumer()
        self.addCleanup(group.close)
        steps = [(aborted, producer.abort_transaction), (["kept"], producer.commit_transaction), (aborted, lambda _: self.producer())]
        for offset, (values, end) in enumerate(steps):
            self.begin(producer, values)
            producer.send_offsets_to_transaction([TopicPartition("t", 0, offset)], group.consumer_group_metadata(), WAIT_S)
            end(WAIT_S)
        with self.assertRaises(KafkaException) as fenced:
            producer.commit_transaction(WAIT_S)
        self.assertEqual(fenced.exception.args[0].code(), KafkaError._FENCED)
        self.assertEqual(group.committed([TopicPartition("t", 0)], WAIT_S)[0].offset, 1)
        self.assertEqual(self.read("t", **{"max.partition.fetch.bytes": 1000}), ["kept"])

        def strand(*flags):
            command = [os.environ["STRAND"], "consume", "t", "--server", broker.grpc, "--until-end", *flags]
            return subprocess.check_output(command, text=True, env=without_settings(), timeout=WAIT_S).split()

        # The last transaction's marker may still be on its way.
        uncommitted = [word for word in strand("--from-beginning", "--read-uncommitted") if word not in ("[aborted]", "[pending]")]
        self.assertEqual(uncommitted, [*aborted, "kept", *aborted])
        self.assertEqual(strand("--from-beginning"), ["kept"])
        self.assertEqual(strand("--from-beginning", "--group", "other"), ["kept"])
        self.assertEqual(strand("--offset", "1002"), [])

    def test_kafkas_copier_copies_each_record_once_while_it_and_brokers_are_killed(self):
        require_installed()
        cluster = Cluster()
        self.addCleanup(cluster.close)
        self.connect(cluster.kafka, "t", "copy")
        values = [str(number) for number in range(1000 * KILLS)]
        producer = self.producer()
        self.begin(producer, values)
        producer.commit_transaction(WAIT_S)
        # It returns once the marker is written.
        self.producer()
        flags = "--input-topic t --input-partition 0 --output-topic copy --consumer-group g --transactional-id copier"
        # A copier asks for its offset before it fences the last one, and gives up after 60 s. Pending offsets must time out sooner.
        flags += f" --broker-list {cluster.kafka} --transaction-timeout 30000 --enable-random-aborts --transaction-size"
        command = ["org.apache.kafka.tools.TransactionalMessageCopier", *flags.split()]
        for kill in range(KILLS):
            with Jvm(*command, "1") as copier:
                self.await_transactions(copier)
                cluster.kill(kill % 3)
                self.await_transactions(copier)
            cluster.restart(kill % 3)
        with Jvm(*command, "100") as copier:
            deadline = time.monotonic() + WAIT_S
            while values[-1] not in (copied := self.read("copy")):
                self.assertLess(time.monotonic(), deadline, f"{len(copied)} records are copied")
            self.assertEqual(copied, values)

    def await_transactions(self, copier):
        def copied():
            return max(map(int, re.findall(r'"totalProcessed":(\d+)', copier.output.read_text())), default=0)

        goal = copied() + 10
        copier.wait_until("it has made progress", lambda: copied() >= goal, 0.01)
