"""The pages' blocks of commands, and terminals to type them into."""

import contextlib
import os
import re
import signal
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
STRAND = Path(os.environ["STRAND"]).resolve()
WAIT_SECONDS_MAX = 60


def pages() -> list[str]:
    found = (path.relative_to(ROOT) for top in ROOT.iterdir() if top.name != "target" for path in [top, *top.rglob("*.md")])
    installed = {".venv", "node_modules", "target"}
    return sorted(str(path) for path in found if path.suffix == ".md" and not installed & set(path.parts))


def blocks(page: str, language: str = "sh") -> list[str]:
    return re.findall(rf"^ *```{language}\n(.*?)^ *```$", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL)


def commands(page: str, block: int = 0) -> list[str]:
    """The commands of one block, each with its continued lines."""
    return [command for command in re.split(r"(?<![\\|])\n", blocks(page)[block]) if command.strip()]


def wait_until(what: Callable[[], str], condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain for {what()}"
        time.sleep(0.05)


class Job:
    """A command on a terminal of its own, which answers yes to its questions."""

    def __init__(self, command: str, home: Path, environment: dict[str, str]) -> None:
        self.command = command
        self.keyboard, terminal = os.openpty()
        self.output = Path(tempfile.mkstemp(dir=home / "screens")[1])
        with self.output.open("w") as screen:
            self.process = subprocess.Popen(
                ["bash", "-o", "pipefail", "-c", command],
                cwd=home, env=environment, stdin=terminal, stdout=screen, stderr=screen, start_new_session=True,
            )  # fmt: skip
        os.close(terminal)
        os.write(self.keyboard, b"y\n")

    def screen(self) -> str:
        return self.output.read_text()

    def shows(self, pattern: str) -> list[str]:
        """Waits for a pattern, and returns its matches."""
        wait_until(lambda: f"{pattern!r} from `{self.command}` in:\n{self.screen()}", lambda: re.search(pattern, self.screen()))
        return re.findall(pattern, self.screen())

    def ends(self, status: int = 0) -> str:
        wait_until(lambda: f"the end of `{self.command}`:\n{self.screen()}", lambda: self.process.poll() is not None)
        assert self.process.returncode == status, f"`{self.command}` exited with {self.process.returncode}:\n{self.screen()}"
        return self.screen()

    def interrupt(self) -> None:
        """Ctrl-C."""
        os.killpg(self.process.pid, signal.SIGINT)

    def close(self) -> None:
        if self.process.poll() is None:
            self.interrupt()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(WAIT_SECONDS_MAX)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()
        os.close(self.keyboard)


class Reader(unittest.TestCase):
    """A new user: an empty home directory, and `strand` on the PATH."""

    def setUp(self) -> None:
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for directory in ("screens", "bin"):
            (self.home / directory).mkdir()
        (self.home / "bin/strand").symlink_to(STRAND)
        self.environment = {"HOME": str(self.home), "PATH": f"{self.home}/bin:{os.environ['PATH']}"}
        # Unoptimised brokers on a busy machine need more time than the defaults give.
        self.environment |= {"STRAND_WORKER_RECORD_TIME": "2s", "STRAND_HEARTBEAT_INTERVAL": "250ms"}
        self.environment |= {"STRAND_ELECTION_TIMEOUT": "1500ms"}

    def start(self, command: str) -> Job:
        return self.enterContext(contextlib.closing(Job(command, self.home, self.environment)))

    def type(self, *lines: str) -> str:
        """Runs commands that must succeed, and returns what they have printed."""
        return "".join(self.start(line).ends() for line in lines)

    def start_broker(self, command: str = "strand broker") -> Job:
        broker = self.start(command)
        broker.shows(" ready: ")
        return broker
