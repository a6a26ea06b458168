"""Transactions whose requests time out, with answers lost at any moment: every committed one is whole.

The seed fixes the transactions and the dice of the proxy, but not the order in which a client's connections get their answers.
"""

import collections
import contextlib
import os
import random
import time
import unittest

from confluent_kafka import Consumer, TopicPartition

from broker import Broker, free_addresses, strand
from driver import ClientError
from kafka_clients import CHOSEN, start_client
from peer_links import CHUNK_BYTES
from records import record
from scenario import AGAINST
from test_kafka_cut_off import QUIET, WAIT_S, wait_until
from test_kafka_lost_answers import Proxy

SEED = int(os.environ.get("STRAND_TEST_SEED") or 1)
TOPIC, PARTITIONS = "paid", range(2)
TIMEOUT_MS = 500
# The share of answers with which a connection falls silent, and the share of those with which all connections do for a while.
LOSS_SHARE, OUTAGE_SHARE = 0.04, 0.3
# Longer than a record's timeout, so that clients give up batches that are written.
OUTAGE_S = 3 * TIMEOUT_MS / 1000
ABORT_SHARE = 0.2
# A run ends once it has had both.
COMMITS, OUTAGES = 100, 8
RUN_MAX_S = 300


@unittest.skipIf(AGAINST, "only a broker of one's own can advertise a proxy")
class Timeouts(unittest.TestCase):
    def test_committed_transactions_are_whole_with_confluent_kafka(self):
        self.check("confluent-kafka")

    def test_committed_transactions_are_whole_with_kafka_clients(self):
        self.check("kafka-clients")

    def test_committed_transactions_are_whole_with_franz_go(self):
        self.check("franz-go")

    def check(self, name):
        if name not in CHOSEN:
            self.skipTest(f"{name} is not among the clients")
        (advertised,) = free_addresses(1)
        broker = self.enterContext(Broker("--advertise-kafka", advertised))
        proxy = LossyProxy(advertised, broker.kafka)
        self.addCleanup(proxy.close)
        strand(broker.grpc, "topic", "create", TOPIC, "--partitions", str(len(PARTITIONS)))
        payer = Payer(self.enterContext(start_client(name, advertised)))

        deadline = time.monotonic() + RUN_MAX_S
        while payer.outcomes.count("committed") < COMMITS or proxy.outages < OUTAGES:
            self.assertLess(time.monotonic(), deadline, f"STRAND_TEST_SEED={SEED}: only {collections.Counter(payer.outcomes)}")
            payer.transact()
        proxy.is_lossy = False
        wait_until("a last transaction is committed", lambda: payer.transact() == "committed")

        stored = read_through(advertised, payer.written[-1])
        counts = dict(collections.Counter(payer.outcomes))
        print(
            f"STRAND_TEST_SEED={SEED} {name}: {counts}, {proxy.losses} silenced connections, {proxy.outages} outages", flush=True
        )
        for number, (outcome, written) in enumerate(zip(payer.outcomes, payer.written, strict=True)):
            found = stored.pop(number, [])
            is_kept = outcome == "committed" or (outcome == "unknown" and found)
            # Sorting is stable, so it keeps the order within each partition.
            self.assertEqual(by_partition(found), by_partition(written) if is_kept else [], f"transaction {number} is {outcome}")
        self.assertEqual(stored, {})


class Payer:
    """Runs transactions as an application does: it aborts after an error, and starts a new producer if that fails too."""

    def __init__(self, client):
        self.client, self.dice, self.is_open = client, random.Random(SEED), False
        # For each transaction: how it ended, and its pairs of partition and value.
        self.outcomes, self.written = [], []

    def transact(self):
        number, wants_commit = len(self.written), self.dice.random() >= ABORT_SHARE
        sends = [[(partition, f"{number}:{send}") for partition in PARTITIONS] for send in range(self.dice.randint(1, 3))]
        outcome = "failed"
        try:
            if not self.is_open:
                self.client.do(
                    "open_producer", acks="all", codec="none", idempotent=True, transactional_id="payer", timeout_ms=TIMEOUT_MS
                )
                self.is_open = True
            self.client.do("begin_transaction")
            for pairs in sends:
                self.client.do("send", topic=TOPIC, records=[record(value, partition=partition) for partition, value in pairs])
            outcome = "unknown" if wants_commit else "failed"
            self.client.do("end_transaction", commit=wants_commit)
            outcome = "committed" if wants_commit else "aborted"
        except ClientError:
            self.recover()
        self.outcomes.append(outcome)
        self.written.append([pair for pairs in sends for pair in pairs])
        return outcome

    def recover(self):
        if not self.is_open:
            return
        try:
            self.client.do("end_transaction", commit=False)
        except ClientError:
            self.is_open = False
            with contextlib.suppress(ClientError):
                self.client.do("close_producer")


def read_through(address, last):
    """The committed pairs of partition and value by transaction, up to and with the pairs in `last`."""
    stored, missing = collections.defaultdict(list), set(last)
    with contextlib.closing(Consumer({**QUIET, "bootstrap.servers": address, "group.id": "readers"})) as consumer:
        consumer.assign([TopicPartition(TOPIC, partition, 0) for partition in PARTITIONS])
        while missing:
            message = consumer.poll(WAIT_S)
            if message is None:
                raise AssertionError(f"the last transaction lacks {missing}")
            if message.error():
                raise AssertionError(message.error())
            pair = (message.partition(), message.value().decode())
            stored[int(pair[1].split(":")[0])].append(pair)
            missing.discard(pair)
    return stored


def by_partition(pairs):
    return sorted(pairs, key=lambda pair: pair[0])


class LossyProxy(Proxy):
    """Passes every request. A connection that has lost an answer gets no further one."""

    def __init__(self, listened, target):
        self.dice, self.is_lossy, self.outage_end = random.Random(SEED), True, 0.0
        self.losses = self.outages = 0
        super().__init__(listened, target)

    def answer(self, broker, client, _is_muted):
        with contextlib.suppress(OSError):
            while (chunk := broker.recv(CHUNK_BYTES)) and not self.loses():
                client.sendall(chunk)

    def loses(self):
        if not self.is_lossy:
            return False
        if time.monotonic() >= self.outage_end:
            if self.dice.random() >= LOSS_SHARE:
                return False
            if self.dice.random() < OUTAGE_SHARE:
                self.outage_end = time.monotonic() + OUTAGE_S
                self.outages += 1
        self.losses += 1
        return True
