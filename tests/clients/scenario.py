"""Scenarios that are written once and run with each Kafka client, against one broker."""

import atexit
import functools
import itertools
import os
import time
import unittest

import results
from broker import Broker
from driver import NotInClient
from kafka_clients import CHOSEN, REFERENCE, start_client

# The address of an external Kafka to run the scenarios against, if any.
AGAINST = os.environ.get("STRAND_TEST_KAFKA")
WAIT_S = 60
# If a client lacks more features than this, list those that it has.
LACKING_MAX = 3

numbers = itertools.count()


def scenario(column):
    """Makes a method `test(self, client)` one test for each client. `column` is where the table has the results."""

    def mark(test):
        test.column = column
        return test

    return mark


class Scenarios(unittest.TestCase):
    def __init_subclass__(cls):
        for name, test in list(vars(cls).items()):
            if hasattr(test, "column"):
                delattr(cls, name)
                for client in CHOSEN:
                    setattr(cls, f"{name}_with_{client.replace('-', '_')}", with_client(test, client))

    def start(self, name):
        """Starts another process of a client."""
        client = start_client(name, kafka_address())
        self.addCleanup(client.close)
        return client

    def name_topic(self):
        """A unique topic name."""
        return f"{self._testMethodName}-{os.getpid()}-{next(numbers)}"

    def create_topic(self, partitions=1, configs=None):
        topic = self.name_topic()
        reference().do("create_topic", topic=topic, partitions=partitions, configs=configs or {})
        return topic

    def read(self, client, count):
        """Polls until it has `count` records."""
        found = []

        def poll():
            answer = client.do("poll", max_wait_ms=500)
            self.assertEqual(answer["errors"], [])
            found.extend(answer["records"])
            return len(found) >= count

        def what():
            places = [(record["partition"], record["offset"]) for record in found]
            return f"{count} records are read; there were {places}"

        self.wait_until(what, poll)
        return found

    def wait_until(self, what, condition):
        deadline = time.monotonic() + WAIT_S
        while not condition():
            if time.monotonic() > deadline:
                self.fail(f"waited in vain until {what() if callable(what) else what}")
            time.sleep(0.01)


def with_client(test, name):
    @functools.wraps(test)
    def run(self):
        client = self.start(name)
        self.has = {}  # Optional client features, as the scenario detects them.
        version = client.do("about")["version"]
        outcome = results.FAILED
        try:
            test(self, client)
            outcome = "passed" + but_for(self.has)
        except NotInClient as lack:
            outcome = "not in this client"
            self.skipTest(lack)
        finally:
            results.note(name, version, test.column, outcome)

    return run


def but_for(has):
    """Lists the features that a client lacks, or those that it has if it lacks many."""
    lacking = [thing for thing, is_there in has.items() if not is_there]
    if len(lacking) > LACKING_MAX:
        return ", only " + ", ".join(thing for thing in has if has[thing])
    return "".join(f", no {thing}" for thing in lacking)


@functools.cache
def broker():
    """The broker that all tests of the run share."""
    found = Broker()
    atexit.register(found.close)
    return found


def kafka_address():
    return AGAINST or broker().kafka


@functools.cache
def reference():
    """A client that prepares what a scenario needs."""
    client = start_client(REFERENCE, kafka_address())
    atexit.register(client.close)
    return client
