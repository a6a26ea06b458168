"""Proxies the connections between brokers, so that a test can cut them without privileges."""

import contextlib
import socket
import threading

from broker import free_addresses

CHUNK_BYTES = 64 << 10


class PeerLinks:
    """A proxy before each broker's peer port. A cut link holds its bytes back and stays open, as if packets were dropped."""

    def __init__(self, count):
        self.advertised, self.listened = free_addresses(count), free_addresses(count)
        self.cuts = set()
        self.changed = threading.Condition()
        self.servers = [socket.create_server(endpoint(address)) for address in self.advertised]
        for broker in range(count):
            threading.Thread(target=self.accept, args=(broker,), daemon=True).start()

    def cut(self, directions):
        """Holds back the bytes of these (sender, receiver) pairs, and releases all others."""
        with self.changed:
            self.cuts = set(directions)
            self.changed.notify_all()

    def close(self):
        self.cut([])
        for server in self.servers:
            server.shutdown(socket.SHUT_RDWR)
            server.close()

    def accept(self, broker):
        with contextlib.suppress(OSError):
            while True:
                dialer, _ = self.servers[broker].accept()
                threading.Thread(target=self.relay, args=(dialer, broker), daemon=True).start()

    def relay(self, dialer, broker):
        caller = None

        def outward(chunk):
            # A broker's first message names its advertised address.
            nonlocal caller
            if caller is None:
                caller = next((id for id, address in enumerate(self.advertised) if id != broker and address.encode() in chunk), None)
            return caller, broker

        with contextlib.suppress(OSError), dialer, socket.create_connection(endpoint(self.listened[broker])) as listener:
            back = threading.Thread(target=self.copy, args=(listener, dialer, lambda _: (broker, caller)), daemon=True)
            back.start()
            self.copy(dialer, listener, outward)
            back.join()

    def copy(self, source, target, direction_of):
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while chunk := source.recv(CHUNK_BYTES):
                direction = direction_of(chunk)
                with self.changed:
                    while direction in self.cuts:
                        self.changed.wait()
                target.sendall(chunk)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


def endpoint(address):
    host, port = address.rsplit(":", 1)
    return host, int(port)
