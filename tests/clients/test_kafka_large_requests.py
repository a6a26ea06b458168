"""franz-go and Sarama put all queued records into one request, up to Kafka's 100 MiB, and send it again if the connection closes."""

import unittest
import zlib

from kafka_clients import CHOSEN
from records import record
from scenario import Scenarios, reference

PARTITIONS = 64
# Below both clients' default limit for a batch, which is about 1 MB.
VALUE_BYTES = 900_000
LARGE_REQUEST_BYTES = 32 << 20
# A client whose thread is interrupted sends what it has so far; then the test sends another round.
ROUNDS_MAX = 10


class LargeRequests(Scenarios):
    @unittest.skipUnless("franz-go" in CHOSEN, "franz-go is not among the clients")
    def test_a_large_request_is_written_once_with_franz_go(self):
        self.send_and_read("franz-go")

    @unittest.skipUnless("sarama" in CHOSEN, "sarama is not among the clients")
    def test_a_large_request_is_written_once_with_sarama(self):
        self.send_and_read("sarama")

    def send_and_read(self, name):
        """The commands are those of `drivers/go/main.go`."""
        client = self.start(name)
        topic = self.create_topic(PARTITIONS)
        self.addCleanup(reference().do, "delete_topic", topic=topic)
        # By offset, each partition's checksum.
        rounds = [self.send_first_round(topic)]
        client.do("open_producer")
        largest = 0
        while largest < LARGE_REQUEST_BYTES:
            self.assertLessEqual(len(rounds), ROUNDS_MAX, f"no request exceeded {largest} bytes")
            answer = client.do("send_random", topic=topic, partitions=PARTITIONS, value_bytes=VALUE_BYTES)
            rounds.append(answer["checksums"])
            largest = answer["largest_request_bytes"]
        client.do("close_producer")

        ends = [reference().do("list_offsets", topic=topic, partition=at, at="latest")["offset"] for at in range(PARTITIONS)]
        self.assertEqual(ends, [len(rounds)] * PARTITIONS, "each record is written once")
        sent = [(at, offset, checksums[at]) for offset, checksums in enumerate(rounds) for at in range(PARTITIONS)]
        self.assertCountEqual(self.read_checksums(client, topic, len(sent)), sent)

    def send_first_round(self, topic):
        """Waits until every partition has a leader: by default Sarama gives up after 300 ms, also with Apache Kafka."""
        reference().do("open_producer", acks="all", codec="none", idempotent=True)
        reference().do("send", topic=topic, records=[record("first", partition=at) for at in range(PARTITIONS)])
        return [zlib.crc32(b"first")] * PARTITIONS

    def read_checksums(self, client, topic, count):
        """Triples of partition, offset and checksum."""
        found = []

        def poll():
            answer = client.do("poll_checksums", max_wait_ms=500)
            self.assertEqual(answer["errors"], [])
            found.extend((read["partition"], read["offset"], read["checksum"]) for read in answer["records"])
            return len(found) >= count

        client.do("open_consumer", topic=topic, group=None, reset="none", protocol="classic")
        self.wait_until(lambda: f"{count} records are read; there were {len(found)}", poll)
        client.do("close_consumer")
        return found
