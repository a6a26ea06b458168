"""Runs Apache Kafka: one process that is controller and broker 1, on free loopback ports."""

import contextlib
import pathlib
import socket
import tempfile
from collections.abc import Iterator

from apache.jvm import Jvm
from broker import free_addresses

# Kafka's defaults, except those that need several brokers or only slow the test down. As in an open cluster, it stores
# rules and refuses nothing.
SETTINGS = """\
process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://{clients},CONTROLLER://{controller}
advertised.listeners=PLAINTEXT://{clients}
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers={controller}
log.dirs={home}/data
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
group.initial.rebalance.delay.ms=0
group.consumer.heartbeat.interval.ms=200
group.consumer.min.heartbeat.interval.ms=200
broker.session.timeout.ms=120000
log.cleaner.dedupe.buffer.size=2097152
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
"""


@contextlib.contextmanager
def apache_kafka() -> Iterator[str]:
    """Yields the client address once Kafka listens on it. The first requests wait until the broker is ready."""
    with tempfile.TemporaryDirectory(prefix="strandline-apache-kafka-") as home:
        clients, controller = free_addresses(2)
        settings = pathlib.Path(home, "server.properties")
        settings.write_text(SETTINGS.format(clients=clients, controller=controller, home=home))
        with Jvm("ApacheKafka", str(settings)) as kafka:
            kafka.wait_until("Apache Kafka listens", lambda: is_listening(clients))
            yield clients


def is_listening(address: str) -> bool:
    host, port = address.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0
