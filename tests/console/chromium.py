"""Headless Chromium, driven over `--remote-debugging-pipe`: DevTools messages as JSON, each ended by a zero byte."""

import contextlib
import itertools
import json
import os
import select
import subprocess
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, Any

from processes import PATIENCE_SECONDS, running

# A name that the browser resolves to this machine, as after DNS rebinding. It resolves no other name but localhost.
FOREIGN_NAME = "elsewhere.test"
FLAGS = [
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-dev-shm-usage",
    "--disable-smooth-scrolling",
    "--no-proxy-server",
    "--remote-debugging-pipe",
]

Message = dict[str, Any]


class DevToolsError(Exception):
    """The browser refused a command."""


class Chromium:
    """Events are read while a command waits for its result, and go to the listener of their session."""

    def __init__(self, commands: IO[bytes], results: int, log: Path) -> None:
        self.commands, self.results, self.log = commands, results, log
        self.ids = itertools.count(1)
        self.unread = bytearray()
        self.listeners: dict[str, Callable[[str, Message], None]] = {}

    def send(self, method: str, session: str | None = None, /, **parameters: Any) -> int:
        """Sends a command without waiting for its result, and returns its id."""
        number = next(self.ids)
        command = {"id": number, "method": method, "params": parameters} | ({"sessionId": session} if session else {})
        self.commands.write(json.dumps(command).encode() + b"\0")
        self.commands.flush()
        return number

    def call(self, method: str, session: str | None = None, /, **parameters: Any) -> Message:
        number = self.send(method, session, **parameters)
        while (message := self.read(method)).get("id") != number:
            if "method" in message and (listener := self.listeners.get(message.get("sessionId", ""))):
                listener(message["method"], message["params"])
        if "error" in message:
            raise DevToolsError(f"{method}: {message['error']['message']}")
        return dict(message["result"])

    def read(self, awaited: str) -> Message:
        while (end := self.unread.find(0)) < 0:
            is_heard, _, _ = select.select([self.results], [], [], PATIENCE_SECONDS)
            if not is_heard or not (more := os.read(self.results, 1 << 20)):
                raise RuntimeError(f"Chromium does not answer {awaited}; its log ends:\n{self.log.read_text()[-2000:]}")
            self.unread += more
        message = json.loads(self.unread[:end])
        del self.unread[: end + 1]
        return dict(message)


@contextlib.contextmanager
def chromium() -> Iterator[Chromium]:
    """A browser with an empty profile."""
    with tempfile.TemporaryDirectory(prefix="strandline-chromium-", ignore_cleanup_errors=True) as home:
        log = Path(home, "log")
        known = ["localhost", "127.0.0.1", *filter(None, [os.environ.get("STRAND_TEST_OUTSIDE")])]
        names = [f"MAP {FOREIGN_NAME} 127.0.0.1", "MAP * ~NOTFOUND", *(f"EXCLUDE {host}" for host in known)]
        flags = [*FLAGS, f"--user-data-dir={home}/profile", f"--host-resolver-rules={','.join(names)}"]
        if os.geteuid() == 0:
            flags.append("--no-sandbox")
        # Chromium reads from descriptor 3 and writes to 4.
        command = ["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >&2', "-", os.environ["CHROMIUM"], *flags]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "env": os.environ | {"TMPDIR": home}}
        with log.open("wb") as errors, running(command, stderr=errors, **pipes) as process:
            assert process.stdin and process.stdout
            yield Chromium(process.stdin, process.stdout.fileno(), log)
