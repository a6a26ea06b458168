"""Scenarios against a closed broker. All clients run a scenario at once, because they mostly wait."""

import concurrent.futures
import contextlib
import time
import unittest

import results
from closed_broker import ClosedBroker, Files
from driver import ClientError, NotInClient
from kafka_clients import CHOSEN, start_client
from records import record
from scenario import AGAINST, WAIT_S

POLL_MS = 100


@unittest.skipIf(AGAINST, "only Strandline is managed with `strand security`")
class SecureScenarios(unittest.TestCase):
    """The tests of a class share one broker, and one process of each client in `CLIENTS`."""

    CLIENTS = CHOSEN

    @classmethod
    def start_broker(cls):
        return ClosedBroker(cls.files)

    @classmethod
    def setUpClass(cls):
        names = [name for name in CHOSEN if name in cls.CLIENTS]
        if not names:
            raise unittest.SkipTest("none of its clients is chosen")
        cls.files = cls.enterClassContext(Files())
        cls.broker = cls.enterClassContext(cls.start_broker())
        cls.clients = [cls.enterClassContext(start_client(name, cls.broker.kafka)) for name in names]

    def with_each_client(self, column, check, meanwhile=lambda: None):
        """Runs `check(client)` for all clients, and `meanwhile()` beside them. `column` of the table may be None."""
        with concurrent.futures.ThreadPoolExecutor(len(self.clients)) as threads:
            running = [(client, threads.submit(check, client)) for client in self.clients]
            meanwhile()
        for client, run in running:
            with self.subTest(client.name):
                error = run.exception()
                is_lacking = isinstance(error, NotInClient)
                if column:
                    outcome = "not in this client" if is_lacking else results.FAILED if error else "passed"
                    results.note(client.name, None, column, outcome)
                if error and not is_lacking:
                    error.add_note(f"The end of the log of {client.name}:\n{client.last_words()}")
                    raise error

    def create_topic(self, topic):
        self.broker.run(f"topic create {topic} --partitions 1")
        return topic


@contextlib.contextmanager
def producer(client, idempotent=True):
    client.do("open_producer", acks="all", codec="none", idempotent=idempotent)
    with closing(client, "close_producer"):
        yield


@contextlib.contextmanager
def consumer(client, topic, group, protocol="classic"):
    client.do("open_consumer", topic=topic, group=group, reset="earliest", protocol=protocol)
    with closing(client, "close_consumer"):
        yield


@contextlib.contextmanager
def closing(client, command):
    """A failure to close does not hide an earlier error."""
    try:
        yield
    except Exception:
        with contextlib.suppress(ClientError):
            client.do(command)
        raise
    client.do(command)


def send(client, topic, values):
    client.do("send", topic=topic, records=[record(value) for value in values])


def read(client, count):
    """Polls until it has `count` values. Raises the first error that the consumer reports."""
    values, deadline = [], time.monotonic() + WAIT_S
    while len(values) < count:
        if time.monotonic() > deadline:
            raise AssertionError(f"{client.name} read {len(values)} of {count} records and reported no error")
        answer = client.do("poll", max_wait_ms=POLL_MS)
        for error in answer["errors"]:
            raise ClientError(client.name, "poll", **error)
        values += [found["value"] for found in answer["records"]]
    return values


def commit(client):
    # kcat commits by itself.
    with contextlib.suppress(NotInClient):
        client.do("commit")
