"""Kafka Connect in distributed mode, at least once: a file goes through a topic into another file."""

import pathlib
import tempfile
import unittest

from apache.connect import SETTINGS, WORKER, rest
from apache.jvm import Jvm, require_installed
from broker import Broker, free_addresses


class KafkaConnect(unittest.TestCase):
    def test_connectors_go_on_where_they_were_after_the_worker_restarts(self):
        require_installed()
        broker = self.enterContext(Broker())
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="strandline-connect-")))
        source, sink, settings = home / "source", home / "sink", home / "worker.properties"
        source.write_text("one\ntwo\nthree\n")
        sink.touch()
        connectors = {
            "source": {"connector.class": "FileStreamSource", "file": str(source), "topic": "lines"},
            "sink": {"connector.class": "FileStreamSink", "file": str(sink), "topics": "lines"},
        }

        with self.start_worker(broker, settings) as worker:
            for name, config in connectors.items():
                worker.wait_until(
                    f"the {name} is created", lambda name=name, config=config: self.rest("PUT", f"{name}/config", config)
                )
            worker.wait_until("the lines are copied", lambda: "three\n" in sink.read_text())
            worker.wait_until("the source has committed", lambda: self.offsets("source") == [{"position": source.stat().st_size}])
            worker.wait_until("the sink has committed", lambda: self.offsets("sink") == [{"kafka_offset": 3}])
            worker.terminate()

        with source.open("a") as file:
            file.write("four\nfive\n")
        # The connectors and their offsets are stored only in the broker.
        with self.start_worker(broker, settings) as worker:
            worker.wait_until("the new lines are copied", lambda: "five\n" in sink.read_text())
            self.assertEqual(sink.read_text(), source.read_text())
            worker.wait_until(
                "both tasks are shown as running", lambda: all(self.task_states(name) == ["RUNNING"] for name in connectors)
            )

    def start_worker(self, broker, settings):
        [self.rest_address] = free_addresses(1)
        settings.write_text(SETTINGS.format(broker=broker.kafka, rest=self.rest_address))
        return Jvm(WORKER, str(settings), jars="connect")

    def offsets(self, connector):
        return [one["offset"] for one in self.rest("GET", f"{connector}/offsets").get("offsets", [])]

    def task_states(self, connector):
        return [task["state"] for task in self.rest("GET", f"{connector}/status").get("tasks", [])]

    def rest(self, method, path, body=None):
        return rest(self.rest_address, method, path, body)
