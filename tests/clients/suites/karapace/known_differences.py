"""The assertions of Karapace's tests that fail by design: a reason, then files and their lines. Bugs do not belong here."""

KNOWN: dict[str, dict[str, list[int]]] = {
    # Strandline follows Confluent's API here, and Karapace does not.
    "a schema has a `guid`, and its keys keep their order": {"schema": [254, 259, 1791, 1846], "schema_avro_references": [223]},
    "a primitive type is stored as its name": {"schema": [1820]},
    "`messages` needs `verbose=true`": {"schema": [309], "schema_avro_references": [251], "schema_compatibility": [238]},
    "an empty schema or an unknown type is error 42201": {"schema": [339, 424, 1360, 1459, 2174]},
    "a lookup checks the subject before the schema": {"schema": [1465, 1466]},
    "there is no `includeSubjects`": {"schema": [898, 1342, 1352]},
    "deleting a config returns the old one, as `compatibilityLevel`": {"schema": [2034]},
    "a permanently deleted id is not used again": {"schema": [2747]},
    "any schema is compatible with `latest` of an empty subject": {"schema_compatibility": [236, 237]},
    "a subject without a mode of its own is error 40409": {"schema_registry_mode": [41, 43, 48]},
    # Strandline's own choices.
    "messages have other words": {
        "schema": [1361, 1441, 1460, 1467, 2175, 2190, 2866, 2871, 2879],
        "schema_avro_references": [296],
        "schema_protobuf": [1092, 1246],
        "dependencies_compatibility_protobuf": [527, 536, 545, 554],
    },
    "no `Accept` or `Content-Type` is refused": {"schema": [2081, 2082]},
    "an Avro namespace may have hyphens, as connectors derive it from a topic": {"schema": [2279, 2281, 2286]},
    "a custom option must be declared, as for protoc": {"schema_protobuf": [280, 282, 295, 299, 455, 456, 464, 467]},
    "a reference must have the name of its import": {"schema_protobuf": [1090, 1099, 1101]},
    "normalized options are sorted by number, not by name": {"schema_protobuf": [1480]},
    "a JSON Schema that accepts all of the writer's values is compatible": {
        "jsonschema": [308, 451, 473, 701, 712, 717, 732, 742, 752, 1103, 1133],
    },
    "`false` cannot read `true`": {"jsonschema": [419]},
    "a new pattern in `propertyNames` is incompatible": {"jsonschema": [1138, 1155]},
}
