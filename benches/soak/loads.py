"""The clients. Each is a generator that does one step of its work at a time, and yields how many records or calls that was."""

import collections
import contextlib
import itertools
import json
import random
from collections.abc import Callable, Iterator

import pika
from confluent_kafka import Consumer, Producer

from cluster import BROKERS, USER, WAIT_SECONDS_MAX, Cluster

KEYS = 1000
RETENTION = "--config segment.bytes=1048576 --config retention.bytes=8388608 --config segment.ms=60000 --config retention.ms=300000"
CLEANING = "--config cleanup.policy=compact --config segment.bytes=1048576 --config delete.retention.ms=60000"
SCHEMA = json.dumps({"type": "record", "name": "Visit", "fields": [{"name": "id", "type": "long"}]})
# A tenth of the events also go to a queue, and a thousandth fail.
PROGRAM = 'if .n % 1000 == 0 then error else del(.pad) | ., (select(.n % 10 == 0) | emit({to: "picked"})) end'

Load = Callable[[Cluster], Iterator[int]]


def prepare(cluster: Cluster) -> None:
    for topic, partitions in (("events", 12), ("slim", 4), ("trim.errors", 1), ("ledger", 4), ("visits", 2)):
        cluster.strand(f"topic create {topic} --partitions {partitions} {RETENTION}")
    cluster.strand(f"topic create state --partitions 2 {CLEANING}")
    cluster.strand("schema add visits-value - --type avro", stdin=SCHEMA)
    cluster.strand("topic alter visits --config schema.validation.value=full")
    cluster.strand("transform create trim --from events --to slim --to-queue picked --tombstones drop --yes", PROGRAM)
    with amqp(cluster, 0) as channel:
        channel.exchange_declare("orders", "topic", durable=True)
        channel.queue_declare("rejected", durable=True, arguments={"x-max-length": 500})
        dead_letters = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "rejected"}
        channel.queue_declare("orders", durable=True, arguments={"x-queue-type": "quorum", **dead_letters})
        channel.queue_bind("orders", "orders", "order.#")


@contextlib.contextmanager
def amqp(cluster: Cluster, broker: int) -> Iterator[pika.adapters.blocking_connection.BlockingChannel]:
    login, tls = pika.PlainCredentials(USER, cluster.password), pika.SSLOptions(cluster.tls(), "localhost")
    parameters = pika.ConnectionParameters("127.0.0.1", cluster.ports[broker]["amqp"], credentials=login, ssl_options=tls)
    with pika.BlockingConnection(parameters) as connection:
        yield connection.channel()


def producer(cluster: Cluster, settings: dict[str, str] | None = None) -> Producer:
    def check(error: object, _message: object) -> None:
        assert error is None, error

    return Producer(cluster.kafka() | {"enable.idempotence": True, "on_delivery": check} | (settings or {}))


