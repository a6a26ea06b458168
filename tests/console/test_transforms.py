"""A transform from its form to its deletion, framed records, and the jq filter."""

from brokers import cluster
from plain_http import ask, query
from shared import MANNERS, BrowserTest
from tab import element, field

ORDER = '{"type": "record", "name": "Order", "fields": [{"name": "total", "type": "long"}]}'


class TransformTest(BrowserTest):
    def setUp(self) -> None:
        self.brokers = self.enterContext(cluster(1))
        self.brokers.run("schema add orders-value - --type avro", stdin=ORDER)
        self.brokers.run("produce orders --schema", stdin='{"total": 50}\n{"total": 150}')

    def test_a_transform_is_previewed_created_updated_and_deleted(self) -> None:
        for manner in MANNERS:
            with self.subTest(manner):
                visitor = self.visitor(f"{self.brokers.console()}/topics", manner)
                for link in ("Transforms", "Create a transform"):
                    visitor.follow(element("main a", link))
                form = {"Name": "big", "Source": "orders", "Start": "earliest", "To topics": manner, "Program": ". | nonesuch"}
                for label, text in form.items():
                    visitor.fill(field(label), text)
                visitor.follow(element("button", "Preview"), 400)
                self.assertIn("column 5", visitor.tab.text())
                visitor.fill(field("Program"), "select(.total > 100) | .total += 1")
                visitor.follow(element("button", "Preview"))
                self.assertIn('{"total":151}', visitor.tab.text("#preview"))
                self.assertEqual(self.brokers.rows("transform list"), [])
                visitor.follow(element("button", "Create the transform"))
                self.assertEqual(self.brokers.run("consume --from-beginning --max 1", manner), '{"total":151}\n')

                visitor.follow(element("main a", "Update"))
                visitor.fill(field("Program"), "empty")
                for step in (("button", "Preview"), ("button", "Update the"), ("main a", "Pause"), ("button", "Pause big")):
                    visitor.follow(element(*step))
                [found] = self.brokers.rows("transform describe big")
                self.assertEqual((found["program"], found["to"], found["state"]), ("empty", [manner], "paused"))
                visitor.follow(element("main a", "Delete"))
                visitor.fill(field("To confirm"), "big")
                visitor.follow(element("button", "Delete big"))
                self.assertIn("No transforms", visitor.tab.text())

    def test_framed_records_are_shown_and_filtered_as_json(self) -> None:
        self.brokers.run("produce orders", stdin="plain")
        for address, site, status, words in (
            (query("/topics/orders", jq=".total > 100"), "same-origin", 200, ("Found 1 in 3", "150", "At offset 2")),
            (query("/topics/orders", text='"total":50'), "cross-site", 200, ("Found 1 in 3",)),
            (query("/topics/orders", jq=".total >"), "none", 400, ("column 9",)),
            (query("/topics/orders", jq="last(repeat(1))"), "none", 200, ("worker_record_time",)),
            (query("/topics/orders", jq="true"), "cross-site", 400, ("another site",)),
            ("/topics/orders/0/0", "none", 200, ("total", "Id 1")),
            ("/topics/orders/0/0?view=hex", "none", 200, ("01 64",)),
        ):
            with self.subTest(address):
                headers = {"Sec-Fetch-Site": site, "Sec-Fetch-Mode": "navigate", "Sec-Fetch-Dest": "document"}
                answer = ask(self.brokers.console(), address, headers)
                self.assertEqual(answer.status, status)
                for word in words:
                    self.assertIn(word, answer.page().text())

    def test_without_fetch_metadata_only_the_consoles_own_links_run_a_filter(self) -> None:
        origin = self.brokers.console()
        for headers, status in (({}, 400), ({"Referer": "http://example.com/"}, 400), ({"Referer": f"{origin}/topics"}, 200)):
            self.assertEqual(ask(origin, "/topics/orders?jq=true", headers).status, status, headers)

    def test_live_reading_applies_the_filter(self) -> None:
        tab = self.tab()
        tab.open(self.brokers.console() + query("/topics/orders", jq=".total % 2 == 1") + "#live")
        self.brokers.run("produce orders --schema", stdin='{"total": 1000}\n{"total": 1001}')
        tab.wait_for("document.querySelector('#records').textContent.includes('1001')")
        self.assertNotIn("1000", tab.text("#records"))
