"""The two endpoints of RabbitMQ's HTTP API with which amqp091-go's tests drop connections, on top of `strand queue`."""

import contextlib
import http.server
import json
import os
import subprocess
import threading
from collections.abc import Iterator
from typing import Any

from servers import without_settings


def strand(server: str, *arguments: str) -> list[dict[str, Any]]:
    """The results of a command."""
    command = [os.environ["STRAND"], "--server", server, "--json", *arguments]
    output = subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, env=without_settings()).stdout
    return [json.loads(line) for line in output.splitlines()]


@contextlib.contextmanager
def serving(server: str) -> Iterator[None]:
    """Serves port 15672. A connection's name is its id."""

    class Connections(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.answer([each | {"name": str(each["id"])} for each in strand(server, "queue", "connections", "list")])

        def do_DELETE(self) -> None:
            self.answer(strand(server, "queue", "connections", "close", self.path.rpartition("/")[2]))

        def answer(self, value: object) -> None:
            self.send_response_only(200)
            self.end_headers()
            self.wfile.write(json.dumps(value).encode())

    with http.server.ThreadingHTTPServer(("127.0.0.1", 15672), Connections) as endpoints:
        threading.Thread(target=endpoints.serve_forever).start()
        try:
            yield
        finally:
            endpoints.shutdown()
