"""Karapace's tests of the schema registry's REST API."""

import json
import os
import unittest

from skips import list_skip
from suites.karapace.known_differences import KNOWN
from suites.program import TARGET, check, installed

FILES = [
    "schema",
    "schema_avro_references",
    "schema_compatibility",
    "schema_protobuf",
    "schema_registry_mode",
    "dependencies_compatibility_protobuf",
    "jsonschema",
]


class KarapaceSuite(unittest.TestCase):
    maxDiff = None

    def test_karapace(self):
        if not os.environ.get("STRAND_TEST_KARAPACE"):
            list_skip("Karapace's tests", "STRAND_TEST_KARAPACE names no clone")
            self.skipTest("no clone")
        program, checkout = installed("karapace/.venv/bin/pytest"), TARGET / "karapace"
        paths = [checkout, checkout / "src", TARGET.parent / "karapace", TARGET.parent.parent, os.environ["PYTHONPATH"]]
        arguments = ["--noconftest", "--import-mode=importlib", "--disable-warnings", "-p", "strandline_plugin"]
        arguments += [f"{checkout}/tests/integration/test_{name}.py" for name in FILES]
        check("karapace", program, arguments, {"PYTHONPATH": ":".join(map(str, paths)), "STRAND": os.environ["STRAND"]})
        tests = json.loads(program.with_name("differences.json").read_text())
        found = {line: error for differences in tests.values() for line, error in differences.items()}
        known = {f"test_{file}:{line}" for files in KNOWN.values() for file, lines in files.items() for line in lines}
        self.assertEqual({line: error for line, error in found.items() if line not in known}, {})
        self.assertEqual(known - found.keys(), set(), "these no longer differ")
        # The cases of a parametrized test share their lines.
        self.assertEqual((len(tests), sum(map(len, tests.values()))), (186, 110), "the numbers of tests and of differences")
