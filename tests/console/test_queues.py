"""Queues in the browser and on the command line: routing, rates, consumers, connections and waiting messages."""

import re
import subprocess
from typing import Any

from brokers import Cluster, cluster
from processes import wait_until
from shared import MANNERS, BrowserTest
from tab import element, field
from test_journeys import go_to
from visitors import Visitor


class QueuesTest(BrowserTest):
    """On more brokers than replicas, so that some broker has no part of each queue."""

    brokers: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.brokers = cls.enterClassContext(cluster(4))

    def visit(self, manner: str) -> Visitor:
        visitor = self.visitor(self.brokers.console(list(MANNERS).index(manner) + 1), manner)
        go_to(visitor, "Queues")
        return visitor

    def wait_for_consumers(self, queue: str, expected: set[tuple[Any, ...]]) -> None:
        def shown() -> set[tuple[Any, ...]]:
            return {(it["broker"], it["held"], it["prefetch"], it["active"]) for it in self.brokers.rows("queue consumers", queue)}

        wait_until(f"{queue} has the consumers {expected}", lambda: shown() == expected)

    def test_an_exchange_and_its_bindings_are_made_and_removed(self) -> None:
        self.brokers.run("queue create routed")
        for manner in MANNERS:
            with self.subTest(manner):
                self.route(self.visit(manner), f"by-{manner}")

    def route(self, visitor: Visitor, name: str) -> None:
        def bindings() -> list[Any]:
            return [(it["routing_key"], it["arguments"]) for it in self.brokers.rows("exchange bindings", name)]

        visitor.follow(element("main a", "Exchanges"))
        visitor.follow(element("main a", "Create an exchange"))
        visitor.fill(field("Name"), "amq.mine")
        visitor.follow(element("button", "Preview"), status=400)
        self.assertIn("reserved", visitor.tab.text("[role=alert]"))
        visitor.fill(field("Name"), name)
        visitor.follow(element("button", "Preview"))
        self.assertNotIn(name, self.brokers.run("exchange list"))
        visitor.follow(element("button", f"Create {name}"))
        visitor.follow(element("main a", "Add a binding"))
        visitor.fill(field("Named"), "routed")
        visitor.fill(field("Key"), "k")
        visitor.fill(field("Arguments"), 'n: 3\nt: "3"')
        visitor.follow(element("button", "Preview"))
        self.assertEqual(bindings(), [])
        visitor.follow(element("button", "Add the binding"))
        self.assertEqual(bindings(), [("k", {"n": 3, "t": "3"})])

        self.brokers.run("exchange bind --queue routed --key k", name)
        visitor.follow(element("main a", "Remove"))
        visitor.follow(element("button", "Remove the binding"))
        self.assertEqual(bindings(), [("k", {})])
        visitor.follow(element("main a", "Delete"))
        visitor.fill(field("To confirm"), name)
        visitor.follow(element("button", f"Delete {name}"))
        self.assertNotIn(name, self.brokers.run("exchange list"))

    def test_a_hanging_consumer_is_found_and_its_connection_closed(self) -> None:
        for manner in MANNERS:
            with self.subTest(manner):
                self.unhang(f"hung-{manner}", manner)

    def unhang(self, queue: str, manner: str) -> None:
        self.brokers.run("queue create --backoff 0s", queue)
        self.brokers.run("queue send", queue, "first", "second", "third")
        client = self.brokers.consume(0, queue, "sleeper", 2)
        client.receive(2)
        visitor = self.visit(manner)
        visitor.follow(element("main a", queue))
        visitor.follow(element("main a", "Look at messages"))
        self.assertRegex(visitor.tab.text(".records"), r"(?s)^(?!.*first).*third")
        visitor.follow(element("main a", "Held"))
        self.assertRegex(visitor.tab.text(".records"), r"(?s)first.*second(?!.*third)")
        self.assertEqual(self.brokers.rows("queue describe", queue)[0]["counts"]["delivered_total"], 2)
        visitor.follow(element("main a", queue))
        visitor.tab.wait_for(element("#consumers tr", "At its prefetch22guest127.0.0.1"))
        visitor.follow(element("#consumers a", "connection"))
        visitor.fill(field("Reason"), "you hang")
        visitor.follow(element("button", "Close the connection"))
        self.assertIn("you hang", client.receive()["text"])
        client.socket.close()
        self.wait_for_consumers(queue, set())
        expected = ["first", "second", "third"]
        wait_until("all are back", lambda: [it["value"] for it in self.brokers.rows("queue peek", queue)] == expected)

    def test_each_kind_of_queue_shows_what_its_consumers_hold(self) -> None:
        run, consume = self.brokers.run, self.brokers.consume
        run("topic create parts --partitions 8")
        run("produce parts --key-separator |", stdin="".join(f"{number}|v\n" for number in range(40)))
        run("queue create window --topic parts")
        client = consume(3, "window", "wide", 25)
        self.wait_for_consumers("window", {(3, 25, 25, True)})
        client.call("basic.qos", count=30)
        self.wait_for_consumers("window", {(3, 30, 30, True)})
        keys = [it["key"] for state in ("ready", "held") for it in self.brokers.rows(f"queue peek window -n 99 --state {state}")]
        self.assertEqual(sorted(map(int, keys)), list(range(40)))

        run("queue create stream --amqp-defaults --argument x-queue-type=stream")
        consume(1, "stream", "reader", 5)
        run("queue send stream a b c")
        self.wait_for_consumers("stream", {(1, 3, 5, True)})
        run(f"queue connections close {self.brokers.rows('queue consumers stream')[0]['connection']} --on 1")
        self.wait_for_consumers("stream", set())

        run("queue create single --argument x-single-active-consumer=true")
        consume(2, "single", "chosen", 0)
        self.brokers.start("queue work single -- true", stderr=subprocess.DEVNULL)
        run("queue send single a b")
        self.wait_for_consumers("single", {(2, 2, None, True), (0, 0, 1, False)})

    def test_the_last_binding_of_an_auto_delete_exchange_needs_its_name(self) -> None:
        self.brokers.run("exchange create fleeting --auto-delete")
        self.brokers.run("exchange bind fleeting --exchange amq.topic")
        visitor = self.visitor(f"{self.brokers.console()}/exchange?name=fleeting")
        visitor.follow(element("main a", "Remove"))
        for typed, status in (("other", 400), ("fleeting", 200)):
            self.assertIn("fleeting", self.brokers.run("exchange list"))
            visitor.fill(field("To confirm"), typed)
            visitor.follow(element("button", "Remove the binding"), status)
        self.assertNotIn("fleeting", self.brokers.run("exchange list"))

    def test_the_connections_of_all_brokers_are_paged(self) -> None:
        self.brokers.run("queue create crowd")
        names = [f"crowd-{broker}-{number:02}" for broker, count in enumerate([3, 55, 0, 4]) for number in range(count)]
        for name in names:
            self.addCleanup(self.brokers.consume(int(name.split("-")[1]), "crowd", name, 1).socket.close)
        visitor, found = self.visit("mouse"), []
        link = element("main a", "Connections")
        while visitor.tab.has(link):
            visitor.follow(link)
            found += visitor.tab.evaluate("[...document.querySelectorAll('#list .note')].map(it => it.textContent)")
            link = element("a[rel=next]")
        listed = [it["client_properties"]["connection_name"] for it in self.brokers.rows("queue connections list --all-brokers")]
        for shown in (found, listed):
            self.assertEqual([name for name in shown if name.startswith("crowd")], names)

    def test_queues_are_sorted_and_their_rates_add_up_despite_a_purge(self) -> None:
        def messages(queue: str, rate: str) -> float:
            return float(sum(10 * it["rates"][rate] for it in self.brokers.rows("queue history", queue)[0]["points"]))

        def longest() -> list[tuple[str, int]]:
            listed = self.brokers.rows("queue list --contains flow- --sort ready --limit 2")
            return [(it["name"], it["counts"]["ready"]) for it in listed]

        run = self.brokers.run
        run("topic create flow --partitions 4")
        lengths = {"flow-a": 10, "flow-b": 300, "flow-c": 200}
        for queue in lengths:
            run("queue create", queue, *(["--topic=flow"] if queue == "flow-c" else []))
        wait_until("the rates are known", lambda: all(it["rates"] for it in self.brokers.rows("queue list --contains FLOW-")))
        run("queue send flow-a", stdin="m\n" * 90)
        run("queue purge flow-a --yes")
        for queue, length in lengths.items():
            run("queue send", queue, stdin="m\n" * length)
        run("queue receive flow-b --ack -n 50")
        for queue, rate, total in [("a", "sent", 100), ("c", "sent", 200), ("b", "acknowledged", 50)]:
            # A round of a busy broker may be late.
            wait_until(f"{total} {rate}", lambda: 0.6 < messages(f"flow-{queue}", rate) / total < 1.6)  # noqa: B023
        # The order comes from a sample, which a busy broker reuses for up to 15 s.
        wait_until("the longest queues come first", lambda: longest() == [("flow-b", 250), ("flow-c", 200)])

        run("topic alter flow --partitions 6")
        self.assertGreater(messages("flow-c", "sent"), 0)
        self.assertIn("460 ready, 0 held", run("queue list --contains flow-"))

        visitor = self.visit("mouse")
        visitor.fill(field("Name contains"), "low-")
        visitor.follow(element("button", "Show"))
        for order in ("bca", "acb"):
            visitor.follow(element("th a", "Ready"))
            wait_until(f"the order is {order}", lambda: re.findall("flow-(.)", visitor.tab.text("tbody")) == list(order))  # noqa: B023
        visitor.follow(element("main a", "flow-b"))
        visitor.tab.wait_for(element("#length-chart output", "ready 250, held 0"))
        self.assertRegex(visitor.tab.evaluate("document.querySelector('#rate-chart').dataset.points"), r"sent [1-9]")
        go_to(visitor, "Overview")
        ready = sum(it["counts"]["ready"] for it in self.brokers.rows("queue list") if it["kind"] != "stream")
        visitor.tab.wait_for(element("#queues dl div", f"Ready{ready}"))


