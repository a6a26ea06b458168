"""Measures the broker's CPU seconds per GB with librdkafka on the Kafka port, and with the same
batches over gRPC from Python. Reports the median of alternating rounds. `benches` has baselines and lighter clients."""

import os
import statistics
import threading
from pathlib import Path

import grpc
from confluent_kafka import Consumer, Producer, TopicPartition
from strandline.v1 import consumer_pb2, consumer_pb2_grpc, producer_pb2, producer_pb2_grpc, topic_pb2, topic_pb2_grpc

from broker import Broker

ROUNDS = 5
RECORDS, RECORD_BYTES = 512 << 10, 1 << 10
BATCH_BYTES = 64 << 10
IN_FLIGHT = 64
# Never all: what a producer holds back it sends once it has room.
QUEUE_RECORDS = 100_000
LENGTH = slice(8, 12)


class Costs:
    """Four passes over one broker, each the same records."""

    def __init__(self, broker):
        self.broker = broker
        channel = grpc.insecure_channel(broker.grpc, options=[("grpc.max_receive_message_length", -1)])
        self.topics = topic_pb2_grpc.TopicStub(channel)
        self.producer = producer_pb2_grpc.ProducerStub(channel)
        self.consumer = consumer_pb2_grpc.ConsumerStub(channel)

    def round(self):
        """CPU seconds per GB of each pass, by its name."""
        topics = ["by-kafka", "by-grpc"]
        for name in topics:
            configs = {"durability": "page-cache"}
            self.topics.CreateTopic(topic_pb2.CreateTopicRequest(name=name, partitions=1, configs=configs))
        batches = []
        found = {
            "produce, librdkafka": self.cost(lambda: self.produce_by_kafka(topics[0])),
            "consume, librdkafka": self.cost(lambda: self.consume_by_kafka(topics[0])),
            "consume, gRPC": self.cost(lambda: batches.extend(self.consume_by_grpc(topics[0]))),
            "produce, gRPC": self.cost(lambda: self.produce_by_grpc(topics[1], batches)),
        }
        for name in topics:
            self.topics.DeleteTopic(topic_pb2.DeleteTopicRequest(name=name))
        return found

    def cost(self, work):
        before = self.cpu_seconds()
        work()
        return (self.cpu_seconds() - before) / (RECORDS * RECORD_BYTES / 1e9)

    def cpu_seconds(self):
        fields = Path(f"/proc/{self.broker.process.pid}/stat").read_text().rpartition(")")[2].split()
        return sum(map(int, fields[11:13])) / os.sysconf("SC_CLK_TCK")

    def produce_by_kafka(self, topic):
        settings = {"linger.ms": 20, "batch.size": BATCH_BYTES, "queue.buffering.max.messages": QUEUE_RECORDS}
        producer = Producer({"bootstrap.servers": self.broker.kafka, "acks": "all", **settings})
        refused = []
        told = lambda error, _: refused.append(error) if error else None
        value = os.urandom(RECORD_BYTES)
        for _ in range(RECORDS):
            while True:
                try:
                    producer.produce(topic, value, partition=0, on_delivery=told)
                    break
                except BufferError:
                    producer.poll(0.1)
        if producer.flush(60) or refused:
            raise RuntimeError(f"records were refused: {refused[:1]}")

    def consume_by_kafka(self, topic):
        consumer = Consumer({"bootstrap.servers": self.broker.kafka, "group.id": "cost", "enable.auto.commit": False})
        consumer.assign([TopicPartition(topic, 0, 0)])
        left = RECORDS
        while left:
            found = consumer.consume(min(left, 10_000), timeout=30)
            if not found:
                raise RuntimeError(f"{left} records did not come")
            left -= len(found)
        consumer.close()

    def consume_by_grpc(self, topic):
        """The stored bytes, in pieces of whole batches."""
        start = consumer_pb2.SubscribeStart(
            partitions=[consumer_pb2.FetchPartition(topic=topic, partition=0)],
            credit_bytes=2 * RECORDS * RECORD_BYTES,
            format=consumer_pb2.RECORD_FORMAT_ENCODED,
        )
        responses = self.consumer.Subscribe(iter([consumer_pb2.SubscribeRequest(start=start)]))
        pieces = []
        for response in responses:
            for result in response.results:
                pieces += result.batches
                if result.next_offset == RECORDS:
                    responses.cancel()
                    return pieces
        raise RuntimeError("the broker ended the stream")

    def produce_by_grpc(self, topic, pieces):
        room = threading.Semaphore(IN_FLIGHT)

        def requests():
            for batch in each_batch(pieces):
                room.acquire()
                sent = producer_pb2.ProduceBatch(topic=topic, partition=0, encoded=batch)
                yield producer_pb2.ProduceStreamRequest(batch=sent)

        for response in self.producer.ProduceStream(requests()):
            for result in response.results:
                if result.HasField("error"):
                    raise RuntimeError(f"a batch was refused: {result.error}")
                room.release()


def each_batch(pieces):
    for piece in pieces:
        start = 0
        while start < len(piece):
            length = int.from_bytes(piece[start + LENGTH.start : start + LENGTH.stop], "big")
            end = start + LENGTH.stop + length
            yield piece[start:end]
            start = end


def main():
    with Broker() as broker:
        costs = Costs(broker)
        rounds = [costs.round() for _ in range(ROUNDS)]
    print(f"Broker CPU-s per GB, {RECORD_BYTES} B records in batches of {BATCH_BYTES >> 10} KiB, median of {ROUNDS} (least to most):")
    for name in rounds[0]:
        found = sorted(round[name] for round in rounds)
        print(f"  {name:20} {statistics.median(found):.2f} ({found[0]:.2f} to {found[-1]:.2f})")


if __name__ == "__main__":
    main()
