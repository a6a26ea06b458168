"""Strandline answers the calls of Kafka's tools and of Kafbat UI as Apache Kafka does, except for what docs/use/kafka.md lists."""

import pathlib
import re
import unittest

from apache.comparison import compare
from apache.jvm import require_installed
from apache.known_differences import KNOWN, outdated, unknown

PAGE = pathlib.Path(__file__).parents[2] / "docs/use/kafka.md"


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
            self.fail("take these out of apache/known_differences.py and docs/use/kafka.md:\n" + "\n".join(found))


class Page(unittest.TestCase):
    def test_every_named_difference_is_listed(self):
        listed = re.search(r"## Where it differs from Kafka(.*?)(?:^#|\Z)", PAGE.read_text(), re.DOTALL | re.MULTILINE)[1]
        listed = " ".join(listed.lower().split())
        if missing := [name for name in KNOWN if name.lower() not in listed]:
            self.fail("the list in docs/use/kafka.md lacks these phrases:\n" + "\n".join(missing))
