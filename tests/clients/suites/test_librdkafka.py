"""librdkafka's tests of transactions and compaction, against three brokers."""

import pathlib
import shlex
import unittest

from apache import jvm
from broker import Cluster
from suites.program import NO_ELECTIONS, TARGET, check, installed


class LibrdkafkaSuite(unittest.TestCase):
    def test_0077_compaction(self):
        # It allows 20 s for a cleaning, because Kafka looks for work every 15 s.
        self.check("0077_compaction", "--retention-check-interval=5s")

    def test_0098_consumer_txn(self):
        self.check("0098_consumer_txn")

    def test_0103_transactions(self):
        self.check("0103_transactions")

    def test_0129_fetch_aborted_msgs(self):
        self.check("0129_fetch_aborted_msgs")

    def test_0177_share_consumer_transactions(self):
        self.check("0177_share_consumer_transactions")

    def check(self, name, *flags):
        jvm.require_installed()
        program = installed("librdkafka/tests/test-runner")
        cluster = Cluster("--default-partitions=4", *NO_ELECTIONS, *flags)
        self.addCleanup(cluster.close)
        home = pathlib.Path(cluster.home.name)
        (home / "test.conf").write_text(f"bootstrap.servers={cluster.kafka}\n")
        lay_out_kafka(home)
        variables = {
            "TESTS": name[:4],
            "TEST_KAFKA_VERSION": "4.4.0",
            "TEST_REPORT": f"{home}/report.json",
            "RDKAFKA_TEST_CONF": f"{home}/test.conf",
            "BROKERS": cluster.kafka,
            "KAFKA_PATH": str(home),
            "LD_LIBRARY_PATH": f"{TARGET}/librdkafka/src:{TARGET}/librdkafka/src-cpp",
        }
        # A skipped test also ends with success.
        self.assertRegex(check(name, program, ["-p1"], variables), rf"{name} +\| +PASSED")


def lay_out_kafka(home):
    """The parts of a Kafka release that the tests use."""
    (home / "libs").symlink_to(jvm.TARGET / "kafka")
    (home / "bin").mkdir()
    for name, main in {"kafka-run-class.sh": "", "kafka-topics.sh": "org.apache.kafka.tools.TopicCommand"}.items():
        script = home / "bin" / name
        script.write_text(f'#!/bin/sh\nexec java {shlex.join(jvm.OPTIONS)} -cp "$CLASSPATH:$KAFKA_PATH/libs/*" {main} "$@"\n')
        script.chmod(0o755)
