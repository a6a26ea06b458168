"""Leaders are killed while every Kafka client produces and consumes."""

import contextlib
import os
import subprocess
import tempfile
import time
import unittest

import results
from broker import Cluster
from kafka_clients import CHOSEN, REFERENCE, start_client
from load import Load
from scenario import AGAINST

KILLS = int(os.environ.get("STRAND_TEST_LEADER_KILLS", "3"))
PARTITIONS = range(3)
WAIT_S = 120
WORDS_MAX = 4_000


@unittest.skipIf(AGAINST, "only brokers of one's own can be killed")
class LeaderKills(unittest.TestCase):
    """All clients at once: the kills are the same for all."""

    def setUp(self):
        self.cluster = Cluster()
        self.addCleanup(self.cluster.close)
        self.reference = self.start(REFERENCE)
        self.loads = {name: self.start_load(name) for name in CHOSEN}

    def start(self, name):
        client = start_client(name, self.cluster.kafka)
        self.addCleanup(client.close)
        return client

    def start_load(self, name):
        self.reference.do("create_topic", topic=name, partitions=len(PARTITIONS), configs={})
        self.wait_until(f"{name} is in sync", lambda: self.is_in_sync(name))
        return Load(name, PARTITIONS, self.start(name), self.start(name))

    def test_no_acknowledged_record_is_lost_or_there_twice_while_leaders_are_killed(self):
        self.wait_for_progress()
        for kill in range(KILLS):
            partition = kill % len(PARTITIONS)
            leader = self.describe(CHOSEN[0])["leaders"][partition]
            self.cluster.kill(leader)
            self.wait_for_progress()
            self.cluster.restart(leader)
            self.wait_until("all replicas are in sync", lambda: all(map(self.is_in_sync, CHOSEN)))
        for load in self.loads.values():
            load.stop_producing()
        wrong = {}
        for name, load in self.loads.items():
            with contextlib.suppress(AssertionError):  # The verdict says what is missing.
                self.wait_until("all is read", load.has_read_all)
            load.stop()
            load.read_all_again()
            about = load.consumer.do("about")
            wrong[name] = load.verdict(may_read_again="consumers without a group" in about.get("lacks", []))
            outcome = results.FAILED if wrong[name] else f"passed, {KILLS} kills"
            results.note(name, about["version"], "leaders killed", outcome)
        self.assertEqual(wrong, {name: [] for name in CHOSEN})
        self.judge()

    def judge(self):
        """Runs the fault tests' checker on the histories."""
        with tempfile.TemporaryDirectory() as home:
            paths = [os.path.join(home, f"{name}.jsonl") for name in self.loads]
            for load, path in zip(self.loads.values(), paths):
                load.history.save(path)
            judged = subprocess.run([os.environ["STRAND_TEST_CHECKER"], *paths], capture_output=True, text=True, check=False)
        self.assertEqual(judged.returncode, 0, judged.stdout[:WORDS_MAX] + judged.stderr)

    def describe(self, topic):
        return self.reference.do("describe_partitions", topic=topic)

    def is_in_sync(self, topic):
        return self.describe(topic)["in_sync"] == [3] * len(PARTITIONS)

    def wait_for_progress(self):
        """Each client gets something acknowledged, and reads something, in each partition."""
        before = {name: load.progress() for name, load in self.loads.items()}
        for name, load in self.loads.items():
            goes_on = lambda load=load, name=name: all(now > then for now, then in zip(load.progress(), before[name]))
            self.wait_until(f"{name} goes on", goes_on, load.last_words)

    def wait_until(self, what, condition, last_words=str):
        deadline = time.monotonic() + WAIT_S
        while not condition():
            if time.monotonic() > deadline:
                self.fail(f"waited in vain until {what}\n{last_words()}")
            time.sleep(0.1)
