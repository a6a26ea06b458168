"""Who gets the console of an open cluster. Every request goes to a broker that the test has started."""

import contextlib
import http.server
import os
import threading
from collections.abc import Iterator

from brokers import cluster
from chromium import FOREIGN_NAME
from plain_http import ask
from shared import BrowserTest, filled
from skips import skip
from tab import element, field
from visitors import MouseVisitor

CREATE, CREATE_FORM = "/create-topic?name=planted", {"partitions": "1", "replicas": "1"}


def outside() -> str:
    """An address of this network namespace that is not loopback. A client that connects to it also comes from it."""
    address = os.environ.get("STRAND_TEST_OUTSIDE")
    return address or skip("the console's tests from another address", "this user may not make a network namespace")


@contextlib.contextmanager
def other_site(page: str) -> Iterator[int]:
    """The loopback port of a server with one page."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(page.encode())

        def log_message(self, format: str, *args: object) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


def form_for(origin: str) -> str:
    fields = "".join(f'<input type="hidden" name="{name}" value="{value}">' for name, value in CREATE_FORM.items())
    return (
        f'<form method="post" action="{origin}{CREATE}">{fields}<button>Win</button></form><a href="{origin}/topics">Topics</a>'
    )


class GateTest(BrowserTest):
    def test_another_machine_gets_health_and_metrics_but_no_page(self) -> None:
        host = outside()
        brokers = self.enterContext(cluster(1, "--http=0.0.0.0:{http}", "--insecure=true"))
        brokers.run("topic create secrets")
        origin, tab = brokers.console(host=host), self.tab()
        tab.open(f"{origin}/topics", status=403)
        self.assertIn("ssh -L", tab.text())
        self.assertNotIn("secrets", tab.text("html"))
        for path in ("/", "/topics/secrets/live", "/topics/secrets/0/0/value"):
            self.assertEqual(ask(origin, path, {"Host": "localhost", "X-Forwarded-For": "127.0.0.1"}).status, 403)
            self.assertEqual(ask(origin, path, {"Host": "localhost"}).status, 403)
        self.assertEqual(ask(origin, CREATE, {"Sec-Fetch-Site": "same-origin"}, CREATE_FORM).status, 403)
        self.assertEqual(brokers.topics(), ["secrets"])
        for path in ("/healthz", "/metrics"):
            self.assertEqual(ask(origin, path).status, 200)
        self.assertEqual(ask(brokers.console(), "/topics").status, 200)

    def test_a_request_through_a_proxy_is_not_local(self) -> None:
        origin = filled().brokers.console()
        for name, value in {"Forwarded": "for=127.0.0.1", "X-Forwarded-For": "127.0.0.1", "X-Real-IP": "127.0.0.1"}.items():
            reply = ask(origin, "/topics", {name: value})
            self.assertEqual(reply.status, 403, name)
            self.assertNotIn(b"orders", reply.body)

    def test_a_foreign_name_for_this_machine_reads_nothing(self) -> None:
        brokers, tab = filled().brokers, self.tab()
        tab.open(f"{brokers.console(host=FOREIGN_NAME)}/topics", status=403)
        self.assertNotIn("orders", tab.text("html"))
        for host in (f"localhost.{FOREIGN_NAME}", f"127.0.0.1.{FOREIGN_NAME}", f"localhost@{FOREIGN_NAME}", ""):
            self.assertEqual(ask(brokers.console(), "/topics", {"Host": host}).status, 403, host)
        tab.open(f"{brokers.console(host='localhost')}/topics")

    def test_another_site_may_link_but_not_post(self) -> None:
        brokers = filled().brokers
        port = self.enterContext(other_site(form_for(brokers.console())))
        # Another port of the same host is the same site, but another origin.
        for host in (FOREIGN_NAME, "127.0.0.1"):
            visitor = self.visitor(f"http://{host}:{port}")
            visitor.follow(element("button"), status=403)
            visitor.tab.open(f"http://{host}:{port}")
            visitor.follow(element("a"))
            self.assertIn("orders", visitor.tab.text())
        for headers in ({}, {"Origin": "null"}, {"Origin": f"http://127.0.0.1:{port}"}):
            self.assertEqual(ask(brokers.console(), CREATE, headers, CREATE_FORM).status, 403, headers)
        self.assertNotIn("planted", brokers.topics())

    def test_everyone_may_act_over_plain_http_but_no_other_site(self) -> None:
        host = outside()
        brokers = self.enterContext(cluster(1, "--http=0.0.0.0:{http}", "--insecure=true", "--console=everyone"))
        # Browsers send no Sec-Fetch-Site to such an origin, so the gate has only `Origin`.
        origin = brokers.console(host=host)
        visitor = MouseVisitor(self.tab())
        visitor.tab.open(f"http://{FOREIGN_NAME}:{self.enterContext(other_site(form_for(origin)))}")
        visitor.follow(element("button"), status=403)
        self.assertEqual(brokers.topics(), [])

        visitor.tab.open(origin)
        visitor.follow(element("main a", "Create a topic"))
        visitor.fill(field("Name"), "welcome")
        visitor.follow(element("button", "Preview"))
        visitor.activate(element("button", "Copy as a command"))
        visitor.tab.wait_for(element("button", "Copied"))
        visitor.follow(element("button", "Create welcome"))
        self.assertEqual(brokers.topics(), ["welcome"])

    def test_off_leaves_only_health_and_metrics(self) -> None:
        brokers = self.enterContext(cluster(1, "--console=off"))
        origin, browser = brokers.console(), {"Accept": "text/html", "Sec-Fetch-Site": "same-origin"}
        for path in ("/", "/topics"):
            self.assertEqual(ask(origin, path, browser).status, 404)
        self.assertIn(ask(origin, CREATE, browser, CREATE_FORM).status, (404, 405))
        self.assertEqual(brokers.topics(), [])
        for path in ("/healthz", "/metrics"):
            self.assertEqual(ask(origin, path).status, 200)
