"""Reports the checks that do not run on this machine, as `suite.sh` does for scripts."""

import os
import sys
import unittest
from typing import NoReturn


def list_skip(what: str, why: str) -> None:
    """Prints a line, and appends it to the file that STRAND_TEST_SKIPPED names."""
    line = " ".join(f"{what}: {why}".split())
    print(f"SKIPPED {line}", file=sys.stderr, flush=True)
    with open(os.environ.get("STRAND_TEST_SKIPPED") or os.devnull, "a") as file:
        file.write(f"{line}\n")


def skip(what: str, why: str) -> NoReturn:
    """Skips the calling test for lack of root, namespaces or a tool. With STRAND_TEST_NO_SKIPS=1 the test fails instead."""
    if os.environ.get("STRAND_TEST_NO_SKIPS") == "1":
        raise AssertionError(f"STRAND_TEST_NO_SKIPS=1, but {what} would be skipped: {why}")
    list_skip(what, why)
    raise unittest.SkipTest(why)
