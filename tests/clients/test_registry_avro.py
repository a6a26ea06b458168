"""Random Avro schemas: compatibility against Apache Avro for Java, and values against fastavro."""

import base64
import io
import json
from decimal import Decimal

import fastavro

from registry.case import RegistryCase
from registry.choices import COUNT, pairs, seeded
from registry.clients import start_driver

# The first value is also a field's default.
PRIMITIVES = {
    "null": [None],
    "boolean": [False, True],
    "int": [0, -(2**31), 2**31 - 1],
    "long": [0, -(2**63), 2**53 + 1],
    "float": [0.5, -1024.25],
    "double": [0.5, 1 / 3, 1e300, 5e-324],
    "bytes": [b"", b"\0\xff\x80"],
    "string": ["", 'é"\n😀', "NaN", "AAAA"],
}
DECIMAL = {"logicalType": "decimal", "precision": 4, "scale": 2}


def random_type(pick, at="R", kind="record"):
    nested = ["record", "union", "union", "array", "map"] * 2 if len(at) < 4 else []
    kind = kind or pick(at, *PRIMITIVES, "enum", "fixed", "decimal", "recursion", *nested)
    match kind:
        case "recursion":
            return ["null", "one.R"]
        case "decimal":
            return {"type": "bytes", **DECIMAL, **pick(at + " ignored", {}, {"name": "price", "doc": "net"})}
        case "array" | "map":
            return {"type": kind, "items" if kind == "array" else "values": random_type(pick, at + "i", None)}
        case "union":
            kinds = dict.fromkeys(pick(at + step, *PRIMITIVES, "enum", "fixed", "array", "map") for step in "uv")
            kinds = [*kinds, *pick(at + " records", [], ["record"], ["record", "record"])]
            return [random_type(pick, f"{at}{index}", kind) for index, kind in enumerate(kinds)]
        case "enum":
            own = {"symbols": list(pick(at + " symbols", "A", "AB", "CBA")), **pick(at + " default", {}, {"default": "A"})}
        case "fixed":
            own = {"size": pick(at + " size", 2, 3), **pick(at + " logical", {}, DECIMAL)}
        case "record":
            own = {"fields": [random_field(pick, at + name) for name in "abc" if pick(f"{at} has {name}", True, True, False)]}
        case _:
            return kind
    names = [{"name": f"one.{at}"}, {"name": f"two.{at}"}, {"name": f"one.X{at}"}, {"name": f"one.Y{at}", "aliases": [at]}]
    return {"type": kind, **(names[0] if at == "R" else pick(at + " name", *names)), **own}


def random_field(pick, at):
    name, schema = at[-1], random_type(pick, at, None)
    field = {"type": schema, **pick(at + " field", {"name": name}, {"name": name}, {"name": name * 2, "aliases": [name]})}
    first = schema[0] if isinstance(schema, list) else schema
    if isinstance(first, str) and pick(at + " has default", True, False):
        field["default"] = plain(PRIMITIVES[first][0])
    return field


def random_value(rng, schema, root):
    match schema:
        case ["null", "one.R"]:
            return ("one.R", random_value(rng, root, root)) if rng.random() < 0.1 else None
        case list():
            branch = rng.choice(schema)
            return branch if isinstance(branch, str) else branch.get("name", branch["type"]), random_value(rng, branch, root)
        case {"logicalType": "decimal"}:
            return Decimal(rng.choice([0, 1, -1, 128, -129, 9999])).scaleb(-2)
        case {"items": items}:
            return [random_value(rng, items, root) for _ in range(rng.randrange(3))]
        case {"values": values}:
            return {key: random_value(rng, values, root) for key in rng.sample("abé", rng.randrange(3))}
        case {"symbols": symbols}:
            return rng.choice(symbols)
        case {"size": size}:
            return rng.randbytes(size)
        case {"fields": fields}:
            return {field["name"]: random_value(rng, field["type"], root) for field in fields}
    return rng.choice(PRIMITIVES[schema])


def plain(value):
    """As the broker's JSON has it."""
    return json.loads(json.dumps(value, default=lambda it: base64.b64encode(it).decode() if isinstance(it, bytes) else float(it)))


def written(schema, value):
    payload = io.BytesIO()
    fastavro.schemaless_writer(payload, schema, value)
    return payload.getvalue()


def read(schema, payloads):
    return [plain(fastavro.schemaless_reader(io.BytesIO(payload), schema)) for payload in payloads]


class RegistryAvro(RegistryCase):
    def test_compatibility_and_identity_are_those_of_apache_avro(self):
        java, compatible = self.enterContext(start_driver("java", self.url)), 0
        for reader, writer in pairs(seeded(), lambda pick: json.dumps(random_type(pick))):
            with self.subTest(reader=reader, writer=writer):
                ours, theirs = self.incompatibilities("AVRO", reader, writer), java.do("compare", reader=reader, writer=writer)
                self.assertEqual(bool(ours), bool(theirs["rules"]), (ours, theirs))
                self.assertEqual(self.add("AVRO", theirs["writer"])["id"], self.add("AVRO", writer)["id"], theirs)
                compatible += not ours
        self.assertTrue(0.1 < compatible / COUNT < 0.9, compatible)

    def test_values_are_those_of_fastavro(self):
        rng = seeded()
        for schema, _ in pairs(rng, random_type):
            with self.subTest(json.dumps(schema)):
                id = self.add("AVRO", json.dumps(schema))["id"]
                payloads = [written(schema, random_value(rng, schema, schema)) for _ in range(10)]
                decoded, values = self.decode(id, payloads), read(schema, payloads)
                self.assertEqual([it.error or json.loads(it.value) for it in decoded], values)
                self.assertEqual(read(schema, self.encode(id, [it.value for it in decoded])), values)
