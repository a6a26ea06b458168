"""The programs of Apache Kafka's system tests for Streams and for the cleaner."""

import pathlib
import re
import unittest

from confluent_kafka.admin import AdminClient, NewTopic

from apache.jvm import WAIT_S, Jvm, require_installed
from broker import Broker, Cluster, strand
from suites.program import RECORDS

SMOKE_TEST = "org.apache.kafka.streams.tests.StreamsSmokeTest"
SMOKE_TOPICS = "data echo max min min-suppressed min-raw sws-raw sws-suppressed sum dif cnt avg wcnt tagg fk"
# The driver reads a partition's end and then its last stable offset, and gives up if a transaction has ended in between.
DRIVER_RACE = "is larger than topic endOffset"


class ApacheSuites(unittest.TestCase):
    def setUp(self):
        require_installed()

    def test_streams_smoke_test(self):
        self.assertTrue(any(self.run_smoke_test() for _ in range(3)), f"three times, an offset {DRIVER_RACE}")

    def run_smoke_test(self):
        """Returns whether the driver got as far as the results."""
        cluster = Cluster()
        self.addCleanup(cluster.close)
        admin = AdminClient({"bootstrap.servers": cluster.kafka})
        for created in admin.create_topics([NewTopic(topic, 3) for topic in SMOKE_TOPICS.split()]).values():
            created.result(WAIT_S)
        home = pathlib.Path(cluster.home.name)
        settings = home / "streams.properties"
        lines = [f"bootstrap.servers={cluster.kafka}", f"state.dir={home}/state", "processing.guarantee=exactly_once_v2"]
        settings.write_text("\n".join([*lines, "session.timeout.ms=10000", "commit.interval.ms=1000"]))

        def start(role):
            return Jvm(SMOKE_TEST, str(settings), role, jars="streams")

        with start("process") as first:
            first.wait_until("it runs", lambda: "-> RUNNING" in first.output.read_text())
            with start("run") as driver:
                first.wait_until("it is under way", lambda: "processed 500 records" in first.output.read_text())
                first.process.kill()
                with start("process"):
                    output = driver.finish()
                    if DRIVER_RACE in driver.log.read_text():
                        print(f"StreamsSmokeTest verified nothing: an offset {DRIVER_RACE}")
                        return False
                    self.assertRegex(output, r"(?ms)^ALL-RECORDS-DELIVERED$.*^SUCCESS$")
                    return True

    def test_log_compaction_tester(self):
        broker = self.enterContext(Broker())
        for codec in ["none", "gzip", "snappy", "lz4", "zstd"]:
            flags = f"--bootstrap-server {broker.kafka} --messages {RECORDS} --compression-type {codec} --percent-deletes 10 --sleep 10"
            with self.subTest(codec), Jvm("org.apache.kafka.tools.LogCompactionTester", *flags.split()) as tester:
                self.compact_while_it_runs(tester, broker)
                output = tester.finish()
                self.assertIn("Data verification is completed", output)
                # It also passes if nothing is cleaned.
                produced, consumed = map(int, re.findall(r"(\d+) rows of data", output))
                self.assertLess(consumed, produced / 2)

    def compact_while_it_runs(self, tester, broker):
        """Its topic has the default segments, which it does not fill."""

        def has_compacted_all():
            output = tester.output.read_text()
            for topic in re.findall(r"(log-cleaner-test-\S+)\n", output):
                strand(broker.grpc, "topic", "compact", topic, "--wait")
            return "Sleeping" in output

        tester.wait_until("it has produced all", has_compacted_all)
