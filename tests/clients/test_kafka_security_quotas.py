"""A quota slows Java's client and librdkafka down, and both report it."""

import time

from secure_scenario import SecureScenarios, consumer, producer, read, send

BYTES_PER_S = 100_000
# The broker lets this much pass at once.
BURST_BYTES = BYTES_PER_S
# More than the burst, so that it is throttled for certain.
LARGE = ["x" * 10_000] * 30
LEAST_S = (sum(map(len, LARGE)) - BURST_BYTES) / BYTES_PER_S


class Quotas(SecureScenarios):
    """A request over the quota is answered at once, and the next one waits (KIP-219)."""

    CLIENTS = ("kafka-clients", "confluent-kafka")

    def limit(self, client, direction):
        user = topic = self.create_topic(f"{direction}-{client.name}")
        self.broker.add_user(user, f"read,write topic {topic}", f"read group {topic}")
        self.broker.run(f"security quota set --user {user} --{direction} {BYTES_PER_S}")
        client.do("secure", **self.broker.security("SCRAM-SHA-256", user))
        return topic

    def test_a_producer_is_throttled(self):
        def check(client):
            topic = self.limit(client, "produce")
            with producer(client):
                send(client, topic, ["first"])
                self.assertEqual(client.do("producer_throttle")["max_ms"], 0)
                start = time.monotonic()
                send(client, topic, LARGE)
                send(client, topic, ["last"])
                self.assertGreaterEqual(time.monotonic() - start, LEAST_S)
                self.assertGreater(client.do("producer_throttle")["max_ms"], 0)

        self.with_each_client(None, check)

    def test_a_consumer_is_throttled(self):
        def check(client):
            topic = self.limit(client, "fetch")
            with producer(client), consumer(client, topic, group=topic):
                send(client, topic, ["first"])
                self.assertEqual(read(client, 1), ["first"])
                self.assertEqual(client.do("consumer_throttle")["max_ms"], 0)
                start = time.monotonic()
                for values in [LARGE, ["last"]]:
                    send(client, topic, values)
                    self.assertEqual(read(client, len(values)), values)
                self.assertGreaterEqual(time.monotonic() - start, LEAST_S)
                self.assertGreater(client.do("consumer_throttle")["max_ms"], 0)

        self.with_each_client(None, check)
