"""Members of different protocols share a group: classic, `group.protocol=consumer` (KIP-848) and `strand consume --group`."""

import collections
import concurrent.futures
import contextlib
import json
import os
import subprocess
import threading
import unittest

from broker import without_settings
from driver import ClientError
from kafka_clients import CHOSEN, REFERENCE
from records import record
from scenario import AGAINST, Scenarios, broker, reference

PARTITIONS = range(6)
ROUND_INTERVAL_S = 0.1
POLL_MS = 100
EXIT_S = 60


class GroupMigration(Scenarios):
    def setUp(self):
        self.topic = self.create_topic(len(PARTITIONS))
        self.group = f"group of {self.topic}"
        # Those that have left, too.
        self.all_members = []
        self.producer = RoundProducer(reference(), self.topic)
        self.addCleanup(self.producer.stop)

    @unittest.skipUnless("kafka-clients" in CHOSEN, "kafka-clients is not among the clients")
    def test_members_move_to_the_new_protocol_and_back_one_by_one(self):
        # In this order each library is a classic member when the group is converted, joins the converted group with either
        # protocol, and is a member when it is converted back. One group thus does for both.
        clients = [self.start(name) for name in ("confluent-kafka", "kafka-clients", "confluent-kafka")]
        members = [self.join(KafkaMember, client, "classic") for client in clients]
        self.wait_until_shared("all are classic", members)
        for protocol in ("consumer", "classic"):
            for number, client in enumerate(clients):
                members[number].stop()
                members[number] = self.join(KafkaMember, client, protocol)
                self.wait_until_shared(f"member {number} has moved to {protocol}", members)
        self.check_nothing_is_missed()

    @unittest.skipIf(AGAINST, "only Strandline speaks gRPC")
    def test_a_classic_consumer_and_strand_consume_share_a_group(self):
        client = self.start(REFERENCE)
        kafka = self.join(KafkaMember, client, "classic")
        self.wait_until_shared("the Kafka consumer is alone", [kafka])
        strand = self.join(StrandMember)
        self.wait_until_shared("strand has joined", [kafka, strand])
        kafka.stop()
        self.wait_until_shared("the Kafka consumer has left", [strand])
        kafka = self.join(KafkaMember, client, "classic")
        self.wait_until_shared("the Kafka consumer has joined again", [kafka, strand])
        strand.stop()
        self.wait_until_shared("strand has left", [kafka])
        self.check_nothing_is_missed()

    def join(self, kind, *arguments):
        member = kind(self.topic, self.group, *arguments)
        self.addCleanup(member.stop)
        self.all_members.append(member)
        return member

    def wait_until_shared(self, step, members):
        """Until each partition has one owner, each member owns some, and a new round was read by the owners alone."""
        first = self.producer.rounds

        def is_shared_in(number):
            shares = [member.partitions_read(number) for member in members]
            owned = sorted(partition for share in shares for partition in share)
            is_as_assigned = all(member.assigned in (None, share) for member, share in zip(members, shares))
            return owned == list(PARTITIONS) and all(shares) and is_as_assigned

        def is_shared():
            for worker in (self.producer, *members):
                worker.check()
            return any(map(is_shared_in, range(first, self.producer.rounds)))

        self.wait_until(lambda: f"partitions are shared out after {step}: {[str(member) for member in members]}", is_shared)

    def check_nothing_is_missed(self):
        self.producer.stop()

        def missed():
            return [
                (number, partition)
                for number in range(self.producer.rounds)
                for partition in set(PARTITIONS).difference(*(member.partitions_read(number) for member in self.all_members))
            ]

        self.wait_until(lambda: f"all is read; missing, as round and partition: {missed()}", lambda: not missed())


class Worker:
    """Runs `run` on a thread until `stop`."""

    def start(self):
        self.stopping = threading.Event()
        thread = concurrent.futures.ThreadPoolExecutor(1)
        self.running = thread.submit(self.run)
        thread.shutdown(wait=False)

    def check(self):
        """Re-raises the thread's error."""
        if self.running.done():
            self.stop()

    def stop(self):
        """Stops the thread. Only the first call re-raises its error."""
        if not self.stopping.is_set():
            self.stopping.set()
            self.running.result()


class RoundProducer(Worker):
    """Sends rounds: a record to each partition, with the round's number as its value. `rounds` are acknowledged."""

    def __init__(self, client, topic):
        self.client, self.topic, self.rounds = client, topic, 0
        client.do("open_producer", acks="all", codec="none", idempotent=True)
        self.start()

    def run(self):
        while not self.stopping.wait(ROUND_INTERVAL_S):
            self.client.do("send", topic=self.topic, records=[record(str(self.rounds), partition=at) for at in PARTITIONS])
            self.rounds += 1


class RoundReader(Worker):
    """A member of the group. `assigned` is the set of partitions that its client reports as its own, if it reports any."""

    def __init__(self, name):
        self.name, self.assigned = name, None
        # The sets are replaced, never changed: the test's thread reads them.
        self.partitions_by_round = collections.defaultdict(frozenset)

    def note(self, partition, value):
        self.partitions_by_round[int(value)] |= {partition}

    def partitions_read(self, number):
        return self.partitions_by_round.get(number, frozenset())

    def __str__(self):
        last = max(self.partitions_by_round.copy(), default=None)
        return f"{self.name} is assigned {self.assigned}, and read {sorted(self.partitions_read(last))} of round {last}"


class KafkaMember(RoundReader):
    """Unlike `member.Member` it fails on any error of a poll. Its driver must know `assignment`, which returns `partitions`."""

    def __init__(self, topic, group, client, protocol):
        super().__init__(f"{client.name} ({protocol})")
        self.client = client
        client.do("open_consumer", topic=topic, group=group, reset="earliest", protocol=protocol)
        self.start()

    def run(self):
        while not self.stopping.is_set():
            answer = self.client.do("poll", max_wait_ms=POLL_MS)
            if answer["errors"]:
                raise AssertionError(f"{self.name}: {answer['errors']}")
            self.assigned = set(self.client.do("assignment")["partitions"])
            for found in answer["records"]:
                self.note(found["partition"], found["value"])
            if answer["records"]:
                # Refused during a rebalance: the next owner reads these records again.
                with contextlib.suppress(ClientError):
                    self.client.do("commit")
        self.client.do("close_consumer")


class StrandMember(RoundReader):
    def __init__(self, topic, group):
        super().__init__("strand consume")
        self.is_terminated = False
        command = [os.environ["STRAND"], "consume", topic, "--group", group, "--from-beginning", "--json"]
        self.process = subprocess.Popen([*command, "--server", broker().grpc], stdout=subprocess.PIPE, env=without_settings())
        self.start()

    def run(self):
        with self.process:
            for found in map(json.loads, self.process.stdout):
                self.note(found["partition"], found["value"])
        if not self.is_terminated:
            raise AssertionError(f"strand consume ended with status {self.process.returncode}")

    def stop(self):
        self.is_terminated = True
        self.process.terminate()
        try:
            self.process.wait(EXIT_S)
        finally:
            self.process.kill()
        super().stop()
