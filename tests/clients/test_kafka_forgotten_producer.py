"""A partition expires the state of an idle producer."""

import functools
import time
import unittest

from broker import Broker
from kafka_clients import start_client
from records import record
from scenario import AGAINST, Scenarios, scenario

EXPIRY_S = 1
LOOKS_EVERY_S = 0.1


@functools.cache
def broker():
    flags = [f"--producer-expiry={EXPIRY_S}s", f"--retention-check-interval={int(LOOKS_EVERY_S * 1000)}ms"]
    found = Broker(*flags)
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
            offsets += client.do("send", topic=topic, records=records)["offsets"]
            # Producer state expires only when its segment ages.
            time.sleep(4 * EXPIRY_S)
        offsets += client.do("send", topic=topic, records=[record("last")])["offsets"]
        self.assertEqual(offsets, list(range(7)))
