"""aio-pika's usual features, on robust connections, and a consumer whose broker is killed."""

import asyncio
import unittest

from aio_pika import DeliveryMode, Message, connect_robust
from aio_pika.exceptions import ChannelNotFoundEntity, DeliveryError, PublishError
from aio_pika.patterns import JsonRPC

from cluster import three_brokers
from servers import strandline

from . import WAIT_SECONDS, url


class Case(unittest.IsolatedAsyncioTestCase):
    async def connect(self, port):
        asyncio.get_running_loop().set_debug(False)
        connection = await connect_robust(url(port))
        self.addAsyncCleanup(connection.close)
        return connection


async def soon(awaitable):
    return await asyncio.wait_for(awaitable, WAIT_SECONDS)


async def publish(channel, key, *bodies):
    """Returns when all are confirmed."""
    for body in bodies:
        await soon(channel.default_exchange.publish(Message(body, delivery_mode=DeliveryMode.PERSISTENT), key))


async def consume(queue):
    inbox = asyncio.Queue()
    await queue.consume(inbox.put)
    return inbox


class Features(Case):
    @classmethod
    def setUpClass(cls):
        cls.port = cls.enterClassContext(strandline()).amqp_port

    async def asyncSetUp(self):
        self.connection = await self.connect(self.port)
        self.channel = await self.connection.channel()

    async def test_a_topic_exchange_routes_to_an_iterator(self):
        exchange = await self.channel.declare_exchange("events", "topic")
        queue = await self.channel.declare_queue(exclusive=True)
        await queue.bind(exchange, "order.*")
        for key in ("user.new", "order.paid"):
            await exchange.publish(Message(key.encode(), headers={"attempt": 1}), key, mandatory=False)
        async with queue.iterator() as messages, (await soon(anext(messages))).process() as message:
            self.assertEqual((message.body, message.headers), (b"order.paid", {"attempt": 1}))

    async def test_a_publisher_hears_of_a_full_queue_and_of_a_missing_route(self):
        channel = await self.connection.channel(on_return_raises=True)
        await channel.declare_queue("short", durable=True, arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
        await publish(channel, "short", b"fits")
        with self.assertRaises(DeliveryError) as refusal:
            await publish(channel, "short", b"too many")
        self.assertEqual(refusal.exception.frame.name, "Basic.Nack")
        with self.assertRaises(PublishError):
            await publish(channel, "nowhere", b"lost")

    async def test_the_prefetch_count_limits_a_consumer(self):
        await self.channel.set_qos(prefetch_count=2)
        queue = await self.channel.declare_queue("limited", durable=True)
        await publish(self.channel, "limited", b"0", b"1", b"2", b"3")
        inbox = await consume(queue)
        held = [await soon(inbox.get()) for _ in range(2)]
        self.assertEqual((await queue.get()).body, b"2")
        await held[0].ack()
        self.assertEqual((await soon(inbox.get())).body, b"3")

    async def test_a_worker_goes_on_after_a_consumer_timeout(self):
        await self.channel.set_qos(prefetch_count=1)
        queue = await self.channel.declare_queue("slow", durable=True, arguments={"x-consumer-timeout": 1000})
        await publish(self.channel, "slow", b"slow")
        inbox = await consume(queue)
        await soon(inbox.get())
        again = await soon(inbox.get())
        self.assertEqual((again.body, again.redelivered), (b"slow", True))
        await again.ack()
        await publish(await self.connection.channel(), "slow", b"next")
        self.assertEqual((await soon(inbox.get())).body, b"next")

    async def test_a_channel_reopens_after_a_refusal(self):
        inbox = await consume(await self.channel.declare_queue("kept", durable=True))
        reopened = asyncio.Event()
        self.channel.reopen_callbacks.add(lambda *_: reopened.set())
        with self.assertRaises(ChannelNotFoundEntity):
            await self.channel.get_queue("missing")
        await soon(reopened.wait())
        await publish(await self.connection.channel(), "kept", b"after")
        self.assertEqual((await soon(inbox.get())).body, b"after")

    async def test_remote_calls_get_their_own_answers(self):
        async def square(*, number):
            return number * number

        server, caller = await JsonRPC.create(self.channel), await JsonRPC.create(await self.connection.channel())
        await server.register("square", square, durable=True)
        answers = await soon(asyncio.gather(*(caller.proxy.square(number=number) for number in range(20))))
        self.assertEqual(answers, [number * number for number in range(20)])


class Kills(Case):
    async def balancer(self, brokers):
        """A port that leads to the first broker that runs: aio-pika takes one address."""

        async def copy(reader, writer):
            try:
                while data := await reader.read(1 << 16):
                    writer.write(data)
            except ConnectionError:
                pass
            finally:
                writer.close()

        async def serve(reader, writer):
            port = next(broker.amqp_port for broker in brokers if broker.process.poll() is None)
            broker_reader, broker_writer = await asyncio.open_connection("127.0.0.1", port)
            await asyncio.gather(copy(reader, broker_writer), copy(broker_reader, writer))

        server = await asyncio.start_server(serve, "127.0.0.1", 0)
        self.addCleanup(server.close)
        return server.sockets[0].getsockname()[1]

    async def test_a_robust_connection_outlives_its_broker(self):
        brokers = self.enterContext(three_brokers())
        connection = await self.connect(await self.balancer(brokers))
        reconnected = asyncio.Event()
        connection.reconnect_callbacks.add(lambda *_: reconnected.set())
        channel = await connection.channel()
        await channel.set_qos(prefetch_count=5)
        jobs = await consume(await channel.declare_queue("jobs", durable=True))
        own_queue = await channel.declare_queue("own", exclusive=True)
        await own_queue.bind("amq.fanout")
        news = await consume(own_queue)
        confirmed = {b"%d" % number for number in range(20)}
        await publish(channel, "jobs", *confirmed)
        for _ in range(5):
            await soon(jobs.get())

        brokers[0].kill()
        await soon(reconnected.wait())
        await publish(channel, "jobs", b"after")
        missing = confirmed | {b"after"}
        while missing:
            message = await soon(jobs.get())
            missing.discard(message.body)
            await message.ack()
        await soon((await channel.get_exchange("amq.fanout")).publish(Message(b"news"), ""))
        self.assertEqual((await soon(news.get())).body, b"news")
