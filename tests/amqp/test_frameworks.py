"""Celery, Flower, aio-pika and Spring AMQP with their default settings, also while a broker is killed."""

import re
import unittest

from cluster import three_brokers
from test_suites import installed, run

SPRING_SCENARIOS = 8


class Case(unittest.TestCase):
    def check(self, releases, *tests):
        """Runs tests of `frameworks/` with the releases that `frameworks/<releases>/requirements.txt` names."""
        venv = installed(f"{releases}-frameworks", f"frameworks/{releases}/.venv/installed.txt").parent
        output = run([venv / "bin/python", "-m", "unittest", *(f"frameworks.{test}" for test in tests)])
        passed = re.search(r"^Ran ([1-9]\d*) tests? in (\S+)\n\nOK$", output, re.MULTILINE)
        self.assertTrue(passed, f"\n{output}")
        print(f"{', '.join(tests)} ({releases}): {passed[1]} passed in {passed[2]}", flush=True)


class Short(Case):
    def test_older_releases_on_one_broker(self):
        self.check("older", "with_celery.ClassicFeatures", "with_aio_pika.Features")


class Long(Case):
    def test_older_celery(self):
        self.check("older", "with_celery.QuorumFeatures", "with_celery.ClassicKills", "with_celery.QuorumKills")

    def test_older_aio_pika(self):
        self.check("older", "with_aio_pika.Kills")

    def test_newest_celery(self):
        self.check("newest", "with_celery")

    def test_newest_aio_pika(self):
        self.check("newest", "with_aio_pika")

    def test_flower(self):
        self.check("newest", "with_flower")

    def test_spring_amqp(self):
        target = installed("spring-amqp", "spring/target/installed").parent
        java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{target}/classes:{target}/lib/*"]
        with three_brokers() as brokers:
            addresses = ",".join(f"127.0.0.1:{broker.amqp_port}" for broker in brokers)
            output = run([*java, "Scenarios", addresses, str(brokers[0].process.pid)])
            outcomes = re.findall(r"^(?:pass|fail) .+", output, re.MULTILINE)
            self.assertEqual([line[:4] for line in outcomes], ["pass"] * SPRING_SCENARIOS, "\n".join(["", output, *outcomes]))
            self.assertIsNotNone(brokers[0].process.poll(), "the first broker was not killed")
        print(f"Spring AMQP: {len(outcomes)} passed", flush=True)