class OutageTest(BrowserTest):
    def test_a_queue_without_a_leader_is_unknown_and_not_empty(self) -> None:
        with cluster(3) as brokers:
            brokers.run("topic create lone --partitions 3 --replication-factor 1")
            brokers.run("queue create lone --topic lone")
            brokers.run("queue list --show waiting")
            brokers.run("queue create unsampled")
            brokers.run("queue list --show waiting")
            brokers.run("queue delete unsampled --yes")
            brokers.run("queue send lone a b c")
            visitor = self.visitor(brokers.console())
            visitor.tab.wait_for(element("#queues dl div", "Ready3"))
            lost = brokers.rows("topic describe lone")[0]["partitions"][1:]
            lost = next(it["leader"] for it in lost if it["leader"] != 0)
            brokers.processes[lost].kill()
            self.assertEqual(brokers.rows("queue connections list --all-brokers"), [])
            visitor.tab.wait_for(element("#queues dl div", "Ready? 1 queue unknown"))
            visitor.tab.open(f"{brokers.console()}/dead-letters")
            self.assertIn(f"No figures from broker {lost}", visitor.tab.text())
            self.assertRaisesRegex(AssertionError, "with 5:(?s:.*)1 queue are unknown", brokers.run, "queue list --show waiting")
            [queue] = brokers.rows("queue list --wide")
            self.assertEqual((queue["counts"], queue["rates"]), (None, None))
            visitor.tab.open(f"{brokers.console()}/connections")
            self.assertIn(f"Broker {lost} is left out", visitor.tab.text())
