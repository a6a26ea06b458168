"""Kafka Connect in distributed mode, at least once: a file goes through a topic into another file."""

import http.client
import json
import pathlib
import tempfile
import unittest

from apache.jvm import WAIT_S, Jvm, require_installed
from broker import Broker, free_addresses

WORKER = "org.apache.kafka.connect.cli.ConnectDistributed"
SETTINGS = """\
bootstrap.servers={broker}
listeners=http://{rest}
group.id=connect
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=connect-configs
config.storage.replication.factor=1
offset.storage.topic=connect-offsets
offset.storage.replication.factor=1
offset.storage.partitions=2
status.storage.topic=connect-status
status.storage.replication.factor=1
status.storage.partitions=2
offset.flush.interval.ms=200
offset.flush.timeout.ms=60000
task.shutdown.graceful.timeout.ms=60000
session.timeout.ms=60000
scheduled.rebalance.max.delay.ms=0
plugin.discovery=service_load
"""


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
        """The worker's answer; empty while it starts or rebalances."""
        connection = http.client.HTTPConnection(self.rest_address, timeout=WAIT_S)
        try:
            connection.request(method, f"/connectors/{path}", body and json.dumps(body), {"Content-Type": "application/json"})
            response = connection.getresponse()
            answer = response.read()
        except ConnectionError:
            return {}
        finally:
            connection.close()
        self.assertNotEqual(response.status, http.HTTPStatus.BAD_REQUEST, answer)
        return json.loads(answer) if response.status < http.HTTPStatus.MULTIPLE_CHOICES else {}