def values(cluster: Cluster, topic: str, group: str) -> Iterator[list[bytes]]:
    consumer = Consumer(cluster.kafka() | {"group.id": group, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    with contextlib.closing(consumer):
        while True:
            messages = consumer.consume(5000, 0.1)
            assert not any(message.error() for message in messages), [message.error() for message in messages]
            yield [message.value() or b"" for message in messages]


def write_events(cluster: Cluster) -> Iterator[int]:
    """Also a compacted topic, whose keys come and go. A new producer takes over each minute."""
    numbers = itertools.count()
    while True:
        writer = producer(cluster)
        try:
            for _ in range(600):
                for number in itertools.islice(numbers, 100):
                    writer.produce("events", json.dumps({"n": number, "pad": "x" * 200}), str(number % KEYS))
                    if number % 4 == 0:
                        writer.produce("state", b"x" * 200, str(number // 40 + random.randrange(KEYS)))
                    if number % 40 == 0:
                        writer.produce("state", None, str(number // 40 - 1))
                writer.poll(0)
                yield 100
        finally:
            assert writer.flush(WAIT_SECONDS_MAX) == 0


def check_events(topic: str, is_expected: Callable[[int], bool]) -> Load:
    """Each key's events arrive once and in order."""

    def load(cluster: Cluster) -> Iterator[int]:
        due = list(range(KEYS))
        for batch in values(cluster, topic, f"{topic}-checker"):
            for number in (json.loads(value)["n"] for value in batch):
                assert number == due[number % KEYS] and is_expected(number), f"{topic}: {number}, not {due[number % KEYS]}"
                due[number % KEYS] += KEYS
            yield len(batch)

    return load


def transact(cluster: Cluster) -> Iterator[int]:
    writer = producer(cluster, {"transactional.id": "ledger"})
    writer.init_transactions(WAIT_SECONDS_MAX)
    for number in itertools.count():
        is_kept = number % 10 != 0
        writer.begin_transaction()
        for partition in range(4):
            writer.produce("ledger", (b"kept" if is_kept else b"aborted").ljust(200), partition=partition)
        writer.flush(WAIT_SECONDS_MAX)
        (writer.commit_transaction if is_kept else writer.abort_transaction)(WAIT_SECONDS_MAX)
        yield 1


def check_ledger(cluster: Cluster) -> Iterator[int]:
    for batch in values(cluster, "ledger", "ledger-checker"):
        assert all(value.startswith(b"kept") for value in batch), "an aborted record was read"
        yield len(batch)


def publish_orders(cluster: Cluster) -> Iterator[int]:
    """Through each broker in turn, with a confirm for each message."""
    numbers, persistent = itertools.count(), pika.BasicProperties(delivery_mode=2)
    for broker in itertools.cycle(BROKERS):
        with amqp(cluster, broker) as channel:
            channel.confirm_delivery()
            for _ in range(200):
                for number in itertools.islice(numbers, 5):
                    channel.basic_publish("orders", "order.new", str(number).ljust(4096), persistent, mandatory=True)
                yield 5


def work(queue: str, is_numbered: bool) -> Load:
    """Rejects one message in a hundred. Numbered messages must arrive once and in order."""

    def load(cluster: Cluster) -> Iterator[int]:
        with amqp(cluster, 1) as channel:
            channel.basic_qos(prefetch_count=100)
            for delivery, _, body in channel.consume(queue, inactivity_timeout=1):
                assert not (delivery and is_numbered) or int(body) == delivery.delivery_tag - 1, (delivery, body.strip())
                if delivery and delivery.delivery_tag % 100 == 0:
                    channel.basic_reject(delivery.delivery_tag, requeue=False)
                elif delivery:
                    channel.basic_ack(delivery.delivery_tag)
                yield int(delivery is not None)

    return load


def come_and_go(cluster: Cluster) -> Iterator[int]:
    """Topics, groups, queues, users and connections with ever new names, over gRPC and AMQP."""
    for number in itertools.count():
        name, lines = f"brief-{number}", "".join(f"{line}\n" for line in range(100))
        cluster.strand(f"topic create {name} --partitions 2")
        cluster.strand(f"produce {name}", stdin=lines)
        read = cluster.strand(f"consume {name} --group {name} --from-beginning --until-end")
        assert collections.Counter(read.split()) == collections.Counter(lines.split())
        cluster.strand(f"topic delete {name} --yes")
        cluster.strand("produce visits --schema", stdin=json.dumps({"id": number}))
        cluster.strand(f"security user add {name}")
        cluster.strand(f"security user delete {name} --yes")
        with amqp(cluster, number % len(BROKERS)) as channel:
            reply = channel.queue_declare("", exclusive=True).method.queue
            channel.basic_publish("", reply, b"reply")
            assert next(channel.consume(reply, auto_ack=True, inactivity_timeout=WAIT_SECONDS_MAX))[2] == b"reply"
        yield 1


def watch(cluster: Cluster) -> Iterator[int]:
    paths = {"http": "/metrics", "management": "/api/queues", "registry": "/subjects/visits-value/versions/latest"}
    for broker in itertools.cycle(BROKERS):
        for listener, path in paths.items():
            assert cluster.get(cluster.addresses(listener)[broker], path)
        cluster.strand("group list")
        yield 1


def expected(counts: collections.Counter[str]) -> dict[str, int]:
    """What each reader must have got once the writers have stopped."""
    events, transactions = range(counts["events written"]), range(counts["transactions"])
    return {
        "events read": len(events),
        "outputs read": len(events) - len(events[::1000]),
        "outputs worked on": len(events[::10]) - len(events[::1000]),
        "committed records read": 4 * (len(transactions) - len(transactions[::10])),
        "orders worked on": counts["orders confirmed"],
    }


# Each load, and the seconds from one of its steps to the next.
LOADS: dict[str, tuple[Load, float]] = {
    "events written": (write_events, 0.1),
    "events read": (check_events("events", lambda _: True), 0),
    "outputs read": (check_events("slim", lambda number: number % 1000 != 0), 0),
    "outputs worked on": (work("picked", is_numbered=False), 0),
    "transactions": (transact, 0.2),
    "committed records read": (check_ledger, 0),
    "orders confirmed": (publish_orders, 0.1),
    "orders worked on": (work("orders", is_numbered=True), 0),
    "short-lived topics, groups, users and queues": (come_and_go, 3),
    "scrapes": (watch, 3),
}
