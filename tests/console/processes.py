"""Child processes that end with the tests, and waiting for conditions."""

import contextlib
import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

# The limit of every wait. It only ends a test that has failed, so it allows for a busy machine.
PATIENCE_SECONDS = 60.0

T = TypeVar("T")


def wait_until(what: str, condition: Callable[[], T | None], seconds: float = PATIENCE_SECONDS) -> T:
    """The first true value of `condition`."""
    deadline, pause = time.monotonic() + seconds, 0.02
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"waited {seconds:.0f} s until {what}")
        time.sleep(pause)
        pause = min(pause * 1.3, 0.5)
    return value


def without_settings() -> dict[str, str]:
    """The environment without the variables that `strand` reads."""
    return {name: value for name, value in os.environ.items() if not name.startswith("STRAND")}


@contextlib.contextmanager
def running(command: list[str], **options: Any) -> Iterator["subprocess.Popen[bytes]"]:
    """A process that is killed at the end, with its children."""
    defaults: dict[str, Any] = {"stdin": subprocess.DEVNULL, "env": without_settings()}
    with subprocess.Popen(command, process_group=0, **defaults | options) as process:
        try:
            yield process
        finally:
            if process.returncode is None:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)


# Children are in process groups of their own, so a terminated run must unwind to end them.
signal.signal(signal.SIGTERM, signal.default_int_handler)
