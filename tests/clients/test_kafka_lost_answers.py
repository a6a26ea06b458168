"""After an abort, librdkafka uses the sequence numbers of its unanswered batches again."""

import contextlib
import socket
import threading
import unittest

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from broker import Broker, free_addresses, strand
from peer_links import CHUNK_BYTES, endpoint
from scenario import AGAINST
from test_kafka_cut_off import QUIET, WAIT_S, wait_until

UNANSWERED = b"unanswered"


@unittest.skipIf(AGAINST, "only a broker of one's own can advertise a proxy")
class LostAnswers(unittest.TestCase):
    def test_a_committed_transaction_is_whole_after_an_abort_beside_an_unanswered_batch(self):
        (advertised,) = free_addresses(1)
        broker = self.enterContext(Broker("--advertise-kafka", advertised))
        proxy = Proxy(advertised, broker.kafka)
        self.addCleanup(proxy.close)
        strand(broker.grpc, "topic", "create", "paid", "--partitions", "1")
        producer = Producer({**QUIET, "bootstrap.servers": advertised, "transactional.id": "payer", "socket.timeout.ms": 1500})
        producer.init_transactions(WAIT_S)
        commit(producer, b"first")

        producer.begin_transaction()
        producer.produce("paid", UNANSWERED)
        self.assertTrue(proxy.has_dropped.wait(WAIT_S))
        # The abort fails until the batch's request has timed out.
        wait_until("the transaction is aborted", lambda: producer.abort_transaction(1) is None)

        try:
            commit(producer, b"second")
        except KafkaException as failure:
            self.assertTrue(failure.args[0].txn_requires_abort(), failure)
            producer.abort_transaction(WAIT_S)
            commit(producer, b"second")
        consumer = Consumer({**QUIET, "bootstrap.servers": advertised, "group.id": "readers"})
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition("paid", 0, 0)])
        self.assertEqual([record.value() for record in consumer.consume(2, WAIT_S)], [b"first", b"second"])


def commit(producer, value):
    producer.begin_transaction()
    producer.produce("paid", value)
    producer.commit_transaction(WAIT_S)


class Proxy:
    """Drops a connection's answers once it has carried `UNANSWERED`."""

    def __init__(self, listened, target):
        self.server = socket.create_server(endpoint(listened))
        self.has_dropped = threading.Event()
        self.target = endpoint(target)
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.server.shutdown(socket.SHUT_RDWR)
        self.server.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, _ = self.server.accept()
                threading.Thread(target=self.relay, args=(client,), daemon=True).start()

    def relay(self, client):
        is_muted = threading.Event()
        with contextlib.suppress(OSError), client, socket.create_connection(self.target) as broker:
            threading.Thread(target=self.answer, args=(broker, client, is_muted), daemon=True).start()
            while chunk := client.recv(CHUNK_BYTES):
                if UNANSWERED in chunk:
                    is_muted.set()
                broker.sendall(chunk)

    def answer(self, broker, client, is_muted):
        with contextlib.suppress(OSError):
            while chunk := broker.recv(CHUNK_BYTES):
                if is_muted.is_set():
                    self.has_dropped.set()
                else:
                    client.sendall(chunk)
