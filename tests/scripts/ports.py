"""Chooses ports before servers bind them."""

import contextlib
import itertools
import os
import socket

# Below the range that the system gives to outgoing connections and to listeners on port 0, which could take one in between.
CANDIDATES = range(12_000, 32_000)
# Processes that run at the same time begin far from each other.
offsets = itertools.count(os.getpid() * 331)


def free_port() -> int:
    """A free loopback port that this process has not returned before."""
    for offset in itertools.islice(offsets, len(CANDIDATES)):
        port = CANDIDATES[offset % len(CANDIDATES)]
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)):
            return port
    raise RuntimeError(f"every port in {CANDIDATES} is taken")
