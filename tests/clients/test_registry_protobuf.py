"""Random Protobuf schemas against Google's compiler and its Python library."""

import base64
import itertools
import pathlib

from google.protobuf.descriptor import FieldDescriptor as Field
from google.protobuf.unknown_fields import UnknownFieldSet

from registry.case import RegistryCase
from registry.choices import COUNT, pairs, seeded
from registry.protoc import compiled, message_class

INTEGERS = [kind + bits for kind in ("int", "uint", "sint", "fixed", "sfixed") for bits in ("32", "64")]
VALUES = {
    Field.CPPTYPE_INT32: [0, 1, -(2**31)],
    Field.CPPTYPE_INT64: [0, 2**53 + 1, -(2**63)],
    Field.CPPTYPE_UINT32: [0, 2**32 - 1],
    Field.CPPTYPE_UINT64: [0, 2**64 - 1],
    Field.CPPTYPE_FLOAT: [0, 0.1, 3.4028234e38, float("-inf")],
    Field.CPPTYPE_DOUBLE: [0, 1 / 3, 1e300, float("inf")],
    Field.CPPTYPE_BOOL: [False, True],
    Field.CPPTYPE_ENUM: [0, 1],
    # Bytes may become a string, as in Confluent's registry. That holds only for UTF-8.
    Field.CPPTYPE_STRING: [b"", 'é"\0😀'.encode()],
}


def random_file(pick):
    syntax = pick("syntax", "proto2", "proto3")
    inner = f"message Inner {{ {random_fields(pick, 'inner', syntax, [])} }}"
    outer = [inner, random_fields(pick, "outer", syntax, ["Inner"] * 4 + ["Other"])][:: pick("order", 1, -1)]
    return f'syntax = "{syntax}"; package p; message Outer {{ {" ".join(outer)} }} message Other {{}} enum E {{ A = 0; B = 1; }}'


def random_fields(pick, at, syntax, messages):
    fields, oneofs = [], {}
    for number in pick(at, "123", "3214", "24"):
        here, usual = at + number, "required" if syntax == "proto2" else ""
        kind = pick(here + " type", *INTEGERS, "float", "double", "bool", "string", "bytes", "E", *messages)
        tail = f"field_{number} = {number};"
        match pick(here + " label", usual, "optional", "repeated", "map", "one", "two"):
            case "map":
                fields.append(f"map<{pick(here + ' key', 'string', 'bool', 'uint64', 'sint32')}, {kind}> {tail}")
            case "one" | "two" as oneof:
                oneofs.setdefault(oneof, []).append(f"{kind} {tail}")
            case label:
                fields.append(f"{label} {kind} {tail}")
    return " ".join(fields + [f"oneof {name} {{ {' '.join(members)} }}" for name, members in oneofs.items()])


def random_message(rng, descriptor):
    def one(field):
        return random_message(rng, field.message_type) if field.message_type else rng.choice(VALUES[field.cpp_type])

    def whole(field):
        if field.message_type and field.message_type.GetOptions().map_entry:
            return dict(map(one, field.message_type.fields) for _ in range(2))
        return [one(field), one(field)] if field.is_repeated else one(field)

    return {field.name: whole(field) for field in descriptor.fields if field.is_required or rng.random() < 0.7}


def random_messages(rng, text):
    outer = message_class(compiled(text), "p.Outer")
    return [outer(**random_message(rng, outer.DESCRIPTOR)) for _ in range(10)]


def counted(nested):
    """The nested types that an index names or counts."""
    return list(itertools.dropwhile(lambda it: it.options.map_entry, reversed(nested)))


class RegistryProtobuf(RegistryCase):
    def test_protoc_reads_a_printed_descriptor_as_the_original(self):
        features = pathlib.Path(__file__).with_name("registry").joinpath("features.proto").read_text()
        for text in [features, *(text for text, _ in pairs(seeded(), random_file))]:
            with self.subTest(text):
                original = compiled(text).file[-1]
                added = self.add("PROTOBUF", base64.b64encode(original.SerializeToString()).decode())
                # Java's clients need the entry of a map declared if a message follows it, but protoc refuses its option.
                printed = compiled(added["schema"].replace("option map_entry = true;", "")).file[-1]
                for own, known in zip(printed.message_type, original.message_type, strict=True):
                    for entry in own.nested_type:
                        if f"message {entry.name} {{\n    option map_entry = true;" in added["schema"]:
                            entry.options.map_entry = True
                    self.assertTrue(all(f" {it.name} " in added["schema"] for it in counted(known.nested_type)))
                self.assertEqual(printed, original)
                self.assertEqual(self.add("PROTOBUF", text)["id"], added["id"])
                self.assertEqual(self.add("PROTOBUF", added["schema"])["id"], added["id"])


class RegistryProtobufValues(RegistryCase):
    def test_a_message_survives_the_way_through_json(self):
        rng = seeded()
        for text, _ in pairs(rng, random_file):
            with self.subTest(text):
                id, messages = self.add("PROTOBUF", text)["id"], random_messages(rng, text)
                decoded = self.decode(id, [b"\0" + message.SerializeToString() for message in messages])
                self.assertEqual({it.error for it in decoded}, {""})
                payloads = self.encode(id, [it.value for it in decoded])
                self.assertEqual([messages[0].FromString(payload[1:]) for payload in payloads], messages)

    def test_a_compatible_reader_keeps_the_fields_that_it_shares_with_the_writer(self):
        rng, compatible = seeded(), 0
        for reader, writer in pairs(rng, random_file):
            with self.subTest(reader=reader, writer=writer):
                if not self.incompatibilities("PROTOBUF", reader, writer):
                    compatible += 1
                    outer = message_class(compiled(reader), "p.Outer")
                    for message in random_messages(rng, writer):
                        self.assert_kept(outer.FromString(message.SerializeToString()), message)
        self.assertGreater(compatible, COUNT / 10)

    def assert_kept(self, read, written):
        self.assertEqual(read.FindInitializationErrors(), [])
        for field, _ in written.ListFields():
            own = read.DESCRIPTOR.fields_by_number.get(field.number)
            # A number may become an enum, and proto2 sets those without a symbol aside.
            if own and not any(it.enum_type for it in (own.message_type.fields if own.message_type else [own])):
                self.assertNotIn(own.number, [it.field_number for it in UnknownFieldSet(read)])
                self.assertTrue(not own.has_presence or read.HasField(own.name), own.name)
