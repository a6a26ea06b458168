"""The reader of segmentio/kafka-go, which hands every marker to its program, reads compacted topics."""

import unittest

from broker import strand
from kafka_clients import CHOSEN
from scenario import AGAINST, Scenarios, broker


@unittest.skipIf(AGAINST, "Kafka's protocol cannot start a cleaning")
@unittest.skipUnless("franz-go" in CHOSEN, "it shares its driver with franz-go")
class KafkaGo(Scenarios):
    def test_no_record_stands_for_an_expired_tombstone(self):
        self.check_gap_at_end(["ann", "bob"], group=None)

    def test_a_member_crosses_a_partition_without_any_record_left(self):
        self.check_gap_at_end(["bob"], group=self.name_topic())

    def check_gap_at_end(self, keys, group):
        topic = self.create_topic(configs={"cleanup.policy": "compact", "delete.retention.ms": "0"})
        server = broker().grpc
        strand(server, "produce", topic, "--key-separator", ":", stdin="".join(f"{key}:1\n" for key in keys))
        strand(server, "topic", "erase", topic, "--key", "bob", "--wait")
        kept = list(enumerate(keys[:-1]))

        def has_lost_tombstone():
            strand(server, "topic", "compact", topic, "--wait")
            return len(strand(server, "consume", topic, "--from-beginning", "--until-end").splitlines()) == len(kept)

        self.wait_until("the tombstone is removed", has_lost_tombstone)
        client = self.start("kafka-go")
        client.do("open_consumer", topic=topic, group=group)
        if kept:
            self.expect(client, kept)
        self.assertEqual(client.do("poll", max_wait_ms=3_000), {"records": [], "errors": []})
        strand(server, "produce", topic, "--key-separator", ":", stdin="cy:1\n")
        self.expect(client, [(len(keys) + 1, "cy")])
        if group:
            client.do("commit")
        client.do("close_consumer")

    def expect(self, client, expected):
        self.assertEqual([(one["offset"], one["key"]) for one in self.read(client, len(expected))], expected)
