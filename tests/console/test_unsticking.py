"""From the overview's finding to a skipped record. The file's name sorts last, because a group is stuck only after a minute."""

from crawler import Crawler
from plain_http import ask
from processes import PATIENCE_SECONDS, wait_until
from shared import BAD_OFFSET, BAD_VALUE, MANNERS, BrowserTest, filled
from tab import PHONE_WIDTH, element
from texts import FIXED, shown

STUCK_SECONDS = 60 + PATIENCE_SECONDS


def finding_link(group: str) -> str:
    return f"{element('.finding', group)}?.querySelector('a')"


class StuckGroupTest(BrowserTest):
    def test_a_bad_record_is_skipped(self) -> None:
        for broker, manner in enumerate(MANNERS):
            with self.subTest(manner):
                self.skip(broker, manner)

    def skip(self, broker: int, manner: str) -> None:
        brokers, group = filled().brokers, f"billing-{manner}"

        def offsets() -> list[int]:
            return [one["committed"] for one in brokers.group(group)["partitions"]]

        visitor = self.visitor(brokers.console(broker), manner)
        tab, button = visitor.tab, element("button", "Skip 1 record")
        tab.wait_for(finding_link(group), STUCK_SECONDS)
        tab.check_width()
        visitor.follow(finding_link(group))
        self.assertEqual(tab.text("h1"), group)
        visitor.follow(element("main a", "Skip it"))
        self.assertIn(BAD_VALUE, tab.text("#skipped"))
        self.assertTrue(tab.evaluate(f"{button}.disabled"), "the group still has a member")

        member = filled().members[group]
        assert member.stdout
        member.stdout.close()
        member.terminate()
        brokers.wait_for_members(group, 0)
        tab.reload()
        self.assertEqual(offsets(), [BAD_OFFSET, 1])
        preview = tab.address()
        visitor.follow(button)
        self.assertEqual(offsets(), [BAD_OFFSET + 1, 1])
        self.assertFalse(tab.has(element("main a", "Skip it")), "the group's page offers another skip")

        tab.open(preview)
        self.assertIn("No offset would change", tab.text())

    def test_a_finding_shows_a_name_as_text(self) -> None:
        # A finding puts names in backticks, and so escapes theirs.
        tab, name = self.tab(PHONE_WIDTH), shown(FIXED[1]).replace("`", r"\u{60}")
        tab.open(filled().brokers.console())
        tab.wait_for(element(".finding", "marquee"), STUCK_SECONDS)
        tab.check_width()
        self.assertIn(name, tab.evaluate(f"{element('.finding', 'marquee')}.textContent"))
        self.assertFalse(tab.has("document.querySelector('marquee, [planted]')"))

    def test_the_pages_of_a_stuck_group_answer(self) -> None:
        origin = filled().brokers.console()
        wait_until("a group is stuck", lambda: b"where it is stuck" in ask(origin, "/").body, STUCK_SECONDS)
        crawler = Crawler(lambda address: ask(origin, address), only=r"/$|/group")
        crawler.crawl()
        self.assertFalse(crawler.faults, "\n".join(["", *crawler.faults]))
        self.assertTrue(any("It hangs on one record" in page.text() for page in crawler.pages.values()))
