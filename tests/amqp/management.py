"""Calls the management HTTP API of either broker, and `strand`."""

import base64
import contextlib
import http.client
import json
import os
import ssl
import subprocess
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from servers import without_settings

WAIT_SECONDS = 120
COMMAND_SECONDS = 600
ON_ANY_PORT = ("--management", "127.0.0.1:0")


class Answer(NamedTuple):
    status: int
    value: Any
    location: str | None


class Api(NamedTuple):
    port: int
    user: str = "guest"
    password: str = "guest"
    tls: ssl.SSLContext | None = None

    def connect(self) -> http.client.HTTPConnection:
        if self.tls:
            return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=WAIT_SECONDS, context=self.tls)
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=WAIT_SECONDS)

    def ask(self, method: str, path: str, body: Any = None, headers: dict[str, str] | None = None) -> Answer:
        login = base64.b64encode(f"{self.user}:{self.password}".encode()).decode()
        usual = {"Authorization": f"Basic {login}", "Content-Type": "application/json"}
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        with contextlib.closing(self.connect()) as connection:
            connection.request(method, f"/api/{path}", data, usual | (headers or {}))
            response = connection.getresponse()
            return Answer(response.status, json.loads(response.read() or "null"), response.getheader("Location"))

    def do(self, method: str, path: str, body: Any = None) -> Any:
        """The value of a request that must succeed."""
        answer = self.ask(method, path, body)
        assert answer.status < 300, (method, path, answer)
        return answer.value


def eventually(what: str, holds: Callable[[], Any], seconds: float = WAIT_SECONDS) -> None:
    deadline = time.monotonic() + seconds
    while not holds():
        assert time.monotonic() < deadline, f"not within {seconds} s: {what}"
        time.sleep(0.05)


def run_strand(server: str, *arguments: str, stdin: str = "", status: int = 0) -> "subprocess.CompletedProcess[str]":
    """A command that must end with this status."""
    command = [os.environ["STRAND"], "--server", server, *arguments]
    ran = subprocess.run(command, check=False, input=stdin, capture_output=True, text=True, env=without_settings(), timeout=COMMAND_SECONDS)
    if ran.returncode != status:
        error = subprocess.CalledProcessError(ran.returncode, command)
        error.add_note(f"expected status {status}\n{ran.stdout}{ran.stderr}")
        raise error
    return ran


def strand(server: str, *arguments: str, stdin: str = "") -> list[dict[str, Any]]:
    """The results of a command."""
    return [json.loads(line) for line in run_strand(server, "--json", *arguments, stdin=stdin).stdout.splitlines()]
