"""Java's KafkaShareConsumer and Kafka's tools for share groups, against three brokers."""

import collections
import re
import unittest
from typing import NamedTuple

from apache.jvm import Jvm, require_installed
from apache.tools import Tools
from broker import Cluster

LOCK_MS = 15_000
# A worker reports a delivery some time after its lock began.
LOCK_LEFT_MS = LOCK_MS - 5_000


class Delivery(NamedTuple):
    worker: int
    offset: int
    count: int
    time_ms: int


def deliveries(workers):
    """What `apache/src/ShareWorkers.java` has received so far."""
    *lines, _unfinished = workers.output.read_text().split("\n")
    return [Delivery(*map(int, line.split())) for line in lines]


def counts(received):
    """The delivery counts of each offset."""
    by_offset = collections.defaultdict(list)
    for delivery in received:
        by_offset[delivery.offset].append(delivery.count)
    return dict(by_offset)


class ShareGroups(unittest.TestCase):
    """Each test has a topic of one partition, and a group of the same name."""

    @classmethod
    def setUpClass(cls):
        require_installed()
        jvm = cls.enterClassContext(Jvm("Tools"))
        cls.cluster = Cluster()
        cls.addClassCleanup(cls.cluster.close)
        cls.tools = Tools(jvm, cls.cluster.kafka)

    def create(self, name, *configs):
        self.tools.succeed(f"kafka-topics --create --topic {name} --partitions 1")
        self.tools.eventually(f"kafka-get-offsets --topic {name}", f"^{name}:0:0$")
        configs = ",".join(["share.auto.offset.reset=earliest", f"share.record.lock.duration.ms={LOCK_MS}", *configs])
        self.tools.succeed(f"kafka-configs --entity-type groups --entity-name {name} --alter --add-config {configs}", "Completed")

    def produce(self, name, values):
        self.tools.succeed(f"kafka-console-producer --topic {name}", stdin="".join(f"{value}\n" for value in values))

    def start_workers(self, name, count):
        return Jvm("ShareWorkers", self.cluster.kafka, name, str(count))

    def wait_for_progress(self, name, start_offset, lag=0):
        self.tools.eventually(f"kafka-share-groups --describe --group {name}", f"^{name} {name} 0 {start_offset} {lag}\\b")

    def test_workers_share_a_partition_and_accept_release_or_reject(self):
        self.create("mail", "share.delivery.count.limit=3")
        with self.start_workers("mail", 3) as workers:
            group = "kafka-share-groups --describe --group mail"
            self.tools.eventually(f"{group} --members", r"(?:^mail \S+ /127\.0\.0\.1 \S+ 1 mail:0 ?\n){3}")
            self.tools.succeed(f"{group} --state", " Stable 3")
            self.produce("mail", ["reject", "release", "release once", *["accept"] * 297])
            workers.wait_until("all records are delivered", lambda: len(deliveries(workers)) >= 303)
            self.wait_for_progress("mail", 300)
            received = deliveries(workers)
        self.assertEqual(counts(received), {offset: [1] for offset in range(300)} | {1: [1, 2, 3], 2: [1, 2]})
        self.assertEqual({delivery.worker for delivery in received}, {0, 1, 2})

    def test_the_lock_of_a_killed_worker_expires_and_a_renewed_one_does_not(self):
        self.create("images")
        self.produce("images", ["hang"])
        with self.start_workers("images", 1) as killed:
            killed.wait_until("the record is delivered", lambda: deliveries(killed))
            [lost] = deliveries(killed)
        self.produce("images", ["slow"])
        with self.start_workers("images", 2) as workers:
            workers.wait_until("both records are delivered", lambda: len(deliveries(workers)) >= 2)
            self.wait_for_progress("images", 2)
            received = deliveries(workers)
        self.assertEqual(counts(received), {0: [2], 1: [1]})
        [again] = [delivery for delivery in received if delivery.offset == 0]
        self.assertGreater(again.time_ms - lost.time_ms, LOCK_LEFT_MS)

    def test_a_killed_leader_loses_no_record_lock_or_delivery_count(self):
        self.create("orders")
        described = self.tools.eventually("kafka-topics --describe --topic orders", r"Isr: \d,\d,\d")
        leader = int(re.search(r"Leader: (\d)", described)[1])
        self.produce("orders", ["hang"])
        with self.start_workers("orders", 3) as workers:
            workers.wait_until("one worker hangs", lambda: deliveries(workers))
            self.produce("orders", ["accept"] * 599)
            workers.wait_until("the others work", lambda: len(deliveries(workers)) > 20, 0.02)
            self.cluster.kill(leader)
            self.addCleanup(self.cluster.restart, leader)
            workers.wait_until("all records are delivered", lambda: len(counts(deliveries(workers))) == 600)
            self.wait_for_progress("orders", 600)
            received = deliveries(workers)
        self.assertEqual(counts(received)[0], [1, 2])
        last = {}
        for delivery in received:
            if earlier := last.get(delivery.offset):
                self.assertGreater(delivery.count, earlier.count)
                self.assertGreater(delivery.time_ms - earlier.time_ms, LOCK_LEFT_MS, f"two holders: {earlier}, {delivery}")
            last[delivery.offset] = delivery

    def test_a_group_is_configured_listed_reset_and_deleted(self):
        tools = self.tools
        self.create("jobs")
        configs = "kafka-configs --entity-type groups"
        tools.eventually(f"{configs} --describe", "group jobs are:\n share.auto.offset.reset=earliest ")
        tools.succeed(f"{configs} --entity-name jobs --describe --all", "^ share.delivery.count.limit=5 ")
        tools.fail(f"{configs} --entity-name jobs --alter --add-config share.delivery.count.limit=1", "share.delivery.count.limit")
        self.produce("jobs", ["a", "b", "c"])
        consumer = "kafka-console-share-consumer --topic jobs --group jobs"
        group = "kafka-share-groups --group jobs"
        tools.succeed(f"{consumer} --max-messages 3", "^a\nb\nc$")
        self.wait_for_progress("jobs", 3)
        tools.eventually(f"{group} --describe --state", " Empty 0")
        tools.succeed("kafka-share-groups --list", "^jobs$")
        tools.succeed("kafka-groups --list", "^jobs Share share")
        tools.succeed("kafka-consumer-groups --list", r"\A(?![\s\S]*^jobs$)")
        tools.succeed(f"{group} --reset-offsets --topic jobs --to-earliest --execute", "jobs jobs 0 0")
        self.wait_for_progress("jobs", 0, lag=3)
        tools.succeed(f"{consumer} --max-messages 3 --reject", "^a\nb\nc$")
        self.wait_for_progress("jobs", 3)
        tools.eventually(f"{group} --describe --state", " Empty 0")
        tools.succeed(f"{group} --delete-offsets --topic jobs", "^jobs Successful")
        tools.succeed(f"{group} --describe", "no offset information")
        tools.succeed(f"{group} --delete", "was successful")
        tools.succeed("kafka-share-groups --list", r"\A(?![\s\S]*^jobs$)")
