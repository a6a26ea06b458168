"""The console shares its port with the health checks."""

import http.client
import time

from brokers import cluster
from plain_http import ask, connection
from processes import PATIENCE_SECONDS
from shared import BrowserTest
from tab import element

LIVE_READERS_MAX, IDLE_TABS = 16, 100


def read_until(stream: http.client.HTTPResponse, wanted: bytes) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while wanted not in (line := stream.readline()):
        assert line and time.monotonic() < deadline, f"the stream did not send {wanted!r}"


class LoadTest(BrowserTest):
    def test_health_answers_beside_live_readers_and_idle_tabs(self) -> None:
        brokers = self.enterContext(cluster(1))
        brokers.run("produce ticks", stdin="before")
        origin, streams = brokers.console(), []
        for _ in range(LIVE_READERS_MAX):
            reader = self.enterContext(connection(origin))
            reader.request("GET", "/topics/ticks/live")
            streams.append(stream := self.enterContext(reader.getresponse()))
            # The first `rows` has none: it says where reading begins.
            read_until(stream, b"event: rows")
        for _ in range(IDLE_TABS):
            idle = self.enterContext(connection(origin))
            idle.request("GET", "/topics")
            self.assertIn(b"ticks", idle.getresponse().read())
        for path in ("/healthz", "/readyz", "/metrics"):
            self.assertEqual(ask(origin, path).status, 200)

        visitor = self.visitor(f"{origin}/topics/ticks")
        visitor.activate(element("button", "Read live"))
        visitor.tab.wait_for(element("[role=status]", "Please wait"))
        brokers.run("produce ticks", stdin="still there")
        for stream in streams:
            read_until(stream, b"still there")

        streams[-1].close()
        reader.close()
        visitor.tab.wait_for(element("summary", "still there"))
