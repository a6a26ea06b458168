"""Drives confluent-kafka, which is librdkafka for Python."""

import functools
import sys
import time

import confluent_kafka
from confluent_kafka import (
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
    admin,
)

from line_loop import error_of, record_of, serve, to_bytes
from security_settings import for_librdkafka

TIMEOUT_S = 30
# When librdkafka should ask for a token again. The broker goes by the token's own expiry.
TOKEN_LIFETIME_S = 3_600
SOURCE_OF_SET = admin.ConfigSource.DYNAMIC_TOPIC_CONFIG.value


class Events:
    """What librdkafka reports about one producer or consumer through callbacks."""

    def __init__(self):
        self.failed_logins = []
        self.throttle_max_s = 0
        self.callbacks = {"error_cb": self.on_error, "throttle_cb": self.on_throttle}

    def on_error(self, error):
        print(error, file=sys.stderr)
        if error.code() in (KafkaError._AUTHENTICATION, KafkaError._SSL):
            self.failed_logins.append(error)

    def on_throttle(self, event):
        self.throttle_max_s = max(self.throttle_max_s, event.throttle_time)


class ConfluentKafka:
    def __init__(self, bootstrap):
        self.connection = self.plain = {"bootstrap.servers": bootstrap}

    @functools.cached_property
    def admin(self):
        return admin.AdminClient(self.connection)

    def about(self):
        return {
            "version": f"{confluent_kafka.version()} (librdkafka {confluent_kafka.libversion()[0]})",
            "codecs": ["none", "gzip", "snappy", "lz4", "zstd"],
            "protocols": ["classic", "consumer"],
        }

    def secure(self, **security):
        self.connection = self.plain | for_librdkafka(**security)
        if security["mechanism"] == "OAUTHBEARER":
            self.connection["oauth_cb"] = lambda _: (security["secret"], time.time() + TOKEN_LIFETIME_S)

    def open_producer(self, acks, codec, idempotent, transactional_id=None, timeout_ms=None):
        settings = {"acks": acks, "compression.type": codec, "enable.idempotence": idempotent}
        if transactional_id:
            settings["transactional.id"] = transactional_id
        if timeout_ms:
            settings |= dict.fromkeys(["socket.timeout.ms", "request.timeout.ms", "api.version.request.timeout.ms"], timeout_ms)
            settings |= {"message.timeout.ms": 2 * timeout_ms, "reconnect.backoff.max.ms": timeout_ms}
        self.producer_events = Events()
        self.producer = Producer(self.connection | self.producer_events.callbacks | settings)
        if transactional_id:
            self.producer.init_transactions()

    def send(self, topic, records):
        reports = [None] * len(records)

        def reporter(place):
            return lambda error, message: reports.__setitem__(place, (error, message.offset()))

        for place, record in enumerate(records):
            self.producer.produce(
                topic,
                partition=record["partition"],
                key=to_bytes(record["key"]),
                value=to_bytes(record["value"]),
                headers=[(name, to_bytes(value)) for name, value in record["headers"]],
                timestamp=record["timestamp"] or 0,
                on_delivery=reporter(place),
            )
        while self.producer.flush(0.1):
            # librdkafka itself retries until the records time out.
            if self.producer_events.failed_logins:
                self.producer.purge()
                raise KafkaException(self.producer_events.failed_logins[0])
        for error, _ in reports:
            if error:
                raise KafkaException(error)
        return {"offsets": [None if offset is None or offset < 0 else offset for _, offset in reports]}

    def begin_transaction(self):
        self.producer.begin_transaction()

    def send_offsets(self, topic, group, offset):
        self.producer.send_offsets_to_transaction([TopicPartition(topic, 0, offset)], self.consumer.consumer_group_metadata())

    def end_transaction(self, commit):
        if commit:
            self.producer.commit_transaction()
        else:
            self.producer.abort_transaction()

    def producer_throttle(self):
        return {"max_ms": self.producer_events.throttle_max_s * 1000}

    def close_producer(self):
        self.producer.flush()
        del self.producer

    def open_consumer(self, topic, group, reset, protocol, isolation="read_committed", fetch_bytes=1 << 20):
        settings = {"enable.auto.commit": False, "check.crcs": True, "group.id": group or "none"}
        settings |= {"isolation.level": isolation, "max.partition.fetch.bytes": fetch_bytes}
        settings["auto.offset.reset"] = "error" if reset == "none" else reset
        if protocol == "consumer":
            settings["group.protocol"] = "consumer"
        else:
            settings |= {"session.timeout.ms": 6_000, "heartbeat.interval.ms": 500}
        self.consumer_events = Events()
        self.consumer = Consumer(self.connection | self.consumer_events.callbacks | settings)
        if group:
            self.consumer.subscribe([topic])
        else:
            partitions = self.consumer.list_topics(topic, TIMEOUT_S).topics[topic].partitions
            self.consumer.assign([TopicPartition(topic, partition, 0) for partition in partitions])

    def poll(self, max_wait_ms):
        first = self.consumer.poll(max_wait_ms / 1000)
        # A message without a value counts as false.
        messages = [] if first is None else [first, *self.consumer.consume(1_000, 0)]
        errors = [message.error() for message in messages if message.error()] + self.consumer_events.failed_logins
        return {
            "records": [
                record_of(m.partition(), m.offset(), m.timestamp()[1], m.key(), m.value(), m.headers())
                for m in messages
                if not m.error()
            ],
            "errors": [error_of(error.name(), error.str())["error"] for error in errors],
        }

    def consumer_throttle(self):
        return {"max_ms": self.consumer_events.throttle_max_s * 1000}

    def assignment(self):
        return {"partitions": [place.partition for place in self.consumer.assignment()]}

    def position(self, topic, partition):
        [place] = self.consumer.position([TopicPartition(topic, partition)])
        return {"offset": place.offset if place.offset >= 0 else None}

    def commit(self):
        try:
            self.consumer.commit(asynchronous=False)
        except KafkaException as error:
            if error.args[0].name() != "_NO_OFFSET":  # There was nothing new.
                raise

    def close_consumer(self):
        self.consumer.close()

    def create_topic(self, topic, partitions, configs):
        new = admin.NewTopic(topic, partitions, config=configs)
        self.wait(self.admin.create_topics([new]))

    def describe_topic(self, topic):
        found = self.wait(self.admin.describe_topics(confluent_kafka.TopicCollection([topic])))
        return {"partitions": len(found.partitions)}

    def describe_partitions(self, topic):
        partitions = self.admin.list_topics(topic, TIMEOUT_S).topics[topic].partitions
        found = [partitions[number] for number in sorted(partitions)]
        return {"leaders": [partition.leader for partition in found], "in_sync": [len(partition.isrs) for partition in found]}

    def delete_topic(self, topic):
        self.wait(self.admin.delete_topics([topic]))

    def add_partitions(self, topic, total):
        self.wait(self.admin.create_partitions([admin.NewPartitions(topic, total)]))

    def describe_configs(self, topic):
        found = self.wait(self.admin.describe_configs([admin.ConfigResource("topic", topic)]))
        return {name: {"value": entry.value, "is_set": entry.source == SOURCE_OF_SET} for name, entry in found.items()}

    def set_config(self, topic, name, value):
        self.alter(topic, admin.ConfigEntry(name, value, incremental_operation=admin.AlterConfigOpType.SET))

    def delete_config(self, topic, name):
        self.alter(topic, admin.ConfigEntry(name, None, incremental_operation=admin.AlterConfigOpType.DELETE))

    def alter(self, topic, entry):
        resource = admin.ConfigResource("topic", topic, incremental_configs=[entry])
        self.wait(self.admin.incremental_alter_configs([resource]))

    def list_groups(self):
        return {"groups": [group.group_id for group in self.admin.list_consumer_groups().result(TIMEOUT_S).valid]}

    def describe_group(self, group):
        found = self.wait(self.admin.describe_consumer_groups([group]))
        return {"state": found.state.name, "members": len(found.members)}

    def committed(self, group, topic):
        found = self.wait(self.admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)]))
        return {"offsets": {place.partition: place.offset for place in found.topic_partitions if place.topic == topic}}

    def delete_group(self, group):
        self.wait(self.admin.delete_consumer_groups([group]))

    def list_offsets(self, topic, partition, at):
        specs = {"earliest": admin.OffsetSpec.earliest, "latest": admin.OffsetSpec.latest}
        spec = specs[at]() if at in specs else admin.OffsetSpec.for_timestamp(at)
        found = self.wait(self.admin.list_offsets({TopicPartition(topic, partition): spec}))
        return {"offset": found.offset}

    def delete_records(self, topic, partition, before):
        self.wait(self.admin.delete_records([TopicPartition(topic, partition, before)]))

    def authorized_operations(self, topic, group):
        asked = {"include_authorized_operations": True}
        found = {
            "topic": self.wait(self.admin.describe_topics(confluent_kafka.TopicCollection([topic]), **asked)),
            "group": self.wait(self.admin.describe_consumer_groups([group], **asked)),
            "cluster": self.admin.describe_cluster(**asked).result(TIMEOUT_S),
        }
        return {resource: [allowed.name for allowed in one.authorized_operations] for resource, one in found.items()}

    def wait(self, futures):
        """Returns the result of a batch call with a single item."""
        [future] = futures.values()
        return future.result(TIMEOUT_S)


def code_of(error):
    return error.args[0].name() if isinstance(error, KafkaException) else type(error).__name__


serve(ConfluentKafka(sys.argv[1]), code_of)
