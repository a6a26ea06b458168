"""Tests that share a broker, and call its registry over REST and gRPC."""

import http.client
import itertools
import json
import unittest

import grpc
from confluent_kafka import Consumer, Producer, TopicPartition
from strandline.v1 import schema_pb2, schema_pb2_grpc

from broker import Broker, strand

WAIT_S = 60


def frame(id, payload):
    return b"\0" + id.to_bytes(4) + payload


class RegistryCase(unittest.TestCase):
    maxDiff = None
    numbers = itertools.count(1)
    broker: Broker
    url: str
    stub: schema_pb2_grpc.SchemaStub

    @classmethod
    def setUpClass(cls):
        # The broker may be unoptimised.
        cls.broker = cls.enterClassContext(Broker("--worker-record-time=2s"))
        cls.url = f"http://{cls.broker.registry}"
        cls.stub = schema_pb2_grpc.SchemaStub(cls.enterClassContext(grpc.insecure_channel(cls.broker.grpc)))

    def rest(self, method, path, **body):
        connection = http.client.HTTPConnection(self.broker.registry, timeout=WAIT_S)
        connection.request(method, f"/{path}", json.dumps(body), {"Content-Type": "application/json"})
        response = connection.getresponse()
        answer = json.load(response)
        connection.close()
        self.assertEqual(response.status, 200, answer)
        return answer

    def add(self, kind, text, subject=None, **fields):
        """By default under a new subject."""
        return self.rest("POST", f"subjects/{subject or next(self.numbers)}/versions", schemaType=kind, schema=text, **fields)

    def incompatibilities(self, kind, reader, writer):
        path = f"compatibility/subjects/{self.add(kind, writer)['subject']}/versions?verbose=true"
        return self.rest("POST", path, schemaType=kind, schema=reader)["messages"]

    def decode(self, id, payloads):
        decoded = []
        while rest := payloads[len(decoded) :]:
            request = schema_pb2.DecodeRecordsRequest(records=[{"value": frame(id, payload)} for payload in rest])
            decoded += self.stub.DecodeRecords(request, timeout=WAIT_S).records
        return decoded

    def encode(self, id, texts):
        payloads = []
        while rest := texts[len(payloads) :]:
            answer = self.stub.EncodeValues(schema_pb2.EncodeValuesRequest(id=id, values=map(str.encode, rest)), timeout=WAIT_S)
            self.assertEqual(answer.error, "")
            payloads += [value.removeprefix(frame(id, b"")) for value in answer.values]
        return payloads

    def strand(self, *arguments, stdin=""):
        return strand(self.broker.grpc, *arguments, stdin=stdin)

    def new_topic(self, *configs):
        topic = f"topic-{next(self.numbers)}"
        self.strand("topic", "create", topic, "--partitions=1", *(f"--config={config}" for config in configs))
        return topic

    def printed(self, topic):
        """The values as `strand consume` shows them."""
        return [json.loads(line) for line in self.strand("consume", topic, "--from-beginning", "--until-end").splitlines()]

    def producer(self, settings=()):
        return Producer({"bootstrap.servers": self.broker.kafka, "linger.ms": 10_000, **dict(settings)})

    def produce(self, producer, topic, *values, **fields):
        """Writes one batch, and returns the name of each record's error, or None."""
        errors = []
        producer.list_topics(topic, WAIT_S)
        for value in values:
            producer.produce(
                topic, value, partition=0, on_delivery=lambda error, _: errors.append(error and error.name()), **fields
            )
        self.assertEqual(producer.flush(WAIT_S), 0)
        return errors

    def first_record(self, topic):
        with Consumer({"bootstrap.servers": self.broker.kafka, "group.id": topic, "enable.auto.commit": False}) as consumer:
            consumer.assign([TopicPartition(topic, 0, 0)])
            return consumer.poll(WAIT_S)
