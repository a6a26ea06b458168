"""Records, messages and dead letters are shown as they are, and found by what is shown."""

import re

from brokers import Cluster, cluster
from plain_http import ask, query
from processes import wait_until
from shared import BrowserTest
from tab import PHONE_WIDTH, element, field
from transactions import open_transaction, write, write_aborted

HOUR_MS = 3_600_000


class ValueTest(BrowserTest):
    brokers: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.brokers = cls.enterClassContext(cluster(1, "--monitor-interval=1s"))

    def text(self, address: str) -> str:
        reply = ask(self.brokers.console(), address)
        self.assertEqual(reply.status, 200, reply.body)
        return reply.page().text()

    def values(self, address: str) -> list[str]:
        summaries = ask(self.brokers.console(), address).page().find("summary")
        return [one.find("span")[-2].text() for one in summaries if one.find("time")]

    def test_only_committed_records_are_shown_unless_the_others_are_asked_for(self) -> None:
        brokers = self.brokers
        brokers.run("topic create ledger --partitions 1")
        live = self.visitor(f"{brokers.console()}/topics/ledger")
        live.activate(element("button", "Read live"))
        write_aborted(brokers, "ledger", "never")
        brokers.run("produce ledger", stdin="kept")
        write(brokers, "ledger", [(0, "perhaps")], "open", open_transaction(brokers, "open", "ledger"))
        live.tab.wait_for(element("summary", "kept"))
        self.assertNotIn("never", live.tab.text())
        self.assertEqual(self.values("/topics/ledger"), ["kept"])
        # Of the four offsets, one is committed and one may yet be.
        wait_until("the heading counts no marker", lambda: "ledgerUp to 2 records (" in self.text("/topics/ledger"))
        visitor = self.visitor(f"{brokers.console()}/topics/ledger?from=oldest")
        visitor.follow(element("main a", "Show them too"))
        everything = self.values(visitor.tab.address().removeprefix(brokers.console()))
        self.assertEqual(everything, ["Aborted never", "kept", "Undecided perhaps"])
        marks = [re.findall("Aborted|Undecided", self.text(f"/topics/ledger/0/{offset}")) for offset in (0, 2, 3)]
        self.assertEqual(marks, [["Aborted"], [], ["Undecided"]])

    def test_a_compacted_topic_has_its_remaining_records_and_no_retention(self) -> None:
        self.brokers.run("topic create latest --partitions 1 --config cleanup.policy=compact")
        self.brokers.run("produce latest --key-separator :", stdin="k:v\n" * 100)
        self.brokers.run("topic compact latest --wait")
        wait_until("the heading counts no gap", lambda: "latest1 record (" in self.text("/topics/latest"))
        self.assertNotIn("Retention", self.text("/topics/latest"))

    def test_spaces_are_kept(self) -> None:
        self.brokers.run("produce spaced --key-separator :", stdin='a   key:{"a":"two  spaces"}')
        visitor = self.visitor(f"{self.brokers.console()}/topics/spaced")
        visitor.activate(element("summary", "spaces"))
        self.assertRegex(visitor.tab.text(".body"), "(?s)two  spaces.*a   key")

    def test_a_long_message_and_a_long_dead_letter_are_whole(self) -> None:
        body, header = "b" * 9_000 + "END", "h" * 2_000 + "END"
        self.brokers.run("queue create long")
        self.brokers.add_dead_letter("long", body, f"--header=trace={header}")
        self.brokers.run("queue send long", f"--header=trace={header}", body)
        for address in ("/dead-letters?queue=long", "/queue/messages?name=long"):
            visitor = self.visitor(self.brokers.console() + address, "phone")
            visitor.follow(element(".about a"))
            self.assertRegex(visitor.tab.text(), f"(?s){body}.*{header}")
            download = visitor.tab.evaluate(f"{element('a', 'Download')}.getAttribute('href')")
            self.assertEqual(ask(self.brokers.console(), download).body.decode(), body)

    def test_a_window_shows_framed_records_as_json(self) -> None:
        schema = '{"type": "record", "name": "Order", "fields": [{"name": "total", "type": "long"}]}'
        self.brokers.run("schema add framed-value - --type avro", stdin=schema)
        self.brokers.run("produce framed --schema", stdin='{"total": 50}')
        self.brokers.run("queue create window --topic framed")
        wait_until("the window has the record", lambda: '{"total":50}' in self.text("/queue/messages?name=window"))

    def test_a_key_with_a_schema_is_previewed_and_written_as_it_is_read(self) -> None:
        self.brokers.run("schema add keyed-key - --type avro", stdin='"long"')
        self.brokers.run("topic create keyed --partitions 1")
        visitor = self.visitor(f"{self.brokers.console()}/write?topic=keyed")
        visitor.fill(field("Key"), "4711")
        visitor.follow(element("button", "Preview"))
        self.assertIn("4711", visitor.tab.text("#preview"))
        visitor.follow(element("button", "Write the record"))
        self.assertIn("Key4711Size7 B", self.text("/topics/keyed/0/0"))

    def test_a_search_finds_text_that_json_has_escaped(self) -> None:
        self.brokers.run("produce people", stdin='"M\\u00fcller"\n"Meier"')
        self.assertIn("Found 1 in 2", self.text(query("/topics/people", text="Müller")))

    def test_no_record_before_a_time_is_listed(self) -> None:
        self.brokers.run("topic create late --partitions 1")
        write(self.brokers, "late", [(0, "new"), (2 * HOUR_MS, "old"), (0, "newer")])
        self.assertEqual(self.values("/topics/late?from=time&at=-1h"), ["new", "newer"])

    def test_every_kind_of_name_is_found_in_any_letter_case(self) -> None:
        run = self.brokers.run
        run("queue create a-Needle-queue")
        run("exchange create a-Needle-exchange")
        run("schema add a-Needle-subject - --type avro", stdin='"long"')
        found = re.findall(r"a-Needle-(queue|exchange|subject)", self.text("/find?text=needle"))
        self.assertEqual(found, ["queue", "exchange", "subject"])

    def test_a_phone_gets_every_column(self) -> None:
        self.brokers.run("queue create columns")
        tab = self.tab(PHONE_WIDTH)
        tab.open(f"{self.brokers.console()}/queues")
        self.assertEqual(set(tab.evaluate("[...document.querySelectorAll('th, td')].map(e => e.checkVisibility())")), {True})
