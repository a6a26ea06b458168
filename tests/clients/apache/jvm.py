"""Starts Java programs with Apache Kafka's jars and the classes of `src`."""

import pathlib
import subprocess
import tempfile
import time
from collections.abc import Callable
from typing import Self

from skips import skip

TARGET = pathlib.Path(__file__).with_name("target")
# Generous: CI shares two cores with the compiler.
WAIT_S = 240
# For a quick start and little CPU time, not for throughput.
OPTIONS = [
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:-UsePerfData",
    "-Xms128m",
    "-Xmx768m",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
]


def require_installed() -> None:
    """Skips the calling tests, with a notice, if Apache Kafka is not installed."""
    if not (TARGET / "classes" / "compiled").exists():
        skip("Apache Kafka's broker, tools, Connect and Streams", "they cannot be installed")


class Jvm:
    """A Java program that runs in the background; use it as a context manager. A failure inside it shows the program's log."""

    def __init__(self, main: str, *arguments: str, jars: str = "kafka") -> None:
        """`jars` names a POM beside this file, such as `connect`."""
        self.main = main
        self.home = tempfile.TemporaryDirectory(prefix="strandline-jvm-")
        self.output = pathlib.Path(self.home.name, "output")
        self.log = pathlib.Path(self.home.name, "log")
        # Native libraries are unpacked into the temporary directory, and a killed JVM leaves them there.
        places = [f"-Djava.io.tmpdir={self.home.name}", "-cp", f"{TARGET}/classes:{TARGET}/{jars}/classes:{TARGET}/{jars}/*"]
        with self.output.open("w") as output, self.log.open("w") as log:
            command = ["java", *OPTIONS, *places, main, *arguments]
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=output, stderr=log)

    def wait_until(self, what: str, condition: Callable[[], object], interval_s: float = 0.25) -> None:
        """Fails at once if the program ends meanwhile."""
        deadline = time.monotonic() + WAIT_S
        while not condition():
            if self.process.poll() is not None:
                raise AssertionError(f"{self.main} ended with {self.process.returncode} before {what}")
            if time.monotonic() > deadline:
                raise AssertionError(f"waited in vain until {what}")
            time.sleep(interval_s)

    def send(self, line: str) -> None:
        """Writes a line to its standard input."""
        assert self.process.stdin
        self.process.stdin.write(f"{line}\n".encode())
        self.process.stdin.flush()

    def finish(self) -> str:
        """Waits for a successful exit and returns the standard output."""
        if self.process.wait(2 * WAIT_S) != 0:
            raise AssertionError(f"{self.main} ended with {self.process.returncode}")
        return self.output.read_text()

    def terminate(self) -> None:
        """Shuts the program down gracefully."""
        self.process.terminate()
        self.process.wait(WAIT_S)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _kind: object, error: BaseException | None, _trace: object) -> None:
        self.process.kill()
        self.process.communicate()
        if error:
            error.add_note(f"The end of the log of {self.main}:\n{self.log.read_text()[-6000:]}")
        self.home.cleanup()
