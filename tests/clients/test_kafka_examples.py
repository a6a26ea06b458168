"""The programs in docs/use/clients.md and docs/use/transactions.md run as printed, except for the broker's address."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import unittest

from broker import Broker, strand
from kafka_clients import CHOSEN, DRIVERS, JAVA
from scenario import AGAINST

PAGES = pathlib.Path(__file__).parents[2] / "docs/use"
# Includes compiling the program, on a busy machine.
WAIT_S = 240


def needs(client):
    return unittest.skipUnless(client in CHOSEN, f"{client} is not among the chosen clients")


@unittest.skipIf(AGAINST, "the examples have fixed names for topics and groups, so each needs its own broker")
class Examples(unittest.TestCase):
    def setUp(self):
        self.broker = self.enterContext(Broker())
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="strandline-examples-")))

    @needs("kafka-clients")
    def test_producer_and_consumer_with_kafka_clients(self):
        sources = self.save("clients.md", "java", "Produce.java", "Consume.java")
        self.check_pair(*([*JAVA, f"{DRIVERS}/kafka-clients/target/lib/*", source] for source in sources))

    @needs("franz-go")
    def test_producer_and_consumer_with_franz_go(self):
        sources = self.save("clients.md", "go", "produce.go", "consume.go")
        for source in sources:
            # The driver's module and settings, so that its compiled packages are reused.
            build = ["go", "build", "-buildvcs=false", "-o", source.with_suffix(""), source]
            self.run_to_end(build, cwd=DRIVERS / "go", env=os.environ | {"CGO_ENABLED": "0"})
        self.check_pair(*([source.with_suffix("")] for source in sources))

    @needs("confluent-kafka")
    def test_producer_and_consumer_with_confluent_kafka(self):
        sources = self.save("clients.md", "python", "produce.py", "consume.py")
        self.check_pair(*([sys.executable, source] for source in sources))

    @needs("kafkajs")
    def test_producer_and_consumer_with_kafkajs(self):
        (self.home / "node_modules").symlink_to(DRIVERS.resolve() / "kafkajs/node_modules")
        sources = self.save("clients.md", "js", "produce.mjs", "consume.mjs")
        self.check_pair(*(["node", source] for source in sources))

    @needs("confluent-kafka")
    def test_transactions_with_confluent_kafka(self):
        (source,) = self.save("transactions.md", "python", "pay.py")
        self.run_to_end([sys.executable, source])
        for topic in ("debits", "credits"):
            # `--max` waits, because a commit may return before its markers are written.
            self.assertEqual(self.values(topic, "--max", "2"), ["12", "7"])

    def save(self, page, language, *names):
        """Writes the page's blocks in that language to files of these names, and returns their paths."""
        blocks = re.findall(rf"^```{language}\n(.*?)^```$", (PAGES / page).read_text(), re.MULTILINE | re.DOTALL)
        for name, block in zip(names, blocks, strict=True):
            (self.home / name).write_text(block.replace("127.0.0.1:9092", self.broker.kafka))
        return [self.home / name for name in names]

    def check_pair(self, producer, consumer):
        """Runs the producer's command, and then the consumer's until it has printed the record."""
        self.run_to_end(producer)
        self.assertEqual(self.values("greetings", "--until-end"), ["hello"])
        output = self.home / "output"
        with output.open("w") as file:
            process = self.enterContext(subprocess.Popen(consumer, stdout=file, stderr=subprocess.STDOUT))
        self.addCleanup(process.kill)
        deadline = time.monotonic() + WAIT_S
        while "hello" not in output.read_text().splitlines():
            self.assertIsNone(process.poll(), f"the consumer has ended:\n{output.read_text()}")
            self.assertLess(time.monotonic(), deadline, f"the consumer has not printed the record:\n{output.read_text()}")
            time.sleep(0.05)

    def run_to_end(self, command, **options):
        done = subprocess.run(command, capture_output=True, text=True, timeout=WAIT_S, check=False, **options)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def values(self, topic, *flags):
        return strand(self.broker.grpc, "consume", topic, "--from-beginning", *flags).splitlines()
