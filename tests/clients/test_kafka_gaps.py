"""Each Kafka client reads across offsets that hold no record for it. A topic has a partition for each codec."""

import unittest

from confluent_kafka import Consumer, Producer, TopicPartition

from broker import strand
from driver import NotInClient
from records import record
from scenario import AGAINST, WAIT_S, Scenarios, broker, kafka_address, reference, scenario

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
PARTITIONS = range(len(CODECS))
# Batches in a run. librdkafka gives up after about ten responses that it takes for too small.
RUN = 25
# With the first, a response has one batch.
FETCH_BYTES = [100, 1 << 20]
# Clients compress only what shrinks.
VALUE = "x" * 200


class Gaps(Scenarios):
    def prepare(self, configs=None):
        self.topic = self.create_topic(len(CODECS), configs)
        # Partition, offset, key and value of what a consumer must get.
        self.kept = []
        self.writers = []
        for codec in CODECS:
            settings = {"transactional.id": f"{self.topic}-{codec}", "compression.type": codec, "batch.num.messages": 10}
            self.writers.append(Producer({"bootstrap.servers": kafka_address(), "log_level": 2, **settings}))
        self.addCleanup(self.writers.clear)
        for writer in self.writers:
            writer.init_transactions(WAIT_S)
            # Otherwise its first record waits a second for the topic's metadata.
            writer.list_topics(self.topic, WAIT_S)

    def transact(self, keys, commit):
        """Writes a transaction to each partition."""
        stored = []
        for partition, writer in enumerate(self.writers):
            writer.begin_transaction()
            for key in keys:
                writer.produce(self.topic, VALUE, key, partition, on_delivery=lambda _, message: stored.append(message))
        for writer in self.writers:
            self.assertEqual(writer.flush(WAIT_S), 0)
            (writer.commit_transaction if commit else writer.abort_transaction)(WAIT_S)
        # The last record is followed by its marker.
        self.ends = {one.partition(): one.offset() + 2 for one in stored}
        if commit:
            self.kept += [(one.partition(), one.offset(), one.key().decode(), VALUE) for one in stored]

    def check_reading(self, client, fetch_bytes, isolation="read_committed", start=0):
        """The client reads to the end of each partition, waits there, and gets the next record."""
        group = self.group_at(start) if start else None
        settings = {"reset": "none", "protocol": "classic", "isolation": isolation, "fetch_bytes": fetch_bytes}
        client.do("open_consumer", topic=self.topic, group=group, **settings)
        try:
            self.expect(client, [one for one in self.kept if one[1] >= start])
            self.wait_until(f"the consumer is at {self.ends}", lambda: self.is_at_end(client))
            self.transact([f"after {len(self.kept)}"], commit=True)
            self.expect(client, self.kept[-len(CODECS) :])
        finally:
            client.do("close_consumer")

    def expect(self, client, expected):
        found = [(one["partition"], one["offset"], one["key"], one["value"]) for one in self.read(client, len(expected))]
        self.assertEqual(sorted(found, key=lambda one: one[0]), sorted(expected))

    def is_at_end(self, client):
        self.assertEqual(client.do("poll", max_wait_ms=100), {"records": [], "errors": []})
        try:
            return self.ends == {one: client.do("position", topic=self.topic, partition=one)["offset"] for one in PARTITIONS}
        except NotInClient:
            # Only the next record shows that such a client has crossed the gap.
            self.assertEqual(client.do("poll", max_wait_ms=1_000), {"records": [], "errors": []})
            return True

    def group_at(self, offset):
        group = self.name_topic()
        consumer = Consumer({"bootstrap.servers": kafka_address(), "group.id": group})
        consumer.commit(offsets=[TopicPartition(self.topic, partition, offset) for partition in PARTITIONS], asynchronous=False)
        consumer.close()
        return group


class AbortedRuns(Gaps):
    @scenario("aborted runs")
    def test_aborted_runs_are_crossed(self, client):
        self.prepare()
        for _ in range(RUN):
            self.transact(["aborted"], commit=False)
        self.transact(["kept"], commit=True)
        # The last reader starts inside an aborted transaction.
        for fetch_bytes, start in [*((size, 0) for size in FETCH_BYTES), (FETCH_BYTES[0], self.ends[0] + 15)]:
            self.transact(["aborted"] * 10 * RUN, commit=False)
            self.check_reading(client, fetch_bytes, start=start)


@unittest.skipIf(AGAINST, "Kafka's protocol cannot start a cleaning")
class CompactedRuns(Gaps):
    @scenario("compacted runs")
    def test_compacted_runs_are_crossed(self, client):
        self.prepare({"cleanup.policy": "compact"})
        for partition, codec in enumerate(CODECS):
            self.write_superseded(client, partition, codec)
        small, large = FETCH_BYTES
        # The last reader starts in a batch that has lost all records from there on.
        start = min(offset for _, offset, _, _ in self.kept) + 2
        for reader in [(small, "read_committed"), (large, "read_uncommitted"), (small, "read_uncommitted", start)]:
            # The cleaner drops this, and fills its last offset with a commit marker that ends no transaction.
            self.transact(["kept 0"] * 10 * RUN, commit=False)
            self.wait_until("the markers are written", self.has_markers)
            strand(broker().grpc, "topic", "compact", self.topic, "--wait")
            self.check_reading(client, *reader)

    @scenario("compacted runs")
    def test_a_partition_without_any_record_left_is_crossed(self, client):
        self.prepare({"cleanup.policy": "compact", "delete.retention.ms": "0"})
        self.transact(["erased"] * 10 * RUN, commit=True)
        self.wait_until("the markers are written", self.has_markers)
        strand(broker().grpc, "topic", "erase", self.topic, "--key", "erased", "--wait")
        self.kept, self.ends = [], {partition: end + 1 for partition, end in self.ends.items()}

        def is_empty():
            strand(broker().grpc, "topic", "compact", self.topic, "--wait")
            return not strand(broker().grpc, "consume", self.topic, "--from-beginning", "--until-end")

        self.wait_until("the tombstones are removed", is_empty)
        self.check_reading(client, FETCH_BYTES[0])

    def write_superseded(self, client, partition, codec):
        """Batches that will vanish, batches that will keep only a record in their middle, and a tombstone."""
        vanishing = [("old", VALUE)] * 500
        thinned = [[*vanishing[:3], (f"kept {number}", VALUE), *vanishing[:3]] for number in range(RUN)]
        last = {}
        client.do("open_producer", acks="all", codec=codec, idempotent=False)
        for batch in [vanishing, *thinned, vanishing, [("old", None)]]:
            sent = client.do("send", topic=self.topic, records=[record(value, key, partition) for key, value in batch])
            last |= {key: (partition, offset, key, value) for offset, (key, value) in zip(sent["offsets"], batch, strict=True)}
        client.do("close_producer")
        self.kept += last.values()

    def has_markers(self):
        return self.ends == {one: reference().do("list_offsets", topic=self.topic, partition=one, at="latest")["offset"] for one in PARTITIONS}
