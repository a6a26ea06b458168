"""Apache Kafka's own command-line tools, against three brokers."""

import json
import re
import unittest

from confluent_kafka import KafkaException, Producer

from apache.jvm import WAIT_S, Jvm, require_installed
from apache.tools import Tools
from broker import Cluster


class KafkaTools(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        require_installed()
        jvm = cls.enterClassContext(Jvm("Tools"))
        cluster = Cluster()
        cls.addClassCleanup(cluster.close)
        cls.tools = Tools(jvm, cluster.kafka)

    def create(self, topic, how="--partitions 1", lines=()):
        self.tools.succeed(f"kafka-topics --create --topic {topic} {how}", f"Created topic {topic}")
        self.tools.eventually(f"kafka-get-offsets --topic {topic}", f"^{topic}:0:0$")
        if lines:
            self.tools.succeed(f"kafka-console-producer --topic {topic}", stdin="".join(f"{line}\n" for line in lines))

    def test_topics_are_created_described_grown_and_deleted(self):
        tools = self.tools
        self.create("orders", "--partitions 2 --replication-factor 3 --config retention.ms=3600000")
        tools.fail("kafka-topics --create --topic orders", "exists")
        tools.eventually("kafka-topics --list", "^orders$")
        tools.succeed("kafka-topics --alter --topic orders --partitions 3")
        tools.eventually("kafka-topics --describe --topic orders", "PartitionCount: 3 ReplicationFactor: 3 .*retention.ms=3600000")
        tools.eventually("kafka-topics --describe --topic orders", r"Partition: 2 Leader: \d Replicas: \d,\d,\d Isr: \d,\d,\d")
        tools.eventually("kafka-topics --describe --topic orders --under-replicated-partitions", r"\A\Z")
        tools.succeed("kafka-topics --delete --topic orders")
        tools.eventually("kafka-topics --list", r"\A(?![\s\S]*^orders$)")

    def test_a_topic_is_described_by_its_id(self):
        self.create("known-by-id")
        described = self.tools.eventually("kafka-topics --describe --topic known-by-id", "TopicId")
        topic_id = re.search(r"TopicId: (\S+)", described)[1]
        self.tools.succeed(f"kafka-topics --describe --topic-id={topic_id}", "Topic: known-by-id")

    def test_configs_of_a_topic_are_set_shown_and_deleted(self):
        tools = self.tools
        self.create("configured")
        configs = "kafka-configs --entity-type topics --entity-name configured"
        tools.succeed(f"{configs} --alter --add-config retention.ms=60000,cleanup.policy=[compact,delete]", "Completed updating")
        tools.eventually(f"{configs} --describe", "cleanup.policy=compact,delete .*\n retention.ms=60000 ")
        tools.fail(f"{configs} --alter --add-config retention.ms=soon", "retention.ms")
        tools.succeed(f"{configs} --alter --delete-config retention.ms", "Completed updating")
        tools.eventually(f"{configs} --describe --all", "^ retention.ms=604800000 ")

    def test_configs_of_brokers_are_shown_and_a_throttle_is_set_for_all(self):
        tools = self.tools
        tools.succeed("kafka-configs --entity-type brokers --entity-name 2 --describe --all", "^ delete.topic.enable=true ")
        defaults = "kafka-configs --entity-type brokers --entity-default"
        tools.succeed(f"{defaults} --alter --add-config follower.replication.throttled.rate=90000000", "Completed updating")
        tools.eventually(f"{defaults} --describe", "follower.replication.throttled.rate=90000000 ")
        tools.succeed(f"{defaults} --alter --delete-config follower.replication.throttled.rate", "Completed updating")

    def test_records_are_written_read_counted_and_deleted(self):
        tools = self.tools
        self.create("lines", lines=["one", "two", "three"])
        tools.succeed("kafka-console-consumer --topic lines --from-beginning --max-messages 3", "^one\ntwo\nthree$")
        tools.succeed("kafka-get-offsets --topic lines", "^lines:0:3$")
        offsets = tools.file({"version": 1, "partitions": [{"topic": "lines", "partition": 0, "offset": 2}]})
        tools.succeed(f"kafka-delete-records --offset-json-file {offsets}", "partition: lines-0 low_watermark: 2")
        tools.succeed("kafka-get-offsets --topic lines --time earliest", "^lines:0:2$")
        tools.succeed("kafka-console-consumer --topic lines --partition 0 --offset earliest --max-messages 1", "^three$")

    def test_a_group_is_listed_described_reset_and_deleted(self):
        tools = self.tools
        self.create("jobs", lines=["a", "b", "c"])
        for protocol in ["classic", "consumer"]:
            with self.subTest(protocol):
                name = f"workers-{protocol}"
                consumer = f"kafka-console-consumer --topic jobs --group {name} --command-property group.protocol={protocol}"
                tools.succeed(f"{consumer} --from-beginning --max-messages 2", "^a\nb$")
                group = f"kafka-consumer-groups --group {name}"
                tools.eventually(f"{group} --describe --state", " Empty 0")
                tools.succeed(f"{group} --describe", f"^{name} jobs 0 2 3 1 ")
                tools.succeed("kafka-consumer-groups --list", f"^{name}$")
                tools.succeed(f"{group} --reset-offsets --topic jobs --shift-by -1 --execute", f"{name} jobs 0 1")
                tools.succeed(f"{consumer} --max-messages 1", "^b$")
                tools.eventually(f"{group} --describe --state", " Empty 0")
                tools.succeed("kafka-groups --list", f"^{name} {protocol.title()} consumer")
                tools.succeed(f"{group} --delete", "was successful")

    def test_a_partition_is_moved_with_a_throttle_which_is_cleared_afterwards(self):
        tools = self.tools
        self.create("moved", "--replica-assignment 0", lines=["kept"])
        topics = tools.file({"version": 1, "topics": [{"topic": "moved"}]})
        proposal = tools.succeed(
            f"kafka-reassign-partitions --generate --topics-to-move-json-file {topics} --broker-list 1", "Proposed"
        )
        plan = tools.file(json.loads(proposal.strip().splitlines()[-1]))
        reassign = f"kafka-reassign-partitions --reassignment-json-file {plan}"
        tools.succeed(f"{reassign} --execute --throttle 50000000", "Successfully started partition reassignment for moved-0")
        broker = "kafka-configs --entity-type brokers --entity-name 0 --describe"
        tools.eventually(broker, "leader.replication.throttled.rate=50000000 ")
        tools.eventually(f"{reassign} --verify", r"moved-0 is completed[\s\S]*Clearing broker-level throttles")
        tools.eventually(broker, r"\A(?![\s\S]*=50000000)")
        tools.eventually("kafka-reassign-partitions --list", "No partition reassignments found")
        tools.eventually("kafka-topics --describe --topic moved", "Leader: 1 Replicas: 1 Isr: 1")
        tools.succeed("kafka-console-consumer --topic moved --partition 0 --offset earliest --max-messages 1", "^kept$")

    def test_a_move_is_rolled_back_with_the_plan_that_the_tool_says_to_save(self):
        tools = self.tools
        self.create("returned", "--replica-assignment 0")
        plan = tools.file({"version": 1, "partitions": [{"topic": "returned", "partition": 0, "replicas": [1]}]})
        output = tools.succeed(f"kafka-reassign-partitions --reassignment-json-file {plan} --execute", "Save this")
        tools.eventually("kafka-topics --describe --topic returned", "Leader: 1 Replicas: 1 Isr: 1")
        tools.eventually("kafka-reassign-partitions --list", "No partition reassignments found")
        # It names the replica's log directory, so the tool calls AlterReplicaLogDirs.
        saved = tools.file(json.loads(re.search(r"^\{.*", output, re.MULTILINE)[0]))
        rollback = f"kafka-reassign-partitions --reassignment-json-file {saved}"
        tools.succeed(f"{rollback} --execute --timeout 60000", "Successfully started partition reassignment for returned-0")
        tools.eventually(
            f"{rollback} --verify", r"partition returned-0 is completed[\s\S]*replica returned-0-0 completed successfully"
        )

    def test_the_preferred_leader_is_elected(self):
        tools = self.tools
        self.create("led", "--replica-assignment 0:1:2")
        plan = tools.file({"version": 1, "partitions": [{"topic": "led", "partition": 0, "replicas": [2, 0, 1]}]})
        tools.succeed(f"kafka-reassign-partitions --reassignment-json-file {plan} --execute", "Successfully started")
        tools.eventually("kafka-topics --describe --topic led", "Replicas: 2,0,1 ")
        election = "kafka-leader-election --election-type preferred --topic led --partition 0"
        tools.eventually(election, "(Successfully completed leader election|Valid replica already elected).* led-0")
        tools.eventually("kafka-topics --describe --topic led", "Leader: 2 ")

    def test_log_directories_are_shown_with_the_sizes_of_replicas(self):
        self.create("stored", "--replica-assignment 1", lines=["some bytes"])
        output = self.tools.succeed("kafka-log-dirs --describe --topic-list stored")
        brokers = json.loads(output.strip().splitlines()[-1])["brokers"]
        replicas = {
            broker["broker"]: [(one["partition"], one["size"] > 0) for place in broker["logDirs"] for one in place["partitions"]]
            for broker in brokers
        }
        self.assertEqual(replicas, {0: [], 1: [("stored-0", True)], 2: []})

    def test_the_cluster_is_described(self):
        tools = self.tools
        tools.succeed("kafka-cluster cluster-id", r"^Cluster ID: \S+$")
        tools.eventually("kafka-cluster list-endpoints", r"(?:^[012] 127\.0\.0\.1 \d+ .*\n){3}")
        tools.succeed("kafka-broker-api-versions", r"Produce\(0\): 0 to \d+ \[usable: \d+\]")
        tools.succeed("kafka-features describe", r"transaction\.version .* FinalizedVersionLevel: 2")

    def test_the_performance_tools_run(self):
        self.create("measured")
        producer = "kafka-producer-perf-test --topic measured --num-records 500 --record-size 100 --throughput -1"
        self.tools.succeed(producer, "^500 records sent")
        self.tools.succeed("kafka-consumer-perf-test --topic measured --num-records 500 --timeout 120000", ", 500, ")

    def test_transactions_are_listed_and_described(self):
        self.create("paid")
        producer = "kafka-producer-perf-test --topic paid --num-records 50 --record-size 100 --throughput -1 --transactional-id payer"
        self.tools.succeed(producer, "^50 records sent")
        self.tools.eventually("kafka-transactions list", r"^payer \d \d+ CompleteCommit")
        self.tools.succeed("kafka-transactions describe --transactional-id payer", " CompleteCommit 60000 ")
        self.tools.succeed("kafka-transactions find-hanging --topic paid", r"\ATopic .*\n\Z")

    def open_transaction(self, name):
        """Writes to a new topic. The topic and the transactional id have this name."""
        self.create(name)
        producer = Producer({"bootstrap.servers": self.tools.bootstrap, "transactional.id": name, "transaction.timeout.ms": 900_000})
        producer.init_transactions(WAIT_S)
        producer.begin_transaction()
        producer.produce(name, "open")
        self.assertEqual(producer.flush(WAIT_S), 0)
        self.tools.succeed(f"kafka-console-producer --topic {name}", stdin="held back\n")
        return producer

    def check_aborted(self, topic):
        reader = f"kafka-console-consumer --topic {topic} --partition 0 --offset 0 --isolation-level read_committed --max-messages 1"
        self.tools.succeed(reader, "^held back$")
        self.tools.succeed(f"kafka-transactions describe-producers --topic {topic} --partition 0", r"\A.*\n(.* None ?\n)+\Z")

    def test_an_open_transaction_is_shown_and_terminated(self):
        tools, producer = self.tools, self.open_transaction("stuck")
        listed = r"(?m)^stuck \d (\d+) Ongoing"
        producer_id = re.search(listed, tools.succeed("kafka-transactions list --duration-filter 0", listed))[1]
        self.assertNotIn("stuck", tools.succeed("kafka-transactions list --duration-filter 900000"))
        tools.succeed("kafka-transactions describe --transactional-id stuck", f" {producer_id} 0 Ongoing 900000 .* stuck-0")
        tools.succeed("kafka-transactions describe-producers --topic stuck --partition 0", rf"^{producer_id} 0 .* 0 ?$")
        # Its coordinator knows it, so it does not hang, whatever its age.
        tools.succeed("kafka-transactions find-hanging --topic stuck --max-transaction-timeout 0", r"\ATopic .*\n\Z")
        tools.fail("kafka-transactions describe --transactional-id unknown", "could not be found")
        tools.succeed("kafka-transactions forceTerminateTransaction --transactionalId stuck")
        self.check_aborted("stuck")
        with self.assertRaisesRegex(KafkaException, "FENCED"):
            producer.commit_transaction(WAIT_S)

    def test_a_transaction_is_aborted_in_one_partition(self):
        producer = self.open_transaction("dropped")
        self.tools.fail("kafka-transactions abort --topic dropped --partition 0 --start-offset 1", "Could not find any open")
        self.tools.succeed("kafka-transactions abort --topic dropped --partition 0 --start-offset 0")
        self.check_aborted("dropped")
        producer.abort_transaction(WAIT_S)

    def test_tools_for_what_is_not_there_fail_and_say_so(self):
        self.tools.fail("kafka-metadata-quorum describe --status", "does not support DESCRIBE_QUORUM")
