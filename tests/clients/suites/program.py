"""Runs the test programs that `install` builds."""

import os
import pathlib
import subprocess

from skips import skip

TARGET = pathlib.Path(__file__).with_name("target")
RECORDS = os.environ.get("STRAND_TEST_RECORDS", "20000")
RUN_S = 1_800
# The suites take an election for a failure, and their clients can starve brokers on the same machine.
NO_ELECTIONS = ["--election-timeout=8s", "--heartbeat-interval=2s"]


def installed(path: str) -> pathlib.Path:
    """Skips the calling test if the program is missing."""
    if not (TARGET / path).exists():
        skip(path, "it cannot be installed")
    return TARGET / path


def check(name: str, program: pathlib.Path, arguments: list[str], variables: dict[str, str]) -> str:
    """Returns the output of a successful run. It stays in `target/NAME.log`."""
    log = TARGET / f"{name}.log"
    with log.open("w") as file:
        command, environment = [str(program), *arguments], {"PATH": os.environ["PATH"], **variables}
        done = subprocess.run(command, env=environment, cwd=program.parent, stdout=file, stderr=file, timeout=RUN_S, check=False)
    output = log.read_text(errors="replace")
    if done.returncode:
        raise AssertionError(f"{name} ended with {done.returncode}. The end of {log}:\n{output[-3000:]}")
    return output
