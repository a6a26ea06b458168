"""Strandline answers the calls of Kafka's tools and of Kafbat UI as Apache Kafka does, except for the documented differences."""

import pathlib
import unittest

from apache.comparison import compare
from apache.jvm import require_installed
from apache.known_differences import KNOWN, outdated, unknown

PAGE = pathlib.Path(__file__).parents[2] / "docs/reference/kafka-differences.md"


class Comparison(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        require_installed()
        cls.differences = compare()

    def test_every_difference_has_a_name(self):
        if found := unknown(self.differences):
            self.fail("mend these, or name them in apache/known_differences.py:\n" + "\n".join(map(str, found)))

    def test_every_named_difference_still_exists(self):
        if found := outdated(self.differences):
            self.fail(f"take these out of apache/known_differences.py and {PAGE.name}:\n" + "\n".join(found))


class Page(unittest.TestCase):
    def test_every_named_difference_is_listed(self):
        listed = " ".join(PAGE.read_text().lower().split())
        if missing := [name for name in KNOWN if name.lower() not in listed]:
            self.fail(f"{PAGE.name} lacks these phrases:\n" + "\n".join(missing))
