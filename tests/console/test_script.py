"""What the script adds to a page, and that a page works without it."""

from brokers import cluster
from shared import BrowserTest, filled
from tab import element, field
from visitors import MouseVisitor

BACKGROUND = "getComputedStyle(document.body).backgroundColor"


class ScriptTest(BrowserTest):
    def test_the_theme_survives_a_reload(self) -> None:
        visitor = self.visitor(filled().brokers.console())
        tab = visitor.tab
        visitor.activate(element("#theme", "Auto"))
        light = tab.evaluate(BACKGROUND)
        visitor.activate(element("#theme", "Light"))
        dark = tab.evaluate(BACKGROUND)
        self.assertNotEqual(dark, light)
        # The server writes the theme into the page, so it needs no script to last.
        tab.call("Emulation.setScriptExecutionDisabled", value=True)
        tab.reload()
        self.assertEqual(tab.evaluate(BACKGROUND), dark)

    def test_keys_lead_to_pages_and_rows(self) -> None:
        visitor = self.visitor(filled().brokers.console(), "keys")
        tab = visitor.tab
        with tab.navigation():
            visitor.type("gt")
        second = tab.text("tr[data-row]:nth-child(2) a")
        with tab.navigation():
            visitor.type("jjjk\n")
        self.assertEqual(tab.text("h1"), second)
        with tab.navigation():
            visitor.type("/shipp\n")
        self.assertEqual(tab.text("h1"), "shipping")
        visitor.press("?")
        tab.wait_for(element("dialog", "Keys"))
        visitor.press("Escape")
        tab.wait_for(f"!{element('dialog')}")

    def test_a_refresh_keeps_the_focus_and_reports_a_lost_broker(self) -> None:
        brokers = self.enterContext(cluster(1))
        brokers.run("topic create first")
        visitor = self.visitor(f"{brokers.console()}/topics", "keys")
        tab, search = visitor.tab, element("main input[type=search]")
        tab.evaluate("window.isSamePage = true")
        visitor.fill(search, "half typed")
        brokers.run("topic create second")
        tab.wait_for(element("main a", "second"))
        self.assertTrue(tab.evaluate(f"window.isSamePage && document.activeElement === {search}"))
        self.assertEqual(tab.evaluate(f"{search}.value"), "half typed")

        visitor.focus(element("main a", "first"))
        brokers.run("topic create third")
        tab.wait_for(element("#stale", "Updates are paused"))
        self.assertEqual(tab.evaluate("document.activeElement.textContent"), "first")

        brokers.processes[0].kill()
        tab.wait_for(element("#stale", "The broker does not answer. The figures are as of"))
        self.assertIn("second", tab.text())
        tab.call("Page.navigate", url="about:blank")
        tab.wait_for("location.href === 'about:blank'")
        tab.excuse("ERR_CONNECTION_|ERR_EMPTY_RESPONSE")

    def test_records_are_found_and_written_without_a_script(self) -> None:
        brokers = filled().brokers
        visitor = MouseVisitor(tab := self.tab(scripts=False))
        tab.open(f"{brokers.console()}/topics/orders")
        for scripted in ("Read live", "Auto"):
            self.assertFalse(tab.has(element("button", scripted)), f"`{scripted}` needs the script")
        visitor.fill(field("Key is"), "order-7")
        visitor.follow(element("main button", "Show"))
        self.assertEqual(tab.evaluate("document.querySelectorAll('.record').length"), 1)
        visitor.activate(element("summary", "order-7"))
        visitor.follow(element("main a", "Write a copy"))
        visitor.follow(element("button", "Preview"))
        visitor.follow(element("button", "Write the record"))
        first, copy = (one for one in brokers.rows("consume orders --from-beginning --until-end") if one["key"] == "order-7")
        for part in ("partition", "value", "headers"):
            self.assertEqual(copy[part], first[part])
