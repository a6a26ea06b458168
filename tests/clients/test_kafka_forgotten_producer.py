"""A partition expires the state of an idle producer."""

import functools
import pathlib
import tempfile
import unittest

from broker import LOG_LEVEL, Broker
from kafka_clients import start_client
from records import record
from scenario import AGAINST, Scenarios, scenario

EXPIRY_S = 1
LOOKS_EVERY_S = 0.1


@functools.cache
def log():
    """Only the broker's log shows that a producer has expired."""
    return pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()), "log")


def expiries(topic):
    return sum("idle producers are forgotten" in line and topic in line for line in log().read_text().splitlines())


@functools.cache
def broker():
    flags = [f"--producer-expiry={EXPIRY_S}s", f"--retention-check-interval={int(LOOKS_EVERY_S * 1000)}ms"]
    with log().open("w") as file:
        found = Broker(*flags, log_level=f"{LOG_LEVEL},broker::retention=debug", log=file)
    unittest.addModuleCleanup(found.close)
    return found


@unittest.skipIf(AGAINST, "a broker of one's own forgets sooner")
class ForgottenProducer(Scenarios):
    def start(self, name):
        client = start_client(name, broker().kafka)
        self.addCleanup(client.close)
        return client

    @scenario("producer forgotten")
    def test_an_idempotent_producer_goes_on_once_it_is_forgotten(self, client):
        topic = self.name_topic()
        self.start("confluent-kafka").do("create_topic", topic=topic, partitions=1, configs={"segment.ms": str(1000 * EXPIRY_S)})
        client.do("open_producer", acks="all", codec="none", idempotent=True)
        offsets = []
        for _ in range(2):
            records = [record(str(number)) for number in range(3)]
            before = expiries(topic)
            offsets += client.do("send", topic=topic, records=records)["offsets"]
            self.wait_until("the producer has expired", lambda before=before: expiries(topic) > before)
        offsets += client.do("send", topic=topic, records=[record("last")])["offsets"]
        self.assertEqual(offsets, list(range(7)))
