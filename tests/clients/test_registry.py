"""The schema registry and validation, with confluent-kafka."""

import json
import unittest

from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, SchemaRegistryError, header_schema_id_serializer

from closed_broker import ClosedBroker, Files
from registry.case import RegistryCase, frame
from registry.clients import ORDER, SCHEMAS, python_read, python_write

REFUSED = "INVALID_RECORD"


class RegistrySerializers(RegistryCase):
    def test_it_reads_what_strand_writes_and_the_reverse(self):
        for kind in SCHEMAS:
            with self.subTest(kind):
                topic = self.new_topic("schema.validation.value=full")
                framed = python_write(self.url, kind, topic)
                self.assertEqual(python_write(self.url, kind, topic, settings={"auto.register.schemas": False}), framed)
                self.strand("produce", topic, "--schema", stdin=json.dumps(ORDER))
                self.assertEqual(self.produce(self.producer(), topic, framed), [None])
                self.assertEqual(python_read(self.url, kind, topic, self.first_record(topic).value()), ORDER)
                self.assertEqual(self.printed(topic), [ORDER, ORDER])

    def test_a_header_names_the_schema_by_its_guid(self):
        for kind in SCHEMAS:
            with self.subTest(kind):
                topic, headers, producer = self.new_topic("schema.validation.value=full"), [], self.producer()
                payload = python_write(self.url, kind, topic, headers, {"schema.id.serializer": header_schema_id_serializer})
                self.assertEqual([(name, tag[0]) for name, tag in headers], [("__value_schema_id", 1)])
                self.assertEqual(self.produce(producer, topic, payload), [REFUSED])
                self.assertEqual(self.produce(producer, topic, payload[:-1], headers=headers), [REFUSED])
                self.assertEqual(self.produce(producer, topic, payload, headers=headers), [None])
                self.assertEqual(python_read(self.url, kind, topic, payload, headers), ORDER)
                self.assertEqual(self.printed(topic), [ORDER])

    def test_id_checks_the_subject_but_not_the_payload(self):
        topic, producer = self.new_topic("schema.validation.key=id"), self.producer()
        own, other = self.add("AVRO", '"long"', f"{topic}-key")["id"], self.add("AVRO", '"int"', f"{topic}-value")["id"]
        keys = {b"plain": REFUSED, frame(other, b"\2"): REFUSED, frame(9_999, b"\2"): REFUSED, frame(own, b""): None, None: None}
        self.assertEqual({key: self.produce(producer, topic, b"1", key=key)[0] for key in keys}, keys)
        self.assertEqual(self.printed(topic), [1, 1])


class RegistryOfClosedCluster(unittest.TestCase):
    def test_basic_authentication_gives_the_rights_on_the_topic(self):
        broker = self.enterContext(ClosedBroker(self.enterContext(Files())))
        broker.add_user("shop", "write topic orders")
        address = {"url": f"https://{broker.registry}", "ssl.ca.location": broker.ca}

        def client(password):
            login = {"basic.auth.user.info": f"shop:{password}"} if password else {}
            return self.enterContext(SchemaRegistryClient(address | login))

        schema, right = Schema('"string"', "AVRO"), broker.passwords["shop"]
        id = client(right).register_schema("orders-value", schema)
        self.assertEqual(client(right).get_schema(id).schema_str, schema.schema_str)
        for password, subject, status in (None, "orders-value", 401), ("wrong", "orders-value", 401), (right, "wages-value", 403):
            with self.assertRaises(SchemaRegistryError) as refusal:
                client(password).register_schema(subject, schema)
            self.assertEqual(refusal.exception.http_status_code, status)
