"""Random JSON Schemas: Python's jsonschema looks for a value that refutes a verdict of "compatible"."""

import json

from jsonschema import Draft7Validator, Draft202012Validator

from registry.case import RegistryCase
from registry.choices import COUNT, pairs, seeded

SCALARS = [None, True, False, -1, 0, 1, 1.0, 1.5, 2, 3, 4, "", "a", "b", "ab", "bab"]
NAMES = ["a", "b", "ab", "c"]
BOUNDS = ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"]
BOUNDS += [end + what for end in ("min", "max") for what in ("Length", "Items", "Properties", "Contains")]
ASSERTIONS = {
    "type": ["null", "integer", "number", "string", "array", "object", ["string", "null"], ["object", "integer"]],
    "enum": [["a"], ["a", "b"], [1, None], [1.0, "a", {}], [[], True]],
    "const": ["a", 1, True],
    "multipleOf": [0.5, 1, 2, 4],
    "pattern": ["^a", "b"],
    "uniqueItems": [True, False],
    "required": [["a"], ["b"], ["a", "b"]],
    "dependentRequired": [{"a": ["b"]}, {"a": ["b", "c"]}],
    **{bound: [0, 1, 2] for bound in BOUNDS},
}
SINGLE = ["additionalProperties", "items", "not", "contains", "propertyNames", "if", "then", "else", "unevaluatedProperties"]
LISTS = ["anyOf", "oneOf", "allOf", "prefixItems"]
MAPS = ["properties", "patternProperties", "dependentSchemas"]
COMMON = ["properties", "additionalProperties", "required", "anyOf", "oneOf", "$ref"] * 3


def random_schema(pick, at):
    """The place `d` is that of the definition, which must not name itself."""
    if len(at) > 1 and pick(at + " is flag", True, False, False, False):
        return pick(at + " flag", True, False)
    schema, nested = {}, SINGLE + LISTS + MAPS + COMMON if len(at) < 4 else []
    for slot in pick(at + " slots", "0", "01", "012"):
        here = at + slot
        keyword = pick(here, *ASSERTIONS, *["type"] * 10, *nested)
        if keyword in ASSERTIONS:
            schema[keyword] = pick(here + " value", *ASSERTIONS[keyword])
        elif keyword in SINGLE:
            schema[keyword] = random_schema(pick, here + "a")
        elif keyword != "$ref":
            parts = {name: random_schema(pick, here + name) for name in pick(here + " parts", "a", "b", "ab")}
            schema[keyword] = parts if keyword in MAPS else list(parts.values())
        elif at[0] != "d":
            schema |= pick(here + " target", {"$ref": "#/definitions/d"}, {"properties": {"a": {"$ref": "#"}}})
    return schema


def random_document(pick):
    schema = random_schema(pick, "r")
    if "definitions" in str(schema):
        schema["definitions"] = {"d": random_schema(pick, "d")}
    return schema | pick("draft", {}, {"$schema": Draft202012Validator.META_SCHEMA["$id"]})


def random_value(rng, depth=2):
    items = [
        random_value(rng, depth - 1) if depth and rng.random() < 0.3 else rng.choice(SCALARS) for _ in range(rng.randrange(4))
    ]
    return items if rng.random() < 0.3 else {rng.choice(NAMES): item for item in items}


def accepts(schema):
    return (Draft202012Validator if "$schema" in schema else Draft7Validator)(schema).is_valid


class RegistryJsonSchema(RegistryCase):
    def test_a_compatible_reader_accepts_the_values_of_the_writer(self):
        rng, compatible = seeded(), 0
        values = SCALARS + [random_value(rng) for _ in range(200)]
        for reader, writer in pairs(rng, random_document):
            with self.subTest(reader=reader, writer=writer):
                if not self.incompatibilities("JSON", json.dumps(reader), json.dumps(writer)):
                    compatible += 1
                    reads, writes = accepts(reader), accepts(writer)
                    self.assertEqual([value for value in values if not reads(value) and writes(value)][:3], [])
        self.assertGreater(compatible, COUNT / 10)
