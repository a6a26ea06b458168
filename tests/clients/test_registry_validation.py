"""What a refused batch does to librdkafka's idempotent producer."""

import itertools
import json

from registry.case import RegistryCase, frame

# librdkafka sends a batch uncompressed unless it shrinks.
TEXT = "tea " * 100


class RegistryValidation(RegistryCase):
    def test_a_bad_record_fails_its_batch_and_the_producer_goes_on(self):
        for level, codec in itertools.product(["id", "full"], ["none", "gzip", "snappy", "lz4", "zstd"]):
            with self.subTest(level=level, codec=codec):
                topic = self.new_topic(f"schema.validation.value={level}")
                id = self.add("JSON", '{"type": "string"}', f"{topic}-value")["id"]
                good, bad = frame(id, json.dumps(TEXT).encode()), frame(id if level == "full" else id + 1, b"1")
                producer = self.producer({"enable.idempotence": True, "compression.type": codec, "log_level": 2})
                self.assertEqual(self.produce(producer, topic, good), [None])
                self.assertEqual(self.produce(producer, topic, good, bad, good), ["INVALID_RECORD"] * 3)
                self.assertEqual(self.produce(producer, topic, good, good), [None] * 2)
                self.assertEqual(self.printed(topic), [TEXT] * 3)
                self.assertEqual(self.produce(producer, topic, None, key=b"tombstone"), [None])

    def test_batches_in_flight_after_a_refused_one_are_written_once_and_in_order(self):
        topic = self.new_topic("schema.validation.value=full")
        id = self.add("JSON", '{"not": {"multipleOf": 7}}', f"{topic}-value")["id"]
        producer = self.producer({"enable.idempotence": True, "batch.num.messages": 1, "log_level": 2})
        errors = self.produce(producer, topic, *(frame(id, b"%d" % number) for number in range(20)))
        self.assertEqual([error for error in errors if error], ["INVALID_RECORD"] * 3)
        self.assertEqual(self.printed(topic), [number for number in range(20) if number % 7])
