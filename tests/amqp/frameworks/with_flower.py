"""Flower's broker view, which reads the management API."""

import contextlib
import http.client
import re
import sys
import unittest

from management import ON_ANY_PORT, Api, eventually
from ports import free_port
from servers import running, strandline, wait_until_listening, without_settings

from . import WAIT_SECONDS, url
from .celery_app import application


def first_row(port):
    """A queue's name, its messages, the unacknowledged and the ready ones, and its consumers."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=WAIT_SECONDS)) as connection:
        connection.request("GET", "/broker")
        return re.findall(r"<td[^>]*>(.*?)</td>", connection.getresponse().read().decode())[:5]


class BrokerView(unittest.TestCase):
    def check(self, vhost):
        broker, port = self.enterContext(strandline(*ON_ANY_PORT)), free_port()
        if vhost:
            Api(broker.management_port).do("PUT", f"vhosts/{vhost}", {})
        address = url(broker.amqp_port) + vhost
        flags = ["--address=127.0.0.1", f"--port={port}", f"--broker-api=http://127.0.0.1:{broker.management_port}/api/", "--logging=error"]
        flower = self.enterContext(running([sys.executable, "-m", "celery", "--broker", address, "flower", *flags], without_settings()))
        wait_until_listening(flower, port)
        with application(address, "classic") as app, app.connection() as connection:
            for _ in range(5):
                app.send_task("clock", ignore_result=True)
            eventually("the waiting tasks", lambda: first_row(port) == ["celery", "5", "0", "5", "0"], WAIT_SECONDS)
            channel = connection.channel()
            channel.basic_qos(0, 2, False)
            channel.basic_consume("celery", callback=lambda _: None)
            eventually("what a consumer holds", lambda: first_row(port) == ["celery", "5", "2", "3", "1"], WAIT_SECONDS)

    def test_the_default_vhost(self):
        self.check("")

    def test_another_vhost(self):
        self.check("shop")
