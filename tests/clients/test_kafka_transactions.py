"""Each Kafka client commits and aborts transactions, with offsets, and is fenced by its successor."""

from driver import ClientError
from kafka_clients import REFERENCE
from records import record
from scenario import Scenarios, reference, scenario


class ClientTransactions(Scenarios):
    @scenario("transactions")
    def test_only_committed_records_are_read_as_committed(self, client):
        # A run of kcat is one transaction, and takes one partition.
        self.prepare(partitions=1 if client.name == "kcat" else 2)
        self.open_consumer(client, "read_committed")
        written = []
        for codec in client.do("about")["codecs"]:
            self.open_producer(client, codec)
            written += self.begin(client, f"aborted {codec}")
            client.do("end_transaction", commit=False)
            written += (kept := self.begin(client, f"committed {codec}"))
            self.assertEqual(client.do("poll", max_wait_ms=50), {"records": [], "errors": []}, "the transaction is open")
            client.do("end_transaction", commit=True)
            self.assertCountEqual(self.read(client, len(kept)), kept)
            client.do("close_producer")
        client.do("close_consumer")
        self.open_consumer(client, "read_uncommitted")
        self.assertCountEqual(self.read(client, len(written)), written)
        client.do("close_consumer")

    @scenario("transactions")
    def test_a_fenced_producer_commits_nothing(self, client):
        self.prepare()
        self.open_producer(client)
        self.begin(client, "fenced")
        successor = self.start(client.name)
        self.open_producer(successor)
        kept = self.begin(successor, "kept")
        with self.assertRaisesRegex(ClientError, "(?i)fence[ds]|old epoch"):
            client.do("end_transaction", commit=True)
        successor.do("end_transaction", commit=True)
        self.open_consumer(successor, "read_committed")
        self.assertEqual(self.read(successor, len(kept)), kept)
        successor.do("close_consumer")

    @scenario("offsets in transactions")
    def test_offsets_move_only_when_their_transaction_commits(self, client):
        self.prepare()
        source = group = self.create_topic()
        if client.name == "franz-go":
            client.do("open_session", topic=source, group=group, transactional_id=self.topic)
        else:
            self.open_producer(client)
            client.do("open_consumer", topic=source, group=group, reset="earliest", protocol="classic")
        self.addCleanup(client.do, "close_consumer")
        self.witness.do("open_producer", acks="all", codec="none", idempotent=True)

        def committed():
            return reference().do("committed", group=group, topic=source)["offsets"]

        for offset, commit, before in [(1, True, {}), (2, False, {"0": 1})]:
            self.witness.do("send", topic=source, records=[record("input")])
            self.read(client, 1)
            self.begin(client, "output")
            client.do("send_offsets", topic=source, group=group, offset=offset)
            self.assertEqual(committed(), before)
            client.do("end_transaction", commit=commit)
            self.wait_until("the first offset is committed", committed)
        # A transaction begins only after the last one has ended everywhere.
        self.begin(client, "next")
        self.assertEqual(committed(), {"0": 1})
        client.do("end_transaction", commit=False)

    def prepare(self, partitions=1):
        self.topic, self.partitions = self.create_topic(partitions), range(partitions)
        self.witness = self.start(REFERENCE)
        self.open_consumer(self.witness, "read_uncommitted")

    def open_producer(self, client, codec="none"):
        client.do("open_producer", acks="all", codec=codec, idempotent=True, transactional_id=self.topic)

    def open_consumer(self, client, isolation):
        client.do("open_consumer", topic=self.topic, group=None, reset="none", protocol="classic", isolation=isolation)

    def begin(self, client, key):
        """Begins a transaction with a record in each partition, and returns these as they are stored."""
        client.do("begin_transaction")
        # Clients compress only what shrinks.
        client.do("send", topic=self.topic, records=[record("x" * 200, key, partition) for partition in self.partitions])
        stored = self.read(self.witness, len(self.partitions))
        self.assertCountEqual([(one["partition"], one["key"]) for one in stored], [(partition, key) for partition in self.partitions])
        return stored
