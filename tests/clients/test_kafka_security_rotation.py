"""The broker's certificate is replaced 100 times while all clients connect, produce and consume."""

import itertools
import socket
import ssl
import threading
import time

from cryptography import x509
from cryptography.exceptions import InvalidSignature

from broker import run_strand
from closed_broker import ClosedBroker, security_of
from driver import ANSWER_S
from issuers import Authority
from scenario import WAIT_S
from secure_scenario import SecureScenarios, commit, consumer, producer, read, send

REPLACEMENTS = 100
# Each client completes a round with new connections at least once in this many replacements.
REPLACEMENTS_PER_ROUND = 34
SENDS_PER_ROUND = 5
RELOAD = ["--key-reload-interval", "10ms"]
PAUSE_S = 0.2
RIGHTS = ["read,write topic *", "read group *"]


class Rotation(SecureScenarios):
    def rotate_under_load(self, column, security, replace):
        """`replace(number)` returns once a new connection has seen the new certificate."""
        self.broker.allow("anonymous", "describe cluster")
        self.rounds = dict.fromkeys(self.clients, 0)
        self.is_over = threading.Event()

        def replace_all():
            try:
                for number in range(REPLACEMENTS):
                    if number % REPLACEMENTS_PER_ROUND == 0:
                        self.wait_for_a_round()
                    replace(number)
                self.wait_for_a_round()
            finally:
                self.is_over.set()

        self.with_each_client(column, lambda client: self.load(client, security), replace_all)
        # Clients retry silently, so their success does not show this.
        self.assertEqual(self.broker.metric('strandline_logins_total{outcome="failed"}'), 0)
        self.assertEqual(self.broker.metric("strandline_access_refused_total"), 0)

    def load(self, client, security):
        """The consumer keeps its connections; each round has a new producer."""
        numbers = map(str, itertools.count())
        try:
            topic = group = self.create_topic(client.name)
            client.do("secure", **security)
            with consumer(client, topic, group):
                while not self.is_over.is_set():
                    with producer(client):
                        for value in itertools.islice(numbers, SENDS_PER_ROUND):
                            send(client, topic, [value])
                            self.assertEqual(read(client, 1), [value])
                            self.is_over.wait(PAUSE_S)
                    commit(client)
                    self.rounds[client] += 1
        finally:
            self.rounds[client] = None

    def wait_for_a_round(self):
        """Skips clients that have failed."""
        before, deadline = dict(self.rounds), time.monotonic() + 2 * ANSWER_S
        for client, count in before.items():
            while count is not None and self.rounds[client] == count:
                self.assertLess(time.monotonic(), deadline, f"{client.name} does not finish a round")
                time.sleep(0.01)

    def wait_until_served(self, is_expected):
        """Connects to both client ports until each shows the expected certificate."""
        context, deadline = ssl.create_default_context(cafile=self.broker.ca), time.monotonic() + WAIT_S
        for address in [self.broker.kafka, self.broker.grpc]:
            while not is_expected(served_certificate(context, address)):
                self.assertLess(time.monotonic(), deadline, f"{address} still shows the previous certificate")
                time.sleep(0.005)


class OperatorsCertificate(Rotation):
    @classmethod
    def start_broker(cls):
        cls.authority = Authority("Operator's CA")
        ca = cls.files.write(cls.authority.pem)
        cls.certificate, cls.key = map(cls.files.write, cls.authority.server_certificate())
        flags = ["--tls-certificate", cls.certificate, "--tls-key", cls.key, "--tls-client-ca", ca]
        return ClosedBroker(cls.files, *RELOAD, *flags, ca=ca)

    def test_the_certificate_and_its_key_are_replaced_under_load(self):
        def replace(_):
            certificate, key = self.authority.server_certificate()
            self.files.replace(self.certificate, certificate)
            self.files.replace(self.key, key)
            self.wait_until_served(lambda served: served == x509.load_pem_x509_certificate(certificate.encode()))

        self.broker.add_user("app", *RIGHTS)
        identity = map(self.files.write, self.authority.client_certificate("app"))
        self.rotate_under_load("certificates replaced", security_of(self.broker.ca, *identity), replace)


class ClusterKeyOrder(Rotation):
    @classmethod
    def start_broker(cls):
        cls.keys = [run_strand("security", "key") for _ in range(2)]
        return ClosedBroker(cls.files, *RELOAD, cluster_key="".join(cls.keys))

    def test_the_two_keys_change_places_under_load(self):
        def replace(_):
            self.keys.reverse()
            self.files.replace(self.broker.cluster_key, "".join(self.keys))
            [signer] = x509.load_pem_x509_certificates(self.keys[0].encode())
            self.wait_until_served(lambda served: is_issued_by(served, signer))

        self.broker.add_user("app", *RIGHTS)
        self.rotate_under_load("certificates replaced", self.broker.security("mTLS", "app"), replace)


def served_certificate(context, address):
    host, port = address.split(":")
    with socket.create_connection((host, port), WAIT_S) as plain, context.wrap_socket(plain, server_hostname=host) as secure:
        return x509.load_der_x509_certificate(secure.getpeercert(binary_form=True))


def is_issued_by(certificate, authority):
    try:
        certificate.verify_directly_issued_by(authority)
    except (ValueError, InvalidSignature):
        return False
    return True
