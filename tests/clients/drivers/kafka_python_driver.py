"""Drives kafka-python."""

import logging
import sys

import kafka
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition
from kafka.admin import ConfigResource
from kafka.errors import KafkaError, for_code
from kafka.net.sasl.oauth import AbstractTokenProvider

from line_loop import error_of, record_of, serve, to_bytes
from security_settings import for_pure_python, raise_logged_failures

TIMEOUT_S = 120
OFFSETS = {"earliest": -2, "latest": -1}


class Token(AbstractTokenProvider):
    def __init__(self, value):
        self.value = value

    def token(self):
        return self.value


class KafkaPython:
    def __init__(self, bootstrap):
        self.connection = self.plain = {"bootstrap_servers": bootstrap.split(",")}
        self.lazy_admin = None

    def about(self):
        return {
            "version": kafka.__version__,
            "codecs": ["none", "gzip", "snappy", "lz4", "zstd"],
            "protocols": ["classic"],
            "lacks": ["null headers", "records without key and value"],
        }

    def secure(self, **security):
        self.connection = self.plain | for_pure_python(Token, **security)

    def open_producer(self, acks, codec, idempotent, transactional_id=None):
        self.is_told_offsets = acks != "0"  # With acks=0, kafka-python invents offsets.
        self.producer = KafkaProducer(
            **self.connection,
            acks=acks if acks == "all" else int(acks),
            compression_type=None if codec == "none" else codec,
            enable_idempotence=idempotent,
            transactional_id=transactional_id,
        )
        if transactional_id:
            self.producer.init_transactions()

    def send(self, topic, records):
        futures = [
            self.producer.send(
                topic,
                partition=record["partition"],
                key=to_bytes(record["key"]),
                value=to_bytes(record["value"]),
                headers=[(name, to_bytes(value)) for name, value in record["headers"]],
                timestamp_ms=record["timestamp"],
            )
            for record in records
        ]
        offsets = [future.get(TIMEOUT_S).offset for future in futures]
        return {"offsets": offsets if self.is_told_offsets else [None] * len(offsets)}

    def begin_transaction(self):
        self.producer.begin_transaction()

    def send_offsets(self, topic, group, offset):
        self.producer.send_offsets_to_transaction({TopicPartition(topic, 0): OffsetAndMetadata(offset, "", -1)}, self.consumer.group_metadata())

    def end_transaction(self, commit):
        if commit:
            self.producer.commit_transaction()
        else:
            self.producer.abort_transaction()

    def close_producer(self):
        self.producer.close(TIMEOUT_S)

    def open_consumer(self, topic, group, reset, protocol, isolation="read_uncommitted", fetch_bytes=1 << 20):
        self.consumer = KafkaConsumer(
            **self.connection,
            group_id=group,
            auto_offset_reset=reset,
            enable_auto_commit=False,
            check_crcs=True,
            isolation_level=isolation,
            max_partition_fetch_bytes=fetch_bytes,
            session_timeout_ms=6_000,
            heartbeat_interval_ms=500,
        )
        if group:
            self.consumer.subscribe([topic])
        else:
            places = [TopicPartition(topic, partition) for partition in self.consumer.partitions_for_topic(topic)]
            self.consumer.assign(places)
            for place in places:
                self.consumer.seek(place, 0)

    def poll(self, max_wait_ms):
        try:
            found = self.consumer.poll(max_wait_ms)
        except KafkaError as error:
            return {"records": [], "errors": [error_of(type(error).__name__, str(error))["error"]]}
        records = [
            record_of(r.partition, r.offset, r.timestamp, r.key, r.value, r.headers)
            for part in found.values()
            for r in part
        ]
        return {"records": records, "errors": []}

    def position(self, topic, partition):
        return {"offset": self.consumer.position(TopicPartition(topic, partition))}

    def commit(self):
        self.consumer.commit()

    def close_consumer(self):
        self.consumer.close()

    @property
    def admin(self):
        self.lazy_admin = self.lazy_admin or KafkaAdminClient(**self.connection)
        return self.lazy_admin

    def create_topic(self, topic, partitions, configs):
        self.admin.create_topics({topic: {"num_partitions": partitions, "configs": configs}})

    def describe_topic(self, topic):
        [found] = self.admin.describe_topics([topic])
        if found["error_code"]:
            raise for_code(found["error_code"])(topic)
        return {"partitions": len(found["partitions"])}

    def delete_topic(self, topic):
        self.admin.delete_topics([topic])

    def add_partitions(self, topic, total):
        self.admin.create_partitions({topic: total})

    def describe_configs(self, topic):
        found = self.admin.describe_configs([ConfigResource("topic", topic)], config_filter="all")["topic"][topic]
        is_set = lambda entry: entry["config_source"] == "DYNAMIC_TOPIC_CONFIG"
        return {name: {"value": entry["value"], "is_set": is_set(entry)} for name, entry in found.items()}

    def set_config(self, topic, name, value):
        self.expect_ok(self.admin.alter_configs([ConfigResource("topic", topic, {name: value})])["topic"])

    def delete_config(self, topic, name):
        self.expect_ok(self.admin.reset_configs([ConfigResource("topic", topic, {name: None})])["topic"])

    def list_groups(self):
        return {"groups": [group["group_id"] for group in self.admin.list_groups()]}

    def describe_group(self, group):
        found = self.admin.describe_groups([group])[group]
        return {"state": found["group_state"], "members": len(found["members"])}

    def committed(self, group, topic):
        found = self.admin.list_group_offsets([group])[group]
        return {"offsets": {place.partition: at.offset for place, at in found.items() if place.topic == topic}}

    def delete_group(self, group):
        self.expect_ok(self.admin.delete_groups([group]))

    def list_offsets(self, topic, partition, at):
        place = TopicPartition(topic, partition)
        return {"offset": self.admin.list_partition_offsets({place: OFFSETS.get(at, at)})[place].offset}

    def delete_records(self, topic, partition, before):
        self.admin.delete_records({TopicPartition(topic, partition): before})

    def expect_ok(self, results):
        """Some calls return errors instead of raising them."""
        for result in results.values():
            if result != "OK":
                raise RuntimeError(result)


logging.basicConfig(stream=sys.stderr, level=logging.WARNING)
raise_logged_failures("kafka.net.manager", "Bootstrap connection to")
serve(KafkaPython(sys.argv[1]))
