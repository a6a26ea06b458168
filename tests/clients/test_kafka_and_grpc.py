"""A gRPC client reads what a Kafka client writes, and vice versa."""

import unittest

import grpc
from strandline.v1 import (
    common_pb2,
    consumer_pb2,
    consumer_pb2_grpc,
    group_pb2,
    group_pb2_grpc,
    producer_pb2,
    producer_pb2_grpc,
)

from driver import NotInClient
from records import awkward_records, essence
from scenario import AGAINST, Scenarios, broker, scenario

CODECS = {"none": 0, "gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}
# Field positions in a Kafka RecordBatch. The length counts the bytes after the length field.
LENGTH, ATTRIBUTES = slice(8, 12), slice(21, 23)
CODEC_BITS = 7


@unittest.skipIf(AGAINST, "only Strandline speaks gRPC")
class KafkaAndGrpc(Scenarios):
    @scenario("same data over gRPC")
    def test_both_see_the_same_records_and_commits(self, client):
        channel = grpc.insecure_channel(broker().grpc)
        self.addCleanup(channel.close)
        self.producer = producer_pb2_grpc.ProducerStub(channel)
        self.consumer = consumer_pb2_grpc.ConsumerStub(channel)
        self.groups = group_pb2_grpc.GroupStub(channel)
        topic = self.create_topic()
        about = client.do("about")

        sent = []
        for codec in about["codecs"]:
            client.do("open_producer", acks="all", codec=codec, idempotent=True)
            records = awkward_records(0, about.get("lacks", []))
            offsets = client.do("send", topic=topic, records=records)["offsets"]
            self.assertEqual(offsets, list(range(len(sent), len(sent) + len(records))))
            sent += records
            client.do("close_producer")
        read = self.read_by_grpc(topic)
        self.assertEqual(list(map(essence, read)), list(map(essence, sent)))
        self.assertEqual([record["offset"] for record in read], list(range(len(sent))))
        for came, went in zip(read, sent):
            self.assertIn(went["timestamp"], (None, came["timestamp"]))
        asked = {CODECS[codec] for codec in about["codecs"]}
        # A client may skip compression if the batch would not shrink.
        self.assertEqual(self.stored_codecs(topic) | {0}, asked | {0})

        for codec in CODECS.values():
            sent += self.write_by_grpc(topic, codec)
        client.do("open_consumer", topic=topic, group=None, reset="none", protocol="classic")
        found = self.read(client, len(sent))
        client.do("close_consumer")
        self.assertEqual(list(map(essence, found)), list(map(essence, sent)))
        self.assertEqual(
            [(record["offset"], record["timestamp"]) for record in found],
            [(record["offset"], record["timestamp"]) for record in self.read_by_grpc(topic)],
        )
        self.check_commits(client, topic, len(sent))

    def check_commits(self, client, topic, end):
        group = f"group of {topic}"

        def read_as_member(count):
            client.do("open_consumer", topic=topic, group=group, reset="earliest", protocol="classic")
            found = self.read(client, count)
            try:
                client.do("commit")
            except NotInClient:
                pass  # The client commits when it leaves.
            client.do("close_consumer")
            return found

        read_as_member(end)
        partitions = [group_pb2.TopicPartitions(topic=topic, partitions=[0])]
        request = group_pb2.FetchOffsetsRequest(group=group, partitions=partitions)
        committed = lambda: self.groups.FetchOffsets(request, timeout=30).offsets[0].offset
        self.assertEqual(committed(), end)

        back = group_pb2.CommitOffset(topic=topic, partition=0, offset=end - 3)
        answer = self.groups.CommitOffsets(group_pb2.CommitOffsetsRequest(group=group, offsets=[back]), timeout=30)
        self.assertFalse(answer.results[0].HasField("error"), answer)
        self.assertEqual([record["offset"] for record in read_as_member(3)], [end - 3, end - 2, end - 1])
        self.assertEqual(committed(), end)

    def fetch(self, topic, format):
        """All results, however many fetches it takes."""
        offset = 0
        while True:
            place = consumer_pb2.FetchPartition(topic=topic, partition=0, offset=offset)
            request = consumer_pb2.FetchRequest(partitions=[place], format=format)
            [result] = self.consumer.Fetch(request, timeout=30).results
            self.assertFalse(result.HasField("error"), result)
            yield result
            offset = result.next_offset
            if offset >= result.high_watermark:
                return

    def read_by_grpc(self, topic):
        return [
            to_plain(record)
            for result in self.fetch(topic, consumer_pb2.RECORD_FORMAT_PLAIN)
            for record in result.records
        ]

    def stored_codecs(self, topic):
        """The codecs of the stored batches."""
        stored = b"".join(
            part for result in self.fetch(topic, consumer_pb2.RECORD_FORMAT_ENCODED) for part in result.batches
        )
        found = set()
        while stored:
            found.add(int.from_bytes(stored[ATTRIBUTES], "big") & CODEC_BITS)
            stored = stored[LENGTH.stop + int.from_bytes(stored[LENGTH], "big") :]
        return found

    def write_by_grpc(self, topic, codec):
        records = awkward_records(0)
        plain = producer_pb2.PlainRecords(records=map(to_message, records), compression=codec)
        batch = producer_pb2.ProduceBatch(topic=topic, partition=0, records=plain)
        [result] = self.producer.Produce(producer_pb2.ProduceRequest(batches=[batch]), timeout=30).results
        self.assertFalse(result.HasField("error"), result)
        return records


def to_message(record):
    """Fields that are None stay unset."""
    to_bytes = lambda text: None if text is None else text.encode("latin-1")
    headers = [common_pb2.Header(key=name.encode(), value=to_bytes(value)) for name, value in record["headers"]]
    return common_pb2.Record(
        key=to_bytes(record["key"]), value=to_bytes(record["value"]), timestamp_ms=record["timestamp"], headers=headers
    )


def to_plain(message):
    """Converts a record to the driver protocol's format."""
    text_of = lambda found, field: getattr(found, field).decode("latin-1") if found.HasField(field) else None
    return {
        "offset": message.offset,
        "timestamp": message.timestamp_ms,
        "key": text_of(message, "key"),
        "value": text_of(message, "value"),
        "headers": [[header.key.decode(), text_of(header, "value")] for header in message.headers],
    }
