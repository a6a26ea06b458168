"""The daily jobs, each by mouse, by keys alone, and on a phone's screen. `strand` confirms what they did."""

from collections.abc import Callable
from typing import Any

from processes import wait_until
from shared import MANNERS, BrowserTest, filled
from tab import element, field
from visitors import Visitor


def go_to(visitor: Visitor, area: str) -> None:
    visitor.follow(element("nav[aria-label=Main] a", area))


class JourneyTest(BrowserTest):
    def setUp(self) -> None:
        self.brokers = filled().brokers

    def in_each_manner(self, journey: Callable[[Visitor, str], None]) -> None:
        for broker, manner in enumerate(MANNERS):
            with self.subTest(manner):
                journey(self.visitor(self.brokers.console(broker), manner), manner)

    def test_a_written_record_arrives_live(self) -> None:
        self.brokers.run("topic create greetings --partitions 3")
        self.in_each_manner(self.write_and_watch)

    def write_and_watch(self, writer: Visitor, manner: str) -> None:
        reader = self.visitor(f"{self.brokers.console()}/topics/greetings", manner)
        reader.activate(element("button", "Read live"))
        reader.tab.wait_for(element("[role=status]", "Live:"))
        value = f'{{"by":"{manner}",\n"id":9007199254740993}}'

        go_to(writer, "Topics")
        writer.follow(element("main a", "greetings"))
        writer.follow(element("main a", "Write a record"))
        writer.fill(field("Key"), manner)
        writer.fill(field("Value"), value)
        writer.fill(field("Headers"), "source: console")
        writer.follow(element("button", "Preview"))
        self.assertEqual(self.records("greetings", manner), [])
        writer.follow(element("button", "Write the record"))
        self.assertIn("Written.", writer.tab.text())

        reader.activate(element(".record summary", manner))
        reader.tab.wait_for(element(".record[open] .body", "9007199254740993"))
        reader.tab.check_width()
        [record] = self.records("greetings", manner)
        self.assertEqual((record["value"], record["headers"]), (value, [{"key": "source", "value": "console"}]))

    def records(self, topic: str, key: str) -> list[dict[str, object]]:
        return [one for one in self.brokers.rows("consume --from-beginning --until-end", topic) if one["key"] == key]

    def test_a_topic_is_created_and_deleted(self) -> None:
        self.in_each_manner(self.create_and_delete)

    def create_and_delete(self, visitor: Visitor, manner: str) -> None:
        name, tab = f"made-by-{manner}", visitor.tab
        go_to(visitor, "Topics")
        visitor.follow(element("main a", "Create a topic"))
        visitor.fill(field("Name"), name)
        visitor.fill(field("Partitions"), "2")
        visitor.fill(field("Retention"), "2 days")
        visitor.follow(element("button", "Preview"))
        self.assertNotIn(name, self.brokers.topics())
        visitor.follow(element("button", f"Create {name}"))
        self.assertEqual(tab.text("h1"), name)
        wait_until("the topic is listed", lambda: name in self.brokers.topics())
        [topic] = self.brokers.rows("topic describe", name)
        self.assertEqual((len(topic["partitions"]), topic["configs"]["retention.ms"]), (2, "172800000"))

        visitor.follow(element("main a", "Settings"))
        visitor.follow(element("main a", "Delete this topic"))
        visitor.fill(field("To confirm"), "orders")
        visitor.follow(element("button", f"Delete {name}"), status=400)
        self.assertIn("The topic was not deleted", tab.text("[role=alert]"))
        self.assertLessEqual({name, "orders"}, set(self.brokers.topics()))
        visitor.fill(field("To confirm"), name)
        visitor.follow(element("button", f"Delete {name}"))
        self.assertIn(f"Deleted {name}", tab.text())
        self.assertFalse(tab.has(element("main a", name)), "the list still has the topic")
        wait_until("the topic is deleted", lambda: name not in self.brokers.topics())

    def test_a_broker_is_drained_and_undrained(self) -> None:
        self.in_each_manner(self.drain)

    def drain(self, visitor: Visitor, manner: str) -> None:
        def broker(number: int) -> Any:
            return self.brokers.rows("cluster brokers")[number]

        number = max(self.brokers.rows("cluster brokers"), key=lambda one: one["leaders"])["id"]
        go_to(visitor, "Brokers")
        visitor.follow(element(f"#broker-{number} a", "Drain"))
        self.assertRegex(visitor.tab.text(), r"[1-9]\d* leaderships? would move")
        self.assertEqual(broker(number)["state"], "active")
        visitor.follow(element("button", f"Drain broker {number}"))
        visitor.tab.wait_for(element(".finding", f"Broker {number} is drained and may be stopped"))
        wait_until("`strand` shows the drain", lambda: broker(number)["state"] == "drained")
        led = {
            topic["name"] for topic in self.brokers.rows("topic list") for one in topic["partitions"] if one["leader"] == number
        }
        self.assertLessEqual(led, {"new"}, "only a partition without another replica stays")

        visitor.follow(element("main a", "Undrain"))
        visitor.follow(element("button", f"Undrain broker {number}"))
        wait_until("the drain has ended", lambda: broker(number)["state"] == "active")

    def test_one_dead_letter_is_redriven(self) -> None:
        self.brokers.run("queue create retries")
        for body in ("first letter", "second letter"):
            self.brokers.add_dead_letter("retries", body)
        visitor = self.visitor(self.brokers.console())
        go_to(visitor, "Queues")
        visitor.follow(element("main a", "retries"))
        visitor.follow(element("main a", "Look at them"))
        visitor.activate(element("summary", "second letter"))
        visitor.follow(element("details[open] a", "Redrive"))
        self.assertEqual(len(self.brokers.rows("queue dead-letters retries")), 2)
        visitor.follow(element("button", "Redrive 1 dead letter"))
        self.assertEqual([one["value"] for one in self.brokers.rows("queue dead-letters retries")], ["first letter"])
        self.assertEqual([one["value"] for one in self.brokers.rows("queue receive retries --wait 30s")], ["second letter"])
