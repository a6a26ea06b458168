"""Drives aiokafka."""

import asyncio
import logging
import sys
import threading

import aiokafka
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.abc import AbstractTokenProvider
from aiokafka.admin import AIOKafkaAdminClient, NewPartitions, NewTopic, RecordsToDelete
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType
from aiokafka.errors import KafkaError, for_code

from line_loop import error_of, record_of, serve, to_bytes
from security_settings import for_pure_python, raise_logged_failures

SOURCE_OF_SET = 1


class Token(AbstractTokenProvider):
    def __init__(self, value):
        self.value = value

    async def token(self):
        return self.value


class AioKafka:
    def __init__(self, bootstrap):
        self.connection = self.plain = {"bootstrap_servers": bootstrap}
        self.lazy_admin = None

    async def about(self):
        return {
            "version": aiokafka.__version__,
            "codecs": ["none", "gzip", "snappy", "lz4", "zstd"],
            "protocols": ["classic"],
            "lacks": ["records without key and value"],
        }

    async def secure(self, **security):
        self.connection = self.plain | for_pure_python(Token, **security)

    async def open_producer(self, acks, codec, idempotent, transactional_id=None):
        self.producer = AIOKafkaProducer(
            **self.connection,
            acks=acks if acks == "all" else int(acks),
            compression_type=None if codec == "none" else codec,
            enable_idempotence=idempotent,
            transactional_id=transactional_id,
        )
        await self.producer.start()

    async def send(self, topic, records):
        futures = [
            await self.producer.send(
                topic,
                partition=record["partition"],
                key=to_bytes(record["key"]),
                value=to_bytes(record["value"]),
                headers=[(name, to_bytes(value)) for name, value in record["headers"]],
                timestamp_ms=record["timestamp"],
            )
            for record in records
        ]
        sent = await asyncio.gather(*futures)
        return {"offsets": [at.offset if at and at.offset >= 0 else None for at in sent]}

    async def begin_transaction(self):
        await self.producer.begin_transaction()

    async def send_offsets(self, topic, group, offset):
        await self.producer.send_offsets_to_transaction({TopicPartition(topic, 0): offset}, group)

    async def end_transaction(self, commit):
        await (self.producer.commit_transaction() if commit else self.producer.abort_transaction())

    async def close_producer(self):
        await self.producer.stop()

    async def open_consumer(self, topic, group, reset, protocol, isolation="read_uncommitted", fetch_bytes=1 << 20):
        self.consumer = AIOKafkaConsumer(
            **self.connection,
            group_id=group,
            auto_offset_reset=reset,
            enable_auto_commit=False,
            check_crcs=True,
            isolation_level=isolation,
            max_partition_fetch_bytes=fetch_bytes,
            session_timeout_ms=6_000,
            heartbeat_interval_ms=500,
            # aiokafka looks for a briefly missing topic only at this interval. The default is five minutes.
            metadata_max_age_ms=2_000,
        )
        if group:
            self.consumer.subscribe([topic])
        await self.consumer.start()
        if not group:
            count = (await self.describe_topic(topic))["partitions"]
            places = [TopicPartition(topic, partition) for partition in range(count)]
            self.consumer.assign(places)
            for place in places:
                self.consumer.seek(place, 0)

    async def poll(self, max_wait_ms):
        try:
            found = await self.consumer.getmany(timeout_ms=max_wait_ms)
        except KafkaError as error:
            return {"records": [], "errors": [error_of(type(error).__name__, str(error))["error"]]}
        records = [
            record_of(r.partition, r.offset, r.timestamp, r.key, r.value, r.headers)
            for part in found.values()
            for r in part
        ]
        return {"records": records, "errors": []}

    async def position(self, topic, partition):
        return {"offset": await self.consumer.position(TopicPartition(topic, partition))}

    async def commit(self):
        await self.consumer.commit()

    async def close_consumer(self):
        await self.consumer.stop()

    async def admin(self):
        if not self.lazy_admin:
            self.lazy_admin = AIOKafkaAdminClient(**self.connection)
            await self.lazy_admin.start()
        return self.lazy_admin

    async def create_topic(self, topic, partitions, configs):
        answer = await (await self.admin()).create_topics([NewTopic(topic, partitions, -1, {}, configs)])
        expect_ok(*answer.topic_errors[0][1:])

    async def describe_topic(self, topic):
        [found] = await (await self.admin()).describe_topics([topic])
        expect_ok(found["error_code"])
        return {"partitions": len(found["partitions"])}

    async def delete_topic(self, topic):
        answer = await (await self.admin()).delete_topics([topic])
        expect_ok(*answer.topic_error_codes[0][1:])

    async def add_partitions(self, topic, total):
        await (await self.admin()).create_partitions({topic: NewPartitions(total)})

    async def describe_configs(self, topic):
        [answer] = await (await self.admin()).describe_configs([ConfigResource(ConfigResourceType.TOPIC, topic)])
        [[code, message, _, _, entries]] = answer.resources
        expect_ok(code, message)
        return {name: {"value": value, "is_set": source == SOURCE_OF_SET} for name, value, _, source, *_ in entries}

    async def set_config(self, topic, name, value):
        await self.alter(topic, {name: value})

    async def delete_config(self, topic, name):
        await self.alter(topic, {})

    async def alter(self, topic, configs):
        """aiokafka supports only AlterConfigs, which replaces all configs."""
        resource = ConfigResource(ConfigResourceType.TOPIC, topic, configs)
        [answer] = await (await self.admin()).alter_configs([resource])
        expect_ok(*answer.resources[0][:2])

    async def list_groups(self):
        return {"groups": [name for name, _ in await (await self.admin()).list_consumer_groups()]}

    async def describe_group(self, group):
        [answer] = await (await self.admin()).describe_consumer_groups([group])
        [[code, _, state, _, _, members, *_]] = answer.groups
        expect_ok(code)
        return {"state": state, "members": len(members)}

    async def committed(self, group, topic):
        found = await (await self.admin()).list_consumer_group_offsets(group)
        return {"offsets": {place.partition: at.offset for place, at in found.items() if place.topic == topic}}

    async def list_offsets(self, topic, partition, at):
        """Uses a consumer, because aiokafka's admin client cannot list offsets."""
        place = TopicPartition(topic, partition)
        async with AIOKafkaConsumer(**self.connection) as consumer:
            if at == "earliest":
                return {"offset": (await consumer.beginning_offsets([place]))[place]}
            if at == "latest":
                return {"offset": (await consumer.end_offsets([place]))[place]}
            return {"offset": (await consumer.offsets_for_times({place: at}))[place].offset}

    async def delete_records(self, topic, partition, before):
        await (await self.admin()).delete_records({TopicPartition(topic, partition): RecordsToDelete(before)})


class OnLoop:
    """Runs commands on a background event loop, so that heartbeats continue between commands."""

    def __init__(self, driver):
        self.driver = driver
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()

    def __getattr__(self, name):
        method = getattr(self.driver, name)
        return lambda **arguments: asyncio.run_coroutine_threadsafe(method(**arguments), self.loop).result()


def expect_ok(code, message=None):
    """Some calls return errors instead of raising them."""
    if code:
        raise for_code(code)(message or "")


logging.basicConfig(stream=sys.stderr, level=logging.WARNING)
raise_logged_failures("aiokafka", "Unable connect to")
serve(OnLoop(AioKafka(sys.argv[1])))
