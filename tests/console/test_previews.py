"""A preview's button does what the page shows, and the preview says what will happen."""

import os
import pty
import subprocess

from brokers import Cluster, cluster
from plain_http import ask, query
from processes import PATIENCE_SECONDS, wait_until, without_settings
from shared import BrowserTest
from tab import element, field
from transactions import write_aborted
from visitors import MouseVisitor

# The address of each form, what to enter, and the field that is edited after the preview.
FORMS = [
    ("/create-topic", {"Name": "fresh"}, "Name"),
    ("/change-topic?topic=cards", {"Partitions": "3"}, "Partitions"),
    ("/change-topic?topic=cards&config=retention.ms", {"retention.ms": "1h"}, "retention.ms"),
    ("/write?topic=cards", {"Value": "one"}, "Value"),
    ("/group/reset?name=readers&to=earliest", {"Partition": "0"}, "Partition"),
    ("/create-transform", {"Name": "new", "Source": "cards", "To topics": "new"}, "Program"),
    ("/transform/update?name=copy", {"Program": "empty"}, "Program"),
    ("/transform/reset?name=copy", {"To earliest": "-1h"}, "To earliest"),
    ("/create-queue", {"Name": "fresh"}, "Name"),
    ("/queue/send?name=mail", {"Value": "one"}, "Value"),
    ("/create-exchange", {"Name": "fresh"}, "Name"),
    ("/bind", {"From the": "dead", "Named": "mail"}, "Key"),
    ("/create-user", {"Name": "fresh"}, "Name"),
    ("/user/rule?name=ada", {"Name": "cards"}, "Name"),
]
ACTION = element("form.act")


