"""Runs Debian's PostgreSQL for a test, on a free loopback port, with data of its own."""

import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
from typing import Self

from apache.jvm import WAIT_S
from ports import free_port
from skips import skip

SETTINGS = ["listen_addresses=127.0.0.1", "unix_socket_directories=", "wal_level=logical", "fsync=off", "log_min_messages=fatal"]


class Postgres:
    """A server that is ready, with the user and the database `postgres`; use it as a context manager."""

    def __init__(self) -> None:
        installed = sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb"))
        if not installed:
            skip("Debezium", "PostgreSQL cannot be installed")
        self.programs, self.port = installed[-1].parent, free_port()
        self.home = tempfile.TemporaryDirectory(prefix="strandline-postgres-")
        # The server refuses to run as root.
        user = "nobody" if os.geteuid() == 0 else None
        if user:
            shutil.chown(self.home.name, user)
        data = ["-D", self.home.name]
        create = [
            str(self.programs / "initdb"),
            *data,
            "--username=postgres",
            "--auth=trust",
            "--encoding=UTF8",
            "--no-locale",
            "--no-sync",
        ]
        subprocess.run(create, user=user, cwd="/", stdout=subprocess.DEVNULL, timeout=WAIT_S, check=True)
        settings = [f"--{setting}" for setting in [*SETTINGS, f"port={self.port}"]]
        self.process = subprocess.Popen([self.programs / "postgres", *data, *settings], user=user, cwd="/")

    def run(self, statements: str) -> str:
        """Each statement is a transaction. Returns the rows as lines."""
        command = [
            str(self.programs / "psql"),
            *self.address(),
            "--no-psqlrc",
            "--quiet",
            "--tuples-only",
            "--no-align",
            "--set=ON_ERROR_STOP=1",
        ]
        return subprocess.run(command, input=statements, stdout=subprocess.PIPE, text=True, timeout=WAIT_S, check=True).stdout

    def address(self) -> list[str]:
        return ["--host=127.0.0.1", f"--port={self.port}", "--username=postgres"]

    def __enter__(self) -> Self:
        deadline = time.monotonic() + WAIT_S
        while subprocess.run([str(self.programs / "pg_isready"), "--quiet", *self.address()], check=False).returncode:
            if self.process.poll() is not None or time.monotonic() > deadline:
                self.__exit__()
                raise AssertionError("PostgreSQL did not get ready")
            time.sleep(0.1)
        return self

    def __exit__(self, *_: object) -> None:
        # Any other signal waits for the clients, or leaves the server's children running.
        self.process.send_signal(signal.SIGQUIT)
        self.process.wait(WAIT_S)
        self.home.cleanup()
