"""The registry's clients, and one schema in each format.

A driver gets the registry's URL, and commands from `../driver.py`. Both have `topic`, `kind` and its entry of `SCHEMAS`:

    write {value} -> {framed}    registers `imported` under `name`, and `schema` for the topic; bytes are hexadecimal
    read {framed} -> the value

Java's also takes `compare {reader, writer} -> {rules, writer}`: the broken rules, and the writer as Apache Avro prints it.
"""

import json
import pathlib

from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.json_format import MessageToDict

from apache.jvm import OPTIONS
from driver import Driver
from registry.protoc import compiled, message_class
from skips import skip

HERE = pathlib.Path(__file__).parent
# What `install` leaves, and the command.
DRIVERS = {
    "confluent-js": ("node/node_modules/installed", ["node", f"{HERE}/node/driver.js", "confluent"]),
    "kafkajs": ("node/node_modules/installed", ["node", f"{HERE}/node/driver.js", "kafkajs"]),
    "franz-go": ("go/target/driver", [f"{HERE}/go/target/driver"]),
    "java": (
        "java/target/installed",
        ["java", *OPTIONS, "-cp", f"{HERE}/java/target/classes:{HERE}/java/target/lib/*", "Driver"],
    ),
}

ORDER = {"item": "tea", "price": 2.5, "tags": {"size": "large"}, "buyer": {"name": "Zoë"}}
BUYER_PROTO = 'syntax = "proto3"; package shop; message Buyer { string name = 1; }'
ORDER_PROTO = """syntax = "proto3"; package shop; import "buyer.proto";
    message Order { string item = 1; double price = 2; map<string, string> tags = 3; Buyer buyer = 4; }"""
DESCRIPTORS = compiled(ORDER_PROTO, {"buyer.proto": BUYER_PROTO})
Order = message_class(DESCRIPTORS, "shop.Order")
SCHEMAS = {
    "AVRO": {
        "name": "shop.Buyer",
        "imported": '{"type": "record", "name": "Buyer", "namespace": "shop", "fields": [{"name": "name", "type": "string"}]}',
        "schema": """{"type": "record", "name": "Order", "namespace": "shop", "fields": [
            {"name": "item", "type": "string"}, {"name": "price", "type": "double"},
            {"name": "tags", "type": {"type": "map", "values": "string"}}, {"name": "buyer", "type": "shop.Buyer"}]}""",
    },
    "PROTOBUF": {
        "name": "buyer.proto",
        "imported": BUYER_PROTO,
        "schema": ORDER_PROTO,
        "set": DESCRIPTORS.SerializeToString().hex(),
    },
    "JSON": {
        "name": "buyer.json",
        "imported": json.dumps({"$id": "buyer.json", "type": "object", "properties": {"name": {"type": "string"}}}),
        "schema": json.dumps({"title": "Order", "type": "object", "properties": {"buyer": {"$ref": "buyer.json"}}}),
    },
}


def start_driver(client, url):
    """Skips the calling test if the client is missing."""
    installed, command = DRIVERS[client]
    if not (HERE / installed).exists():
        skip(f"the registry's client {client}", "it cannot be installed")
    return Driver(client, command, url)


def python_write(url, kind, topic, headers=None, settings=None):
    """`ORDER`, as confluent-kafka serializes it."""
    context, given = SerializationContext(topic, MessageField.VALUE, headers), SCHEMAS[kind]
    with SchemaRegistryClient({"url": url}) as client:
        if kind == "PROTOBUF":
            return ProtobufSerializer(Order, client, settings)(Order(**ORDER), context)
        imported = client.register_schema_full_response(given["name"], Schema(given["imported"], kind))
        schema = Schema(given["schema"], kind, [SchemaReference(given["name"], given["name"], imported.version)])
        serializer = AvroSerializer if kind == "AVRO" else JSONSerializer
        return serializer(schema_registry_client=client, schema_str=schema, conf=settings)(ORDER, context)


def python_read(url, kind, topic, framed, headers=None):
    context = SerializationContext(topic, MessageField.VALUE, headers)
    with SchemaRegistryClient({"url": url}) as client:
        if kind == "PROTOBUF":
            return MessageToDict(ProtobufDeserializer(Order, schema_registry_client=client)(framed, context))
        deserializer = AvroDeserializer if kind == "AVRO" else JSONDeserializer
        return deserializer(schema_registry_client=client, schema_str=None)(framed, context)
