"""Each client of the schema registry reads what each one writes, in every format and with a reference."""

import json

from registry.case import RegistryCase
from registry.clients import DRIVERS, ORDER, SCHEMAS, python_read, python_write, start_driver


class RegistryClients(RegistryCase):
    """Python comes first, so the others get Protobuf text that the broker has printed from a descriptor."""

    CLIENTS = ("python", "strand", *DRIVERS)

    def setUp(self):
        self.drivers = {}

    def test_each_reads_what_each_writes(self):
        for kind in SCHEMAS:
            clients, tags = [client for client in self.CLIENTS if client != "java" or kind == "AVRO"], {}
            for writer in clients:
                with self.subTest(kind=kind, writer=writer):
                    topic = self.new_topic("schema.validation.value=id")
                    framed = self.write(writer, kind, topic)
                    tags[writer] = framed[:5]
                    # KafkaJS omits Protobuf's message indexes, so no other client reads it.
                    for reader in [writer] if (writer, kind) == ("kafkajs", "PROTOBUF") else clients:
                        with self.subTest(reader=reader):
                            self.assertEqual(self.read(reader, kind, topic, framed), ORDER)
            # Flink has no references.
            tags.pop("java", None)
            self.assertEqual(len(set(tags.values())), 1, f"one {kind} schema has several ids: {tags}")

    def write(self, client, kind, topic):
        if client == "strand":
            given, add = SCHEMAS[kind], ["schema", "add", f"--type={kind.lower()}"]
            self.strand(*add, given["name"], "-", stdin=given["imported"])
            self.strand(*add, f"{topic}-value", "-", f"--reference={given['name']}={given['name']}", stdin=given["schema"])
            self.strand("produce", topic, "--schema", stdin=json.dumps(ORDER))
            return self.first_record(topic).value()
        if client == "python":
            framed = python_write(self.url, kind, topic)
        else:
            framed = bytes.fromhex(self.do(client, "write", kind, topic=topic, value=ORDER)["framed"])
        self.assertEqual(self.produce(self.producer(), topic, framed), [None])
        return framed

    def read(self, client, kind, topic, framed):
        if client == "strand":
            return self.printed(topic)[0]
        if client == "python":
            return python_read(self.url, kind, topic, framed)
        return self.do(client, "read", kind, topic=topic, framed=framed.hex())

    def do(self, client, command, kind, **arguments):
        if client not in self.drivers:
            self.drivers[client] = self.enterContext(start_driver(client, self.url))
        return self.drivers[client].do(command, kind=kind, **SCHEMAS[kind], **arguments)


class RegistryClientsInReverse(RegistryClients):
    """Confluent's clients get a Protobuf descriptor that the broker has compiled from text."""

    CLIENTS = RegistryClients.CLIENTS[::-1]
