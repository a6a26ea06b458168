"""Timed steps, commands and waits. Each ends by a deadline that only a broken cluster reaches."""

import contextlib
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from typing import TypeVar

WAIT_SECONDS_MAX = 300
POLL_SECONDS = 0.5

Result = TypeVar("Result")


class Failure(Exception):
    """The deployment misbehaved or timed out."""


class NotYet(Failure):
    """A failure that `eventually` retries."""


def say(line: str) -> None:
    print(f"on-kubernetes: {line}", flush=True)


@contextlib.contextmanager
def step(name: str) -> Iterator[None]:
    """Prints the step's name, and its duration if it succeeds."""
    say(f"{name} ...")
    start = time.monotonic()
    yield
    say(f"{name}: {time.monotonic() - start:.0f} s")


def expect(what: str, found: object, wanted: object) -> None:
    if found != wanted:
        raise Failure(f"{what}: {found}, not {wanted}")


def eventually(attempt: Callable[[], Result]) -> Result:
    """Repeats `attempt` until it does not raise `NotYet`."""
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while True:
        try:
            return attempt()
        except NotYet as reason:
            if time.monotonic() > deadline:
                raise Failure(f"after {WAIT_SECONDS_MAX} s: {reason}") from reason
        time.sleep(POLL_SECONDS)


def run(command: Sequence[str], stdin: str = "") -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=WAIT_SECONDS_MAX, check=False)
    except subprocess.TimeoutExpired as expired:
        raise Failure(f"`{' '.join(command)}` took more than {WAIT_SECONDS_MAX} s: {expired.stderr!r}") from expired


def output_of(command: Sequence[str], good_statuses: Sequence[int] = (0,)) -> str:
    """The stdout of a command that is safe to repeat. Failed attempts are printed and repeated."""

    def attempt() -> str:
        ran = run(command)
        if ran.returncode not in good_statuses:
            reason = f"`{' '.join(command)}` exited with {ran.returncode}: {ran.stderr.strip()[-500:]}"
            say(f"retrying: {reason}")
            raise NotYet(reason)
        return ran.stdout

    return eventually(attempt)