class PreviewTest(BrowserTest):
    brokers: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.brokers = cls.enterClassContext(cluster(1))
        run = cls.brokers.run
        run("topic create cards --partitions 1")
        run("produce cards", stdin='{"card":4111,"total":5}')
        run("group reset-offsets readers --topic cards --to-latest")
        run("exchange create dead --type fanout")
        run("exchange create events --argument alternate-exchange=dead")
        run("queue create mail --dead-letter-exchange dead")
        run("exchange vhost create shop")
        run("queue create packing --vhost shop --topic cards")
        run("transform create copy --from cards --to-queue mail --start earliest --yes error")
        run("security user add --no-password ada")
        wait_until(
            "the transform has an error", lambda: b"1 failed record" in ask(cls.brokers.console(), "/transform?name=copy").body
        )

    def text(self, address: str, form: dict[str, str] | None = None, status: int = 200) -> str:
        reply = ask(self.brokers.console(), address, {"Sec-Fetch-Site": "same-origin"}, form)
        self.assertEqual(reply.status, status, reply.body)
        return reply.page().text()

    def test_an_edit_takes_the_preview_back_in_every_form(self) -> None:
        for scripts in (True, False):
            visitor = MouseVisitor(tab := self.tab(scripts=scripts))
            for address, entries, edited in FORMS:
                with self.subTest(address, scripts=scripts):
                    tab.open(self.brokers.console() + address)
                    if not scripts and tab.has(ACTION):
                        visitor.follow(element(".edit > *", "Edit"))
                    for label, text in entries.items():
                        visitor.fill(field(label), text)
                    visitor.follow(element("button", "Preview"))
                    self.assertTrue(tab.has(ACTION))
                    if not scripts:
                        self.assertTrue(tab.evaluate(f"{field(edited)}.matches(':disabled')"))
                        visitor.follow(element(".edit > *", "Edit"))
                        self.assertEqual({label: tab.evaluate(f"{field(label)}.value") for label in entries}, entries)
                    visitor.fill(field(edited), "7")
                    self.assertFalse(tab.has(ACTION))

    def test_a_transform_is_created_with_the_program_that_its_form_shows(self) -> None:
        visitor = self.visitor(f"{self.brokers.console()}/create-transform")
        for label, text in {"Name": "masked", "Source": "cards", "Start": "earliest", "To topics": "masked"}.items():
            visitor.fill(field(label), text)
        visitor.follow(element("button", "Preview"))
        visitor.fill(field("Program"), "del(.card)")
        self.assertIn("preview it again", visitor.tab.text())
        visitor.follow(element("button", "Preview"))
        self.assertIn("del(.card)", visitor.tab.text("#preview"))
        visitor.follow(element("button", "Create the transform"))
        self.assertEqual(self.brokers.run("consume masked --from-beginning --max 1"), '{"total":5}\n')

    def test_a_replay_from_a_time_covers_the_partitions_without_a_commit(self) -> None:
        run = self.brokers.run
        run("topic create halves --partitions 2")
        for partition in "01":
            run("produce halves --partition", partition, stdin="a\n" * 10)
        run("group reset-offsets half --topic halves:0 --to-latest")
        self.assertIn("Unread records10", self.text("/group?name=half"))
        self.assertIn("is not a valid time", self.text("/group/reset?name=half&to=time&time=1400", status=400))
        visitor = self.visitor(self.brokers.console() + query("/group/reset", name="half", to="time", time="2020-01-31 08:00"))
        self.assertIn("From 31 January 2020, 08:00:00 UTC on", visitor.tab.text("#preview"))
        visitor.follow(element("form.act button"))
        self.assertEqual([one["committed"] for one in self.brokers.group("half")["partitions"]], [0, 0])

    def test_skipping_one_record_counts_no_aborted_ones(self) -> None:
        self.brokers.run("topic create mixed --partitions 1")
        self.brokers.run("group reset-offsets skipper --topic mixed --to-earliest")
        write_aborted(self.brokers, "mixed", "never1", "never2", "never3")
        self.brokers.run("produce mixed", stdin="bad\ngood")
        visitor = self.visitor(f"{self.brokers.console()}/group?name=skipper")
        visitor.follow(element("main a", "Skip one"))
        self.assertNotIn("never", visitor.tab.text("#skipped"))
        visitor.follow(element("button", "Skip 1 record"))
        self.assertEqual(self.brokers.run("consume mixed --group skipper --max 1"), "good\n")

    def test_a_queues_previews_know_its_limits(self) -> None:
        self.brokers.run("queue create short --max-length 2 --max-priority 5")
        for body in "ab":
            self.brokers.add_dead_letter("short", body)
        self.brokers.run("queue send short c")
        visitor = self.visitor(f"{self.brokers.console()}/dead-letters/redrive?queue=short")
        self.assertIn("leaves room for 1 message", visitor.tab.text())
        visitor.follow(element("button", "Redrive all"))
        self.assertIn("redrove 1 of the dead letters", visitor.tab.text())
        send = self.text("/queue/send?name=short", {"step": "preview", "value": "e", "priority": "9"})
        self.assertRegex(send, "Priority5, the highest.*at its length limit")

    def test_an_open_error_counts_once_and_an_update_is_tried_on_it(self) -> None:
        self.brokers.run("transform create failing --from cards --to failing --start earliest --yes error")
        self.addCleanup(self.brokers.run, "transform delete failing --yes")
        page = "/transform?name=failing"
        wait_until("it has failed", lambda: "Open errors1Failed attempts1" in self.text(page))
        self.brokers.run("transform retry failing")
        wait_until("it has failed again", lambda: "Open errors1Failed attempts2" in self.text(page))
        self.brokers.run("transform pause failing")
        self.brokers.run("transform retry failing")
        self.assertIn("A retry waits until", self.text(page))
        visitor = self.visitor(f"{self.brokers.console()}/transform/update?name=failing")
        visitor.follow(element("button", "Preview"))
        self.assertIn("Has failed before", visitor.tab.text("#preview"))

    def test_a_refusal_is_a_sentence(self) -> None:
        self.assertIn("at most 3,650 days", self.text("/create-queue?name=q&ttl=8000d", status=400))
        form = {"step": "preview", "name": "t", "from": "cards", "program": "."}
        self.assertIn("Name a topic or a queue", self.text("/create-transform", form, status=400))

    def test_a_deletion_names_what_depends_on_it_here_and_on_a_terminal(self) -> None:
        for address, command, sentences in (
            ("/delete-topic?topic=cards", "topic delete cards", ["transform copy reads it", "queue packing takes"]),
            ("/queue/delete?name=mail", "queue delete mail", ["transform copy writes to it"]),
            ("/exchange/delete?name=dead", "exchange delete dead", ["queue mail sends its dead", "exchange events passes"]),
            ("/transform/delete?name=copy", "transform delete copy", ["topic copy.errors has failed records"]),
        ):
            for shown in (self.text(address), self.declined(command)):
                for sentence in sentences:
                    self.assertIn(sentence, shown)

    def test_the_deletion_of_an_exclusive_queue_leads_to_its_connection(self) -> None:
        self.brokers.run("queue create idle")
        owner = self.brokers.consume(0, "idle", "the-owner", 1)
        owner.call("queue.declare", queue="replies", exclusive=True)
        owner.call("basic.consume", queue="replies", consumer="replies")
        visitor = self.visitor(f"{self.brokers.console()}/queue/delete?name=replies")
        visitor.follow(element("main a", "an open AMQP connection"))
        self.assertIn("the-owner", visitor.tab.text())

    def declined(self, line: str) -> str:
        """What a command says on a terminal that answers no."""
        keyboard, terminal = pty.openpty()
        self.addCleanup(os.close, keyboard)
        self.addCleanup(os.close, terminal)
        os.write(keyboard, b"n\n")
        command, settings = self.brokers.command(line), without_settings()
        done = subprocess.run(command, stdin=terminal, capture_output=True, timeout=PATIENCE_SECONDS, env=settings, check=False)
        return done.stderr.decode()
