"""librdkafka keeps asking a former coordinator for offsets. That one asks the new coordinator, within the client's rights."""

import unittest

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from broker import Cluster, run_strand, strand
from closed_broker import Files
from scenario import AGAINST
from test_kafka_cut_off import QUIET, WAIT_S, coordinator, next_offset, wait_until

TOPICS = ["one", "two"]


@unittest.skipIf(AGAINST, "only brokers of one's own can be drained")
class FormerCoordinator(unittest.TestCase):
    def test_a_consumer_that_assigns_one_by_one_finds_its_offsets(self):
        self.start()
        consumer = self.commit()
        self.move_coordinator()
        for topic in TOPICS:
            consumer.incremental_assign([TopicPartition(topic, 0)])
        self.assertEqual([next_offset(consumer) for _ in TOPICS], [1, 1])

    def test_it_finds_them_while_the_new_coordinator_is_replaced(self):
        self.start()
        consumer = self.commit()
        self.move_coordinator()
        self.cluster.kill(coordinator(self.settings))
        for topic in TOPICS:
            consumer.incremental_assign([TopicPartition(topic, 0)])
        self.assertEqual([next_offset(consumer) for _ in TOPICS], [1, 1])

    def test_a_consumer_waits_for_the_offsets_of_an_open_transaction(self):
        self.start()
        consumer = self.commit()
        self.move_coordinator()
        producer = Producer({**self.settings, "transactional.id": "copier"})
        producer.init_transactions(WAIT_S)
        producer.begin_transaction()
        producer.send_offsets_to_transaction([TopicPartition("one", 0, 2)], consumer.consumer_group_metadata(), WAIT_S)
        with self.assertRaisesRegex(KafkaException, "_TIMED_OUT"):
            consumer.committed([TopicPartition("one", 0)], 1)
        producer.commit_transaction(WAIT_S)
        self.assertEqual(consumer.committed([TopicPartition("one", 0)], WAIT_S)[0].offset, 2)

    def test_an_admin_client_lists_the_offsets_that_it_may_see(self):
        files = self.enterContext(Files())
        self.start("--cluster-key", files.write(run_strand("security", "key")))
        self.settings |= {"security.protocol": "SSL", "ssl.ca.location": files.write(self.operate("security ca"))}
        for right in ["read group readers", "read topic *", "write topic *"]:
            self.operate(f"security allow anonymous {right}")
        self.commit()
        admin = AdminClient(self.settings)

        def offsets(partitions=None):
            listed = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions("readers", partitions)])["readers"]
            return {one.topic: one.error.code() if one.error else one.offset for one in listed.result(WAIT_S).topic_partitions}

        self.assertEqual(offsets(), {"one": 1, "two": 1})
        self.move_coordinator()
        self.operate("security deny anonymous describe topic two")
        wait_until("the rule hides the topic", lambda: offsets() == {"one": 1})
        self.assertEqual(offsets([TopicPartition(topic, 0) for topic in TOPICS]), {"one": 1, "two": KafkaError.TOPIC_AUTHORIZATION_FAILED})

    def start(self, *flags):
        self.cluster = Cluster(*flags)
        self.addCleanup(self.cluster.close)
        self.settings = {**QUIET, "bootstrap.servers": self.cluster.kafka}

    def operate(self, line):
        return strand(f"{self.cluster.home.name}/0/data/admin.sock", *line.split())

    def commit(self):
        """Returns a consumer that has committed the first of two records in each topic."""
        producer = Producer(self.settings)
        for topic in TOPICS:
            self.operate(f"topic create {topic} --partitions 1")
            producer.produce(topic, b"first")
            producer.produce(topic, b"second")
        self.assertEqual(producer.flush(WAIT_S), 0)
        consumer = Consumer({**self.settings, "group.id": "readers", "enable.auto.commit": False})
        self.addCleanup(consumer.close)
        wait_until("it commits", lambda: consumer.commit(offsets=[TopicPartition(topic, 0, 1) for topic in TOPICS], asynchronous=False))
        return consumer

    def move_coordinator(self):
        old = coordinator(self.settings)
        self.operate(f"cluster drain {old}")
        wait_until("the coordinator has moved", lambda: coordinator(self.settings) != old)
