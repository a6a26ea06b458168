"""The example of docs/use/change-data-capture.md, from a real PostgreSQL and Debezium, while brokers are killed and the table gains columns."""

import decimal
import hashlib
import hmac
import io
import json
import os
import pathlib
import random
import shlex
import tempfile
import unittest
import urllib.request

import fastavro
from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

from apache.connect import SETTINGS, WORKER, rest
from apache.jvm import TARGET, WAIT_S, Jvm
from apache.postgres import Postgres
from broker import Cluster, free_addresses, strand
from pipeline import KILLS
from skips import skip

PAGE = pathlib.Path(__file__).parents[2] / "docs/use/change-data-capture.md"
SEED = int(os.environ.get("STRAND_TEST_SEED", "1"))
SOURCE, PARTITIONS = "shop.public.customers", 3
SECRET = b"the secret of this test"
TABLE = """
CREATE TABLE customers (
    id integer PRIMARY KEY, name text NOT NULL, email text NOT NULL DEFAULT 'hidden@example.com', phone text,
    card text NOT NULL DEFAULT 'hidden', balance numeric(24, 4) NOT NULL, age smallint, born date
);
"""
# Each comes while a broker is dead. The old rows get the default of `points` from the readers' schema.
CHANGES = ["ADD COLUMN city text", "ADD COLUMN points integer NOT NULL DEFAULT 5", "ALTER COLUMN age TYPE bigint"]


