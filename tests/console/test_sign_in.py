"""The console of a closed cluster of three."""

import urllib.parse

from brokers import Cluster, cluster
from chromium import FOREIGN_NAME
from crawler import Crawler, kind_of
from plain_http import Reply, ask, query
from processes import wait_until
from shared import BrowserTest
from tab import element, field
from visitors import MouseVisitor

COOKIE, PASSWORD = "__Host-strand-session", "correct horse: battery"


class SignInTest(BrowserTest):
    brokers: Cluster
    ca: str
    cookie: str

    @classmethod
    def setUpClass(cls) -> None:
        cls.brokers = brokers = cls.enterClassContext(cluster(3, is_closed=True))
        cls.ca = brokers.run("security ca")
        for topic in ("news", "salaries"):
            brokers.run(f"topic create {topic} --partitions 1")
            brokers.run(f"produce {topic}", stdin=f"a record of {topic}")
        brokers.run("group reset-offsets readers --topic news --topic salaries --to-earliest")
        brokers.run("group reset-offsets payroll --topic news --topic salaries --to-earliest")
        brokers.run("queue create payslips")
        brokers.add_user("admin", PASSWORD, "--admin")
        for user in ("reader", "leaver"):
            brokers.add_user(user, PASSWORD)
            brokers.run(f"security allow {user} read topic news")
        brokers.run("security allow reader describe group readers")
        brokers.add_user("team:ada", PASSWORD)
        form = {"name": "team:ada", "password": PASSWORD}
        signed_in = ask(brokers.console(0, scheme="https"), "/sign-in", {"Sec-Fetch-Site": "same-origin"}, form, cls.ca)
        cls.cookie = signed_in.headers["Set-Cookie"].partition("=")[0]

    def origin(self, broker: int = 0) -> str:
        return self.brokers.console(broker, scheme="https")

    def at_the_form(self, path: str) -> MouseVisitor:
        tab = self.tab()
        # The browser does not know the cluster's CA. `ask` verifies the certificate.
        tab.call("Security.setIgnoreCertificateErrors", ignore=True)
        tab.open(self.brokers.console() + path)
        self.assertTrue(tab.address().startswith(f"{self.origin()}/sign-in"), tab.address())
        return MouseVisitor(tab)

    def sign_in(self, visitor: MouseVisitor, user: str, password: str = PASSWORD, status: int = 200) -> None:
        visitor.fill(field("User"), user)
        visitor.fill(field("Password"), password)
        visitor.follow(element("button", "Sign in"), status)

    def cookies(self, visitor: MouseVisitor) -> list[dict[str, object]]:
        return [one for one in visitor.tab.call("Network.getCookies")["cookies"] if one["name"] == self.cookie]

    def ask_as(self, secret: object, path: str, form: dict[str, str] | None = None, broker: int = 0) -> Reply:
        headers = {"Cookie": f"{self.cookie}={secret}", "Sec-Fetch-Site": "same-origin"}
        return ask(self.origin(broker), path, headers, form, self.ca)

    def assert_ends(self, secret: object) -> None:
        for broker in range(3):
            wait_until("the session has ended", lambda: self.ask_as(secret, "/topics", broker=broker).status == 303)  # noqa: B023

    def test_the_cookie_has_the_clusters_id(self) -> None:
        self.assertRegex(self.cookie, rf"^{COOKIE}-[0-9a-f]{{32}}$")

    def test_nothing_is_shown_without_a_session(self) -> None:
        plain = ask(self.brokers.console(), "/topics?find=n")
        self.assertEqual((plain.status, plain.headers["Location"]), (303, f"{self.origin()}/topics?find=n"))
        for path in ("/", "/topics/news", "/topics/news/live", "/topics/news/0/0/value", "/users"):
            for reply in (ask(self.origin(), path, ca=self.ca), self.ask_as("made-up", path)):
                self.assertEqual((reply.status, reply.body), (303, b""))
                self.assertEqual(urllib.parse.urlsplit(reply.headers["Location"]).path, "/sign-in")

    def test_a_session_works_on_every_broker_until_the_sign_out(self) -> None:
        visitor = self.at_the_form("/topics/salaries")
        tab = visitor.tab
        self.sign_in(visitor, "admin", "wrong", status=401)
        self.assertIn("not signed in", tab.text("[role=alert]"))
        self.assertEqual(self.cookies(visitor), [])
        self.sign_in(visitor, "admin")
        self.assertIn("a record of salaries", tab.text())

        [cookie] = self.cookies(visitor)
        self.assertEqual([cookie[flag] for flag in ("secure", "httpOnly", "sameSite", "path")], [True, True, "Strict", "/"])
        self.assertNotIn(COOKIE, tab.evaluate("document.cookie"))
        tab.open(f"{self.origin(2)}/users")
        self.assertIn("reader", tab.text())

        visitor.follow(element("button", "Sign out"))
        self.assertIn("You are signed out", tab.text())
        self.assertEqual(self.cookies(visitor), [])
        self.assert_ends(cookie["value"])

    def test_a_pasted_token_is_exchanged_for_a_session(self) -> None:
        [token] = self.brokers.rows("security token create reader")

        def sign_in() -> str:
            cookie = self.ask_as("", "/sign-in", {"token": token["token"]}).headers["Set-Cookie"]
            self.assertNotIn(token["token"], cookie)
            secret = cookie.split(";")[0].partition("=")[2]
            self.assertEqual(self.ask_as(secret, "/topics/news", broker=1).status, 200)
            return secret

        secret = sign_in()
        self.ask_as(secret, "/sign-out", {})
        self.assert_ends(secret)
        secret = sign_in()
        self.assertEqual(self.ask_as("", "/sign-in", {"token": secret}).status, 403)
        self.brokers.run("security token revoke", token["id"])
        self.assert_ends(secret)

    def test_the_sign_in_leads_to_no_other_site(self) -> None:
        for target in (f"//{FOREIGN_NAME}", f"https://{FOREIGN_NAME}/", f"/\\{FOREIGN_NAME}", f"/\t/{FOREIGN_NAME}"):
            reply = self.ask_as("", query("/sign-in", next=target), {"name": "reader", "password": PASSWORD})
            self.assertEqual(reply.status, 303)
            self.assertRegex(reply.headers["Location"], r"^/(?![/\\\s])")

    def test_the_sign_in_runs_no_filter_of_another_site(self) -> None:
        target = query("/topics/news", jq=".secret", partition="0")
        reply = self.ask_as("", query("/sign-in", next=target), {"name": "reader", "password": PASSWORD})
        self.assertEqual(reply.headers["Location"], "/topics/news?partition=0")

    def test_a_new_password_ends_the_session_and_its_live_reading(self) -> None:
        visitor = self.at_the_form("/topics/news")
        self.sign_in(visitor, "leaver")
        [cookie] = self.cookies(visitor)
        visitor.activate(element("button", "Read live"))
        visitor.tab.wait_for(element("[role=status]", "Live:"))
        self.brokers.run("security user password leaver")
        self.assert_ends(cookie["value"])
        self.brokers.run("produce news", stdin="too late")
        visitor.tab.wait_for(element("[role=status]", "Live reading stopped"))
        self.assertNotIn("too late", visitor.tab.text())
        visitor.tab.reload()
        self.assertIn("Your session has ended", visitor.tab.text())

    def test_the_tag_monitoring_is_offered_the_brokers_but_not_the_users(self) -> None:
        self.brokers.add_user("watcher", PASSWORD)
        self.brokers.run("security user tags watcher monitoring")
        visitor = self.at_the_form("/topics")
        self.sign_in(visitor, "watcher")
        page = self.ask_as(self.cookies(visitor)[0]["value"], "/topics").body
        self.assertEqual((b'href="/brokers"' in page, b'href="/users"' in page), (True, False))

    def test_a_reader_sees_and_is_offered_only_what_it_may(self) -> None:
        visitor = self.at_the_form("/topics/news")
        self.sign_in(visitor, "reader")
        self.assertIn("a record of news", visitor.tab.text())
        secret = self.cookies(visitor)[0]["value"]
        crawler = Crawler(lambda address: self.ask_as(secret, address))
        crawler.crawl()
        self.assertFalse(crawler.faults, "\n".join(["", *crawler.faults]))
        self.assertIn("/group?name=readers", crawler.pages)
        for address, page in crawler.pages.items():
            with self.subTest(address):
                self.assertNotRegex(page.text(), "salaries|payroll|payslips")
                self.assertNotRegex(kind_of(address), r"write|create|\bchange|delete|reset|rebalance|decommission|user")

        # The list of brokers links here for the partitions that need one.
        visitor.tab.open(f"{self.brokers.console(scheme='https')}/drain?broker=0")
        self.assertTrue(visitor.tab.evaluate(f"{element('button', 'Drain broker 0')}.disabled"))
        self.assertEqual(self.ask_as(secret, "/topics/salaries").status, 403)
        self.assertEqual(self.ask_as(secret, "/topics/salaries/0/0/value").status, 403)
        self.assertNotIn(b"event: rows", self.ask_as(secret, "/topics/salaries/live?after=0").body)
        deletion = {"typed": "news", "pinned": self.brokers.rows("topic describe news")[0]["id"]}
        self.assertEqual(self.ask_as(secret, "/delete-topic?topic=news", deletion).status, 403)
        self.assertIn("news", self.brokers.topics())
