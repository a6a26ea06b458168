"""Previews and their buttons when the leader dies between the two."""

import re

from brokers import cluster
from plain_http import ask
from processes import wait_until
from shared import BrowserTest
from tab import element, field


class DeadBrokerTest(BrowserTest):
    def test_previewed_actions_survive_the_death_of_a_leader(self) -> None:
        brokers = self.enterContext(cluster(3))
        brokers.run("topic create events --partitions 3")

        def leaders() -> list[int | None]:
            return [one["leader"] for one in brokers.rows("topic describe events")[0]["partitions"]]

        wait_until("every partition has a leader", lambda: None not in leaders())
        partition, victim = next((number, leader) for number, leader in enumerate(leaders()) if leader)
        brokers.run(f"produce events --partition {partition}", stdin="first")
        brokers.run("group reset-offsets readers --topic events --to-earliest")
        brokers.run("queue create window --topic events")
        resetter = self.visitor(f"{brokers.console()}/group/reset?name=readers&to=latest")
        writer = self.visitor(f"{brokers.console()}/write?topic=events")
        writer.fill(field("Value"), "second")
        writer.fill(field("Partition"), str(partition))
        writer.follow(element("button", "Preview"))

        brokers.processes[victim].kill()
        wait_until("the others lead", lambda: not {victim, None} & set(leaders()))
        wait_until("the group has a coordinator", lambda: ask(brokers.console(), "/group?name=readers").status == 200)
        writer.follow(element("button", "Write the record"))
        resetter.follow(element("button", "Skip 1 record"))
        self.assertEqual(brokers.run("consume events --group readers --max 1"), "second\n")
        resetter.tab.open(f"{brokers.console()}/group/reset?name=readers")
        # The group's page has refreshed itself while its coordinator may still have been loading.
        resetter.tab.excuse(r"status of 503 .*/group\?name=readers")
        wait_until(
            "the records are shown",
            lambda: re.search(b"second.*first", ask(brokers.console(), "/topics/events").body, re.DOTALL) is not None,
        )
        writer.tab.open(f"{brokers.console()}/delete-topic?topic=events")
        self.assertIn("queue window takes its messages", writer.tab.text())