class Debezium(unittest.TestCase):
    def setUp(self):
        if not (TARGET / "debezium" / "classes" / "compiled").exists():
            skip("Debezium", "it cannot be installed")
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="strandline-debezium-")))
        self.database = self.enterContext(Postgres())
        # Unoptimised brokers on overloaded cores would hold one election after another.
        self.cluster = Cluster("--election-timeout=8s")
        self.addCleanup(self.cluster.close)
        self.random, self.steps, self.schemas = random.Random(SEED), 0, {}

    def test_the_compacted_topic_equals_the_masked_table(self):
        self.database.run(TABLE)
        self.change_rows()
        with self.start_worker() as worker:
            self.start_connector(worker)
            worker.wait_until("the snapshot has a topic", lambda: SOURCE in strand(self.cluster.grpc, "topic", "list"))
            self.run_example()
            consumer, records = self.read_from_the_beginning(), {}
            self.await_progress(worker, consumer, records)
            for kill in range(max(KILLS, len(CHANGES))):
                self.change_rows()
                self.cluster.kill(kill % 3)
                if kill < len(CHANGES):
                    self.database.run(f"ALTER TABLE customers {CHANGES[kill]}")
                self.await_progress(worker, consumer, records)
                self.cluster.restart(kill % 3)
            worker.wait_until(
                "the topic equals the table", lambda: self.rows(self.read(consumer, records)) == self.masked_table()
            )
        self.assertTrue(any(value is None for value in records.values()), "no row was deleted")

        strand(self.cluster.grpc, "topic", "compact", "customers", "--wait")
        compacted = {}
        consumer = self.read_from_the_beginning(**{"enable.partition.eof": True})
        ends = set()
        while len(ends) < PARTITIONS:
            record = consumer.poll(WAIT_S)
            if record.error():
                ends.add(record.partition())
            else:
                compacted[record.key()] = record.value()
        self.assertEqual(self.rows(compacted), self.masked_table())
        self.assertEqual(
            json.loads(strand(self.cluster.grpc, "transform", "describe", "customers", "--json"))["totals"]["errors"], 0
        )
        versions = [
            self.registry(f"subjects/customers-value/versions/{it}")["schema"]
            for it in self.registry("subjects/customers-value/versions")
        ]
        self.assertEqual(len(versions), 1 + len(CHANGES))
        self.assertIn("hidden", self.registry(f"subjects/{SOURCE}-value/versions/latest")["schema"])
        self.assertEqual([text for text in versions if "hidden" in text or "card" in text], [])

    def start_worker(self):
        [self.rest_address] = free_addresses(1)
        settings = self.home / "worker.properties"
        text = SETTINGS.format(broker=self.cluster.kafka, rest=self.rest_address).replace(
            "replication.factor=1", "replication.factor=3"
        )
        # Apicurio's converter has no manifest by which the worker could find it without a scan.
        settings.write_text(f"{text}plugin.discovery=only_scan\n")
        return Jvm(WORKER, str(settings), jars="debezium")

    def start_connector(self, worker):
        config = {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
            "plugin.name": "pgoutput",
            "database.hostname": "127.0.0.1",
            "database.port": self.database.port,
            "database.user": "postgres",
            "database.dbname": "postgres",
            "topic.prefix": "shop",
            "topic.creation.default.partitions": PARTITIONS,
            "topic.creation.default.replication.factor": 3,
        }
        for part in ["key", "value"]:
            config |= {
                f"{part}.converter": "io.apicurio.registry.utils.converter.AvroConverter",
                f"{part}.converter.schema.registry.url": ",".join(f"http://{address}" for address in self.cluster.registries),
                f"{part}.converter.apicurio.registry.schema-resolver": "RegistryResolver",
                f"{part}.converter.apicurio.registry.as-confluent": True,
                f"{part}.converter.apicurio.registry.headers.enabled": False,
            }
        worker.wait_until("the connector is created", lambda: rest(self.rest_address, "PUT", "shop/config", config))

    def run_example(self):
        _, *arguments = shlex.split(PAGE.read_text().split("```sh\n")[1].split("```")[0].replace("\\\n", ""))
        secret = self.home / "secret"
        secret.write_bytes(SECRET)
        strand(self.cluster.grpc, *arguments, "--hash-key-file", str(secret))

    def change_rows(self):
        """Inserts, updates, deletes and renumbers some of 60 rows. The row 0 counts the calls."""
        self.steps += 1
        pick = self.random.randrange
        columns = self.database.run("SELECT column_name FROM information_schema.columns WHERE table_name = 'customers'").split()
        statements = []
        for _ in range(8):
            id, other = pick(1, 60), pick(1, 60)
            phone = self.random.choice(["NULL", f"'+49 30 {pick(10**7)}'"])
            row = f"{id}, 'Zoë {pick(99)}', '{pick(999)}@example.com', {phone}, '{pick(10**16)}', {pick(10**19)}.{pick(10**4)}, {pick(99)}, '1990-01-{pick(1, 29)}'"
            statements += [
                f"INSERT INTO customers VALUES ({row}) ON CONFLICT (id) DO UPDATE SET email = excluded.email, balance = excluded.balance",
                self.random.choice(
                    [
                        f"DELETE FROM customers WHERE id = {other}",
                        f"UPDATE customers SET id = {other} WHERE id = {id} AND NOT EXISTS (SELECT FROM customers WHERE id = {other})",
                        f"UPDATE customers SET {self.random.choice(['age', *sorted({'city', 'points'} & set(columns))])} = {pick(99)} WHERE id = {other}",
                    ]
                ),
            ]
        statements.append(
            f"INSERT INTO customers (id, name, balance) VALUES (0, '', {self.steps}) ON CONFLICT (id) DO UPDATE SET balance = excluded.balance"
        )
        self.database.run(";".join(statements))

    def await_progress(self, worker, consumer, records):
        """Changes rows until a change from after this call has come out."""
        goal = self.steps + 3

        def step():
            # A busy machine would fall further behind with each wait.
            if self.steps < goal + 5:
                self.change_rows()
            counters = [value for key, value in self.read(consumer, records).items() if key[5:] == b"\0"]
            return counters and self.decoded(counters[0])["balance"] >= goal

        worker.wait_until(f"the change {goal} has come out", step)

    def read_from_the_beginning(self, **settings):
        settings |= {
            "group.id": "test",
            "enable.auto.commit": False,
            "isolation.level": "read_committed",
            "reconnect.backoff.max.ms": 500,
        }
        consumer = Consumer({"bootstrap.servers": self.cluster.kafka, "log_level": 2, **settings})
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition("customers", partition, OFFSET_BEGINNING) for partition in range(PARTITIONS)])
        return consumer

    def read(self, consumer, records):
        """Adds what has arrived to the last values of the keys, as bytes."""
        for record in consumer.consume(10_000, timeout=0):
            self.assertIsNone(record.error())
            records[record.key()] = record.value()
        return records

    def rows(self, records):
        """As a reader sees them that has the subject's latest schema."""
        latest = fastavro.parse_schema(json.loads(self.registry("subjects/customers-value/versions/latest")["schema"]))
        return {self.decoded(key)["id"]: self.decoded(value, latest) for key, value in records.items() if value is not None}

    def masked_table(self):
        query = "SELECT to_jsonb(customers) || jsonb_build_object('born', born - '1970-01-01') FROM customers"
        rows = [json.loads(line, parse_float=decimal.Decimal) for line in self.database.run(query).splitlines()]
        for row in rows:
            row["email"] = hmac.new(SECRET, row["email"].encode(), hashlib.sha256).hexdigest()
            row["phone"] = row["phone"] and row["phone"][-4:].rjust(len(row["phone"]), "*")
            del row["card"]
        return {row["id"]: row for row in rows}

    def decoded(self, framed, reader=None):
        id = int.from_bytes(framed[1:5])
        if id not in self.schemas:
            self.schemas[id] = fastavro.parse_schema(json.loads(self.registry(f"schemas/ids/{id}")["schema"]))
        return fastavro.schemaless_reader(io.BytesIO(framed[5:]), self.schemas[id], reader)

    def registry(self, path):
        """Asks the brokers in turn, since one may be dead or without a leader."""
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for address in self.cluster.registries * 10:
            try:
                with direct.open(f"http://{address}/{path}", timeout=WAIT_S) as response:
                    return json.load(response)
            except OSError as error:
                failure = error
        raise failure
