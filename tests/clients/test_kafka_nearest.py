"""Consumers with `client.rack`. Broker 0 leads, and broker 1 is in their rack."""

import unittest

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

from apache.jvm import Jvm, require_installed
from apache.tools import Tools
from broker import Cluster, metric
from kafka_clients import CHOSEN, start_client
from peer_links import PeerLinks
from scenario import AGAINST

WAIT_S = 30


@unittest.skipIf(AGAINST, "only brokers of one's own have known racks")
class Nearest(unittest.TestCase):
    def setUp(self):
        self.links = PeerLinks(3)
        self.cluster = Cluster("--election-timeout", "3s", links=self.links, racks="abc")
        self.addCleanup(self.cluster.close)
        self.addCleanup(self.links.close)
        self.settings = {"log_level": 0, "bootstrap.servers": self.cluster.kafka.split(",")[0]}
        admin = AdminClient(self.settings)
        admin.create_topics([NewTopic("t", 1, replica_assignment=[[0, 1, 2]])])["t"].result()
        self.producer = Producer(self.settings)
        self.produce(b"first")
        # It returns once the followers have applied the record.
        for deleted in admin.delete_records([TopicPartition("t", 0, 0)]).values():
            deleted.result()

    def test_the_java_consumer_reads_from_its_rack(self):
        require_installed()
        tools = Tools(self.enterContext(Jvm("Tools")), self.cluster.kafka)
        tools.succeed("kafka-console-consumer --topic t --from-beginning --max-messages 1 --command-property client.rack=b", "first")
        self.assertEqual(self.fetched(), [0, 1, 0])

    def test_librdkafka_leaves_a_follower_that_is_cut_off(self):
        self.go_on_after(lambda: self.links.cut([(0, 1), (1, 0), (1, 2), (2, 1)]))

    def test_librdkafka_leaves_a_follower_that_has_lost_only_its_leader(self):
        self.go_on_after(lambda: self.links.cut([(0, 1), (1, 0)]))

    def test_librdkafka_leaves_a_follower_that_is_killed(self):
        self.go_on_after(lambda: self.cluster.kill(1))

    def test_librdkafka_resets_a_position_that_does_not_exist(self):
        consumer = self.at_the_follower()
        consumer.seek(TopicPartition("t", 0, 99))
        self.assertEqual(consumer.poll(WAIT_S).value(), b"first")

    @unittest.skipUnless("franz-go" in CHOSEN, "franz-go is not chosen")
    def test_franz_go_leaves_a_follower_that_has_lost_its_leader(self):
        self.drive_on("franz-go")

    @unittest.skipUnless("sarama" in CHOSEN, "sarama is not chosen")
    def test_sarama_leaves_a_follower_that_has_lost_its_leader(self):
        self.drive_on("sarama")

    def drive_on(self, name):
        client = self.enterContext(start_client(name, self.settings["bootstrap.servers"]))
        client.do("open_consumer", topic="t", reset="earliest", rack="b")
        for value, fetched in (("first", [0, 1, 0]), ("second", [1, 1, 0])):
            answer = client.do("poll", max_wait_ms=WAIT_S * 1000)
            self.assertEqual([record["value"] for record in answer["records"]], [value], answer)
            self.assertEqual(self.fetched(), fetched)
            self.links.cut([(0, 1), (1, 0)])
            self.produce(b"second")

    def go_on_after(self, fault):
        consumer = self.at_the_follower()
        fault()
        self.produce(b"second")
        self.assertEqual(consumer.poll(WAIT_S).value(), b"second")

    def at_the_follower(self):
        own = {"group.id": "readers", "client.rack": "b", "auto.offset.reset": "earliest", "enable.auto.commit": False}
        consumer = Consumer({**self.settings, **own})
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition("t", 0, 0)])
        self.assertEqual(consumer.poll(WAIT_S).value(), b"first")
        self.assertEqual(self.fetched(), [0, 1, 0])
        return consumer

    def produce(self, value):
        self.producer.produce("t", value)
        self.assertEqual(self.producer.flush(WAIT_S), 0)

    def fetched(self):
        return [metric(f"http://{address}", "strandline_fetched_records_total") for address in self.cluster.http]
