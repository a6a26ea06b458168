"""librdkafka asks the broker that it used last for leaders and coordinators, so a broker that is cut off must disconnect it."""

import time
import unittest

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from broker import Cluster, metric
from peer_links import PeerLinks
from scenario import AGAINST

BROKERS = range(3)
# It takes a few seconds. A client that stays with its broker never goes on.
WAIT_S = 20
QUIET = {"log_level": 0}


@unittest.skipIf(AGAINST, "only brokers of one's own can be cut off")
class CutOff(unittest.TestCase):
    def setUp(self):
        self.links = PeerLinks(len(BROKERS))
        self.cluster = Cluster("--hibernate-after", "10ms", links=self.links)
        self.addCleanup(self.cluster.close)
        self.addCleanup(self.links.close)
        self.settings = {**QUIET, "bootstrap.servers": self.cluster.kafka}
        self.admin = AdminClient(self.settings)

    def test_a_producer_and_a_committer_leave_a_broker_that_is_cut_off_both_ways(self):
        self.go_on_after(both_ways)

    def test_they_leave_a_broker_that_can_send_but_not_receive(self):
        self.go_on_after(lambda old, others: [(other, old) for other in others])

    def test_a_consumer_that_reads_leaves_it_too(self):
        self.go_on_after(both_ways, reads=True)

    def test_a_consumer_that_assigns_finds_its_offset_when_the_coordinator_is_cut_off(self):
        old = coordinator(self.settings)
        others = [id for id in BROKERS if id != old]
        self.admin.create_topics([NewTopic("t", 1, replica_assignment=[[*others, old]])])["t"].result()
        producer = Producer(self.settings)
        consumer = Consumer({**self.settings, "group.id": "readers", "enable.auto.commit": False})
        self.addCleanup(consumer.close)
        self.produce(producer)
        self.produce(producer)
        self.commit(consumer, 1)
        self.links.cut(both_ways(old, others))
        consumer.assign([TopicPartition("t", 0)])
        self.assertEqual(next_offset(consumer), 1)

    def go_on_after(self, cut, reads=False):
        """One broker leads the partition and coordinates the group, and is the clients' only address. The partition hibernates."""
        old = coordinator(self.settings)
        others = [id for id in BROKERS if id != old]
        self.admin.create_topics([NewTopic("t", 1, replica_assignment=[[old, *others]])])["t"].result()
        settings = {**QUIET, "bootstrap.servers": self.cluster.kafka.split(",")[old]}
        producer = Producer({**settings, "message.timeout.ms": WAIT_S * 1000})
        consumer = Consumer({**settings, "group.id": "readers", "enable.auto.commit": False, "session.timeout.ms": WAIT_S * 1000})
        self.addCleanup(consumer.close)
        self.produce(producer)
        self.commit(consumer, 1)
        if reads:
            consumer.assign([TopicPartition("t", 0, 0)])
            self.assertEqual(next_offset(consumer), 0)
        wait_until("it hibernates", lambda: metric(f"http://{self.cluster.http[old]}", "strandline_hibernating_partitions") == 1)
        self.links.cut(cut(old, others))
        began = time.monotonic()
        self.produce(producer)
        if reads:
            self.assertEqual(next_offset(consumer), 1)
        self.commit(consumer, 2)
        print(f"went on after {time.monotonic() - began:.1f} s", end=" ")

    def produce(self, producer):
        errors = []
        producer.produce("t", b"record", on_delivery=lambda error, _: errors.append(error and error.str()))
        producer.flush()
        self.assertEqual(errors, [None])

    def commit(self, consumer, offset):
        wait_until("it commits", lambda: consumer.commit(offsets=[TopicPartition("t", 0, offset)], asynchronous=False))


def both_ways(old, others):
    return [pair for other in others for pair in ((old, other), (other, old))]


def coordinator(settings):
    """Asks with a new client, because each keeps its first answer."""
    admin = AdminClient(settings)
    return admin.describe_consumer_groups(["readers"])["readers"].result().coordinator.id


def next_offset(consumer):
    record = consumer.poll(WAIT_S)
    if record is None or record.error():
        raise AssertionError("no record" if record is None else record.error().str())
    return record.offset()


def wait_until(what, condition):
    deadline, failure = time.monotonic() + WAIT_S, None
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except KafkaException as error:
            failure = error
        time.sleep(0.1)
    raise AssertionError(f"timed out waiting until {what}") from failure
