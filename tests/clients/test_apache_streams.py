"""Kafka Streams: a count through a repartition topic, whose state comes back from its changelog topic."""

import collections
import tempfile
import unittest

from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from apache.jvm import WAIT_S, Jvm, require_installed
from broker import Broker


class KafkaStreams(unittest.TestCase):
    guarantee = "at_least_once"

    def test_counts_go_on_after_a_restart_without_local_state(self):
        require_installed()
        self.address = self.enterContext(Broker()).kafka
        settings = {"bootstrap.servers": self.address}
        admin = AdminClient(settings)
        for created in admin.create_topics([NewTopic("words", 2), NewTopic("counts", 1)]).values():
            created.result(WAIT_S)
        self.consumer = Consumer({**settings, "group.id": "test", "enable.auto.commit": False})
        self.addCleanup(self.consumer.close)
        self.consumer.assign([TopicPartition("counts", 0, OFFSET_BEGINNING)])
        self.written = collections.Counter()
        self.counted = {}

        self.count(["ash", "birch", "ash", "cedar", "ash", "birch"])
        self.count(["ash", "cedar", "elm"])

        self.assertEqual(self.counted, {"ash": 4, "birch": 2, "cedar": 2, "elm": 1})
        topics = set(admin.list_topics(timeout=WAIT_S).topics)
        self.assertLessEqual({"word-count-by-word-repartition", "word-count-totals-changelog"}, topics)

    def count(self, words):
        """Runs a new instance, with an empty state directory, until it has counted these words too."""
        producer = Producer({"bootstrap.servers": self.address, "enable.idempotence": True})
        for number, word in enumerate(words):
            producer.produce("words", word, partition=number % 2)
        self.assertEqual(producer.flush(WAIT_S), 0)
        self.written.update(words)
        state = self.enterContext(tempfile.TemporaryDirectory(prefix="strandline-streams-"))
        with Jvm("WordCount", self.address, state, self.guarantee) as streams:
            streams.wait_until(f"the counts are {dict(self.written)}", self.has_counted_all)
            streams.send("stop")
            streams.finish()

    def has_counted_all(self):
        for record in self.consumer.consume(100, timeout=0.1):
            self.assertIsNone(record.error())
            word, count = record.key().decode(), int(record.value())
            self.assertGreater(count, self.counted.get(word, 0), f"the count of {word} began again")
            self.assertLessEqual(count, self.written[word], f"{word} was counted twice")
            self.counted[word] = count
        return self.counted == self.written


class KafkaStreamsExactlyOnce(KafkaStreams):
    guarantee = "exactly_once_v2"
