"""What `strand produce --schema` takes, against the JSON and the bytes that other libraries write."""

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import json_format

import test_registry_protobuf as protobuf
from registry.case import RegistryCase
from registry.choices import pairs, seeded
from registry.protoc import compiled, message_class

WELL_KNOWN = {
    "Timestamp": ["0001-01-01T00:00:00Z", "1969-12-31T23:59:59.999999999Z", "2026-01-31T08:00:00.5+05:30"],
    "Duration": ["0s", "-0.000000001s", "315576000000s"],
    "FieldMask": ["", "user.displayName,id"],
    "Struct": [{}, {"a": None, "b": [1.5, "7", {}], "fields": {"c": True}}],
    "Value": [None, {}, [], "NaN", 0, {"stringValue": "x"}],
    "ListValue": [[], [None, [False]]],
    "Int64Value": ["0", "-9223372036854775808"],
    "BytesValue": ["", "+/8="],
    "FloatValue": ["-Infinity", 0.1],
    "Any": [{}, {"@type": "type.googleapis.com/M"}, {"@type": "type.googleapis.com/google.protobuf.Duration", "value": "7s"}],
}
FILES = ["any", "duration", "field_mask", "struct", "timestamp", "wrappers"]
# protoc warns of an unused import unless it is public.
IMPORTS = "".join(f'import public "google/protobuf/{name}.proto";' for name in FILES)


class RegistryStandardJson(RegistryCase):
    def assert_encoded_as(self, text, messages):
        texts = [json_format.MessageToJson(it, descriptor_pool=it.DESCRIPTOR.file.pool) for it in messages]
        payloads = self.encode(self.add("PROTOBUF", text)["id"], texts)
        self.assertEqual([messages[0].FromString(payload[1:]) for payload in payloads], messages)

    def test_random_messages_are_read_from_protobufs_json(self):
        rng = seeded()
        for text, _ in pairs(rng, protobuf.random_file):
            with self.subTest(text):
                self.assert_encoded_as(text, protobuf.random_messages(rng, text))

    def test_well_known_types_are_read_from_protobufs_json(self):
        for name, values in WELL_KNOWN.items():
            with self.subTest(name):
                text = f'syntax = "proto3"; {IMPORTS} message M {{ google.protobuf.{name} a_field = 1; }}'
                message = message_class(compiled(text), "M")
                pool = message.DESCRIPTOR.file.pool
                self.assert_encoded_as(
                    text, [json_format.ParseDict({"aField": it}, message(), descriptor_pool=pool) for it in values]
                )

    def test_bytes_alone_are_those_of_confluents_serializer(self):
        serializer = AvroSerializer(SchemaRegistryClient({"url": self.url}), '"bytes"')
        framed = serializer(b"\x04hi", SerializationContext("raw", MessageField.VALUE))
        id, payload = int.from_bytes(framed[1:5]), framed[5:]
        self.assertEqual(self.decode(id, [payload])[0].value, '"BGhp"')
        self.assertEqual(self.encode(id, ['"BGhp"']), [payload])
