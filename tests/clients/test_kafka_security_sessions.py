"""Clients that know KIP-368 log in again before their sessions end, without a failure or a lost record."""

import itertools
import os
import time

from closed_broker import ClosedBroker
from driver import NotInClient
from secure_scenario import SecureScenarios, commit, consumer, producer, read, send

SESSION_S = int(os.environ.get("STRAND_TEST_SESSION_SECONDS", "10"))
SESSIONS = 2
PAUSE_S = 0.1
BATCH = 5
# librdkafka has it since 2.2.
WITHOUT_KIP_368 = ["aiokafka", "kcat"]


class Sessions(SecureScenarios):
    @classmethod
    def start_broker(cls):
        return ClosedBroker(cls.files, "--session-lifetime-max", f"{SESSION_S}s")

    def test_a_producer_and_a_group_outlast_several_sessions(self):
        self.broker.add_user("app", "read,write topic *", "read group *")
        self.broker.allow("anonymous", "describe cluster")
        self.with_each_client("sessions renewed", self.outlast_sessions)
        # Clients that had reconnected instead would need a handshake for each login.
        logins = self.broker.metric('strandline_logins_total{outcome="ok"}')
        handshakes = self.broker.metric('strandline_tls_handshakes_total{outcome="ok"}')
        renewing = [client for client in self.clients if client.name not in WITHOUT_KIP_368]
        self.assertGreaterEqual(logins - handshakes, SESSIONS * len(renewing) - 2)
        self.assertEqual(self.broker.metric('strandline_logins_total{outcome="failed"}'), 0)

    def outlast_sessions(self, client):
        if client.name in WITHOUT_KIP_368:
            raise NotInClient(client.name, "secure", "NOT_IN_CLIENT", "it does not log in again")
        topic = group = self.create_topic(client.name)
        numbers = map(str, itertools.count())

        def exchange():
            values = list(itertools.islice(numbers, BATCH))
            send(client, topic, values)
            self.assertEqual(read(client, BATCH), values)
            commit(client)

        client.do("secure", **self.broker.security("SCRAM-SHA-256", "app"))
        with producer(client), consumer(client, topic, group):
            # The time counts once all connections are open.
            exchange()
            end = time.monotonic() + SESSIONS * SESSION_S
            while time.monotonic() < end:
                time.sleep(PAUSE_S)
                exchange()
            exchange()
