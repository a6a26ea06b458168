"""Text that others chose stays text in the browser's own parser, and numbers keep their digits."""

import base64
from collections.abc import Callable

from plain_http import ask, query
from shared import PLAIN_TEXT, BrowserTest, filled
from tab import PHONE_WIDTH, Tab, element
from texts import FIXED, NUMBERS, shown

# Each kind of element with its attributes. Charts, findings and the loads of consumers come and go with time.
ELEMENTS = """[...new Set([...document.querySelectorAll('*')]
    .filter(e => !e.closest('.chart, .findings, .facts, #consumers, svg'))
    .map(e => [e.localName, ...e.getAttributeNames()].join(' ')))]"""
# What the texts would make if they were markup.
PLANTED = "document.querySelector('img, marquee, body script, [planted], [onerror], [onload]')?.outerHTML"
LISTS = ["/groups?show=all", "/topics/texts/groups", "/topics/texts", "/queues", "/exchanges", "/users", "/transactions"]
LISTS += ["/connections", "/schemas", "/transform?name=copy"]
# The pages that show a name, with its parameter.
NAMED = {
    "/group": "name",
    "/group/reset": "name",
    "/group/delete": "name",
    "/transaction": "name",
    "/transaction/abort": "name",
    "/schema": "subject",
    "/queue": "name",
    "/queue/messages": "name",
    "/queue/send": "name",
    "/queue/purge": "name",
    "/queue/delete": "name",
    "/dead-letters": "queue",
    "/dead-letters/redrive": "queue",
    "/dead-letters/delete": "queue",
    "/exchange": "name",
    "/exchange/delete": "name",
    "/create-exchange": "name",
    "/user": "name",
    "/user/rule": "name",
    "/user/delete": "name",
    "/find": "text",
}


class TextTest(BrowserTest):
    def setUp(self) -> None:
        self.origin, self.texts = filled().brokers.console(), filled().texts
        self.phone = self.tab(PHONE_WIDTH)

    def assert_is_text(self, tab: Tab, *texts: str) -> None:
        self.assertIsNone(tab.evaluate(PLANTED))
        content = tab.evaluate("document.querySelector('main').textContent")
        for text in texts:
            self.assertIn(shown(text), content)
        self.assertNotRegex(content + tab.evaluate("document.title"), "[\u202e\u2066\u200f\ufeff]")

    def assert_is_like_plain_text(self, address_of: Callable[[str], str], status: int = 200) -> None:
        self.phone.open(self.origin + address_of(PLAIN_TEXT), status)
        plain = set(self.phone.evaluate(ELEMENTS))
        for text in self.texts[1:]:
            with self.subTest(address=address_of(text)):
                self.phone.open(self.origin + address_of(text), status)
                self.assert_is_text(self.phone, text)
                # One of the groups has a member, and so more to show.
                if text != FIXED[1] or not address_of(text).startswith("/group"):
                    self.assertEqual(set(self.phone.evaluate(ELEMENTS)) - plain, set())

    def test_lists_show_names_as_text(self) -> None:
        for address in LISTS:
            with self.subTest(address):
                self.phone.open(self.origin + address)
                self.assert_is_text(self.phone, *self.texts)

    def test_pages_show_their_name_as_text(self) -> None:
        for path, parameter in NAMED.items():
            self.assert_is_like_plain_text(lambda text: query(path, **{parameter: text}))  # noqa: B023

    def test_a_binding_is_text(self) -> None:
        for path in ("/bind", "/unbind"):
            self.assert_is_like_plain_text(lambda text: query(path, source=text, to=text, key=text))  # noqa: B023

    def test_an_error_shows_a_name_as_text(self) -> None:
        self.assert_is_like_plain_text(lambda text: query("/queue", name=f"no {text}"), status=404)

    def test_a_link_leads_to_its_own_name(self) -> None:
        visitor = self.visitor(self.origin)
        for text in self.texts[1:]:
            visitor.tab.open(f"{self.origin}/queues")
            visitor.follow(element("main a", shown(text)))
            self.assertEqual(visitor.tab.evaluate("document.querySelector('h1').textContent"), shown(text))

    def test_keys_values_and_headers_are_text(self) -> None:
        for is_json in (False, True):
            self.assert_is_like_plain_text(lambda text: f"/topics/texts/0/{2 * self.texts.index(text) + is_json}")  # noqa: B023

    def test_a_search_and_a_copy_keep_the_text(self) -> None:
        tab = self.phone
        for number, text in enumerate(self.texts):
            with self.subTest(text):
                tab.open(self.origin + query("/topics/texts", text=text))
                self.assert_is_text(tab, text)
                self.assertEqual(tab.evaluate("document.querySelector('main [name=text]').value"), text)
                tab.open(self.origin + query("/write", topic="texts", copy=f"0/{2 * number}"))
                self.assertIsNone(tab.evaluate(PLANTED))
                value, encoding = tab.evaluate("['value', 'encoding'].map(name => document.getElementsByName(name)[0].value)")
                self.assertEqual(base64.b64decode(value).decode() if encoding == "base64" else value, text)

    def test_live_records_are_text(self) -> None:
        filled().brokers.run("topic create live-texts --partitions 1")
        visitor = self.visitor(f"{self.origin}/topics/live-texts", "phone")
        visitor.activate(element("button", "Read live"))
        lines = [f"{text}|{text}" for text in self.texts] + ["k|a\revent: end\r\rdata: <img>", "k|the last one"]
        filled().brokers.run("produce live-texts --key-separator |", stdin="\n".join(lines))
        visitor.tab.wait_for(element("summary", "the last one"))
        self.assert_is_text(visitor.tab, *self.texts)
        self.assertEqual(visitor.tab.evaluate("document.querySelectorAll('.record').length"), len(lines))
        visitor.tab.check_width()

    def test_numbers_are_shown_as_stored(self) -> None:
        for address in ("/topics/odd.values/0/0", "/topics/odd.values/0/0?view=text"):
            self.phone.open(self.origin + address)
            for number in NUMBERS:
                self.assertIn(number, self.phone.text())

    def test_a_download_has_the_stored_bytes_and_is_no_page(self) -> None:
        self.assertEqual(ask(self.origin, "/topics/odd.values/0/1/value").body, b"\x00\xff\xfe")
        reply = ask(self.origin, "/topics/texts/0/2/value")
        self.assertEqual(reply.body.decode(), FIXED[0])
        self.assertEqual(reply.headers.get_content_type(), "application/octet-stream")
        self.assertEqual(reply.headers.get_content_disposition(), "attachment")
