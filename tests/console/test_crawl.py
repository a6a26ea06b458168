"""Every address that the console links to answers without a script, and changes nothing."""

import re
import unittest
from pathlib import Path
from typing import Any

from brokers import Cluster
from crawler import Crawler, kind_of
from plain_http import ask
from shared import filled

ROUTES = Path(__file__).parents[2] / "crates/protocols/web-console/src/routes.rs"
# They change with time.
DRIFTING = {"oldest_age_ms", "open_ms"}


def routed_kinds() -> set[str]:
    """The pages that routes.rs has for a GET, in the form of `kind_of`."""
    gets = ROUTES.read_text().split("fn show")[1].split("fn act")[0]
    paths = [re.findall(r'"?[\w-]+"?', pattern) for pattern in re.findall(r"^ +\[(.*)\] =>", gets, re.MULTILINE)]
    variables = {"name": "T", "partition": "N", "offset": "N", "verb": "pause"}
    return {"/" + "/".join(variables.get(part, part.strip('"')) for part in path) for path in paths}


def steady(value: Any) -> Any:
    if isinstance(value, dict):
        return {name: steady(one) for name, one in value.items() if name not in DRIFTING}
    return [steady(one) for one in value] if isinstance(value, list) else value


def state(brokers: Cluster) -> dict[str, Any]:
    found: dict[str, Any] = {"brokers": [(one["id"], one["state"], one["replicas"]) for one in brokers.rows("cluster brokers")]}
    for name in brokers.topics():
        [topic] = brokers.rows("topic describe", name)
        records = sorted(brokers.run("consume --from-beginning --until-end --json", name).split("\n"))
        found[f"topic {name}"] = (
            topic["id"],
            topic["configs"],
            [sorted(one["replicas"]) for one in topic["partitions"]],
            records,
        )
    for group in brokers.rows("group list"):
        described = brokers.group(group["group"])
        offsets = [(one["topic"], one["partition"], one["committed"]) for one in described["partitions"]]
        found[f"group {group['group']}"] = (len(described["members"]), offsets)
    lists = [
        "queue list",
        "queue list --vhost shop",
        "queue connections list --all-brokers",
        "transaction list",
        "transform list",
        "schema list",
        "exchange list",
        "exchange bindings",
        "security user list",
        "security rules",
    ]
    return found | {line: steady(brokers.rows(line)) for line in lists}


class CrawlTest(unittest.TestCase):
    maxDiff = None

    def test_every_page_answers_and_changes_nothing(self) -> None:
        brokers = filled().brokers
        before = state(brokers)
        crawler = Crawler(lambda address: ask(brokers.console(1), address, {"Accept": "text/html"}))
        # Linked only while a broker is drained.
        crawler.offer("/undrain?broker=0", "the test")
        crawler.crawl()
        self.assertFalse(crawler.faults, "\n".join(["", *crawler.faults]))
        self.assertEqual(routed_kinds() - {kind_of(address) for address in crawler.offered}, {"/topics/T/live"})
        self.assertEqual(state(brokers), before)
