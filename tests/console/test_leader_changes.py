"""Actions and pages while leaders change: each action takes effect once, or says that its outcome is unknown."""

import contextlib
import re
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from brokers import Cluster, cluster
from plain_http import ask
from processes import wait_until
from shared import BrowserTest
from tab import element, field
from visitors import Visitor

ROUNDS = 3
NO_RECORDS = re.compile("(?i)no records|nothing found")
UNKNOWN_OUTCOME = re.compile("may have been (written|made)|may still take effect")


class Previewed(NamedTuple):
    visitor: Visitor
    # Counts the times that the action has taken effect.
    effects: Callable[[], int]


@contextlib.contextmanager
def handovers(brokers: Cluster) -> Iterator[None]:
    """Drains one broker after another, which moves the leaders of partitions, queues, groups and the metadata."""
    is_over = threading.Event()

    def drain_in_turn() -> None:
        while not is_over.is_set():
            for broker in "012":
                brokers.run("cluster drain --wait", broker)
                brokers.run("cluster undrain", broker)

    with ThreadPoolExecutor() as threads:
        draining = threads.submit(drain_in_turn)
        try:
            yield
        finally:
            is_over.set()
        draining.result()


class LeaderChangeTest(BrowserTest):
    def setUp(self) -> None:
        self.brokers = self.enterContext(cluster(3, "--election-timeout=2s"))
        for line in ("topic create events --partitions 1", "queue create mail"):
            self.brokers.run(line)
        self.brokers.run("produce events", stdin="first")

    def test_an_action_waits_for_the_election_after_its_leader_has_died(self) -> None:
        previews = self.previews("once")
        for broker in "02":
            self.brokers.run("cluster drain --wait", broker)
        self.brokers.processes[1].kill()
        self.brokers.processes[1].wait()
        self.check_outcomes(previews, self.press_all(previews))

    def test_actions_take_effect_once_while_leaders_are_transferred(self) -> None:
        for number in range(ROUNDS):
            previews = self.previews(f"round-{number}")
            with handovers(self.brokers):
                outcomes = self.press_all(previews)
                for _ in range(10):
                    page = self.topic_page()
                    self.assertRegex(page, "first|could not be read|cannot be shown")
                    self.assertNotRegex(page, NO_RECORDS)
            self.check_outcomes(previews, outcomes)

    def test_records_that_cannot_be_read_are_not_shown_as_none(self) -> None:
        for process in self.brokers.processes[1:]:
            process.kill()
        page = wait_until("the leader is missed", lambda: "first" not in (text := self.topic_page()) and text)
        self.assertIn("could not be read", str(page))
        self.assertNotRegex(str(page), NO_RECORDS)

    def topic_page(self) -> str:
        return ask(self.brokers.console(), "/topics/events").page().find("main")[0].text().replace("newest first", "")

    def previews(self, name: str) -> list[Previewed]:
        """A write, a message, a reset and a new topic, each with this name and in a tab of its own."""
        brokers, run = self.brokers, self.brokers.run
        run(f"group reset-offsets {name} --topic events --to-earliest")
        run("queue purge mail --yes")

        def written() -> int:
            return run("consume events --from-beginning --until-end").count(name)

        def sent() -> int:
            return int(wait_until("the queue has a leader", lambda: brokers.rows("queue describe mail")[0]["counts"])["ready"])

        def skipped() -> int:
            return int(brokers.group(name)["partitions"][0]["committed"])

        return [
            Previewed(self.preview("/write?topic=events", name), written),
            Previewed(self.preview("/queue/send?name=mail", name), sent),
            Previewed(self.preview(f"/group/reset?name={name}&to=shift&shift=1"), skipped),
            Previewed(self.preview(f"/create-topic?name={name}&partitions=1&replicas=2"), lambda: brokers.topics().count(name)),
        ]

    def preview(self, address: str, value: str = "") -> Visitor:
        visitor = self.visitor(self.brokers.console() + address)
        if value:
            visitor.fill(field("Value"), value)
            visitor.follow(element("button", "Preview"))
        return visitor

    def press_all(self, previews: list[Previewed]) -> list[bool]:
        """Presses all buttons before it waits for any page. Returns whether each action was confirmed."""
        tabs = [preview.visitor.tab for preview in previews]
        for tab in tabs:
            # A click by the mouse returns only with the next page.
            tab.evaluate(f"document.isLeft = true; setTimeout(() => {element('form.act button')}.click())")
        confirmed = []
        for tab in tabs:
            tab.wait_for("!document.isLeft && document.readyState === 'complete'")
            confirmed.append(tab.evaluate("performance.getEntriesByType('navigation')[0].redirectCount") > 0)
            if not confirmed[-1]:
                self.assertRegex(tab.text(), UNKNOWN_OUTCOME)
                self.assertNotRegex(tab.text(), "could not be reached|does not (lead|coordinate)")
            # The page after an action refreshes itself, and may meet the election.
            tab.call("Page.navigate", url="about:blank")
            tab.excuse("status of 503")
        return confirmed

    def check_outcomes(self, previews: list[Previewed], confirmed: list[bool]) -> None:
        for preview, is_confirmed in zip(previews, confirmed, strict=True):
            self.assertIn(preview.effects(), [1] if is_confirmed else [0, 1])
