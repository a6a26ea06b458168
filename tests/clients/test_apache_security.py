"""Apache Kafka's tools manage a closed broker, with the client files that `strand security` writes."""

import unittest

from apache.jvm import Jvm, require_installed
from apache.tools import Tools
from closed_broker import ClosedBroker, Files


class SecurityTools(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        require_installed()
        jvm = cls.enterClassContext(Jvm("Tools"))
        cls.files = cls.enterClassContext(Files())
        cls.broker = cls.enterClassContext(ClosedBroker(cls.files))
        cls.tools = Tools(jvm, cls.broker.kafka)
        cls.as_admin = cls.client_file("user add operator --admin")

    @classmethod
    def client_file(cls, command):
        """Runs a command of `strand security` that writes one, and returns the tools' flag for it."""
        path = cls.files.new_path(".properties")
        cls.broker.run(f"security {command} --kafka-to {path}")
        return f"--command-config {path}"

    def rules(self, who):
        return {(rule["permission"], rule["operation"], rule["name"]) for rule in self.broker.json(f"security rules {who}")}

    def test_the_files_for_a_password_a_token_and_a_certificate_work_unchanged(self):
        for command in ["user password", "token create", "cert"]:
            with self.subTest(command):
                name = f"by-{command.split()[0]}"
                self.broker.run(f"topic create {name}")
                self.broker.add_user(name, f"read,write topic {name}", f"read group {name}")
                config = self.client_file(f"{command} {name}")
                self.tools.succeed(f"kafka-console-producer {config} --topic {name}", stdin="hello\n")
                consumer = f"kafka-console-consumer {config} --topic {name} --group {name}"
                self.tools.succeed(f"{consumer} --from-beginning --max-messages 1", "^hello$")
                self.tools.succeed(f"kafka-topics {config} --list", rf"\A{name}\n\Z")

    def test_rules_of_kafka_acls_and_of_strand_are_the_same(self):
        tools, acls = self.tools, f"kafka-acls {self.as_admin}"
        as_ada = self.client_file("user add ada")
        self.broker.run("topic create orders-1")
        tools.succeed(f"kafka-topics {as_ada} --list", r"\A\s*\Z")
        tools.fail(f"kafka-acls {as_ada} --list", "ClusterAuthorizationException")

        prefixed = "--topic orders- --resource-pattern-type prefixed"
        tools.succeed(f"{acls} --add --allow-principal User:ada --producer {prefixed}")
        tools.succeed(f"{acls} --add --deny-principal User:ada --operation Write --topic orders-2")
        allowed = {("allow", operation, "orders-") for operation in ["write", "describe", "create"]}
        self.assertEqual(self.rules("ada"), allowed | {("deny", "write", "orders-2")})
        tools.succeed(f"kafka-topics {as_ada} --list", "^orders-1$")

        self.broker.run("security allow role:billing read group invoices --host 127.0.0.2")
        shown = r"principal=Role:billing, host=127\.0\.0\.2, operation=READ, permissionType=ALLOW"
        tools.succeed(f"{acls} --list --group invoices", shown)

        tools.succeed(f"{acls} --remove --force --allow-principal User:ada --producer {prefixed}")
        self.assertEqual(self.rules("ada"), {("deny", "write", "orders-2")})
        tools.succeed(f"kafka-topics {as_ada} --list", r"\A\s*\Z")

    def test_a_user_of_kafka_configs_logs_in_and_is_shown_by_strand(self):
        tools, configs = self.tools, f"kafka-configs {self.as_admin} --entity-type users"
        tools.succeed(f"{configs} --entity-name bob --alter --add-config SCRAM-SHA-256=[iterations=8192,password=secret]")
        tools.succeed(f"{configs} --entity-name bob --describe", "SCRAM-SHA-256=iterations=8192")
        self.assertIn({"user": "bob", "roles": [], "tags": [], "mechanisms": ["SCRAM-SHA-256"]}, self.broker.json("security user list"))
        # SCRAM works without TLS too.
        as_bob = "--command-config " + self.files.write(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n"
            'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="bob" password="secret";'
        )
        tools.succeed(f"kafka-cluster cluster-id {as_bob}", "Cluster ID")

        tools.succeed(f"{configs} --entity-name bob --alter --delete-config SCRAM-SHA-256")
        self.assertIn({"user": "bob", "roles": [], "tags": [], "mechanisms": []}, self.broker.json("security user list"))
        tools.fail(f"kafka-cluster cluster-id {as_bob}", "login failed")
        tools.succeed(f"{configs} --describe", "'operator' are SCRAM-SHA-256=iterations=4096, SCRAM-SHA-512=iterations=4096")

    def test_quotas_of_kafka_configs_and_of_strand_are_the_same(self):
        tools, configs = self.tools, f"kafka-configs {self.as_admin}"
        both = "--entity-type users --entity-name carol --entity-type clients --entity-name loader"
        tools.succeed(f"{configs} {both} --alter --add-config producer_byte_rate=1048576,request_percentage=50")
        found = self.broker.json("security quota list")
        self.assertEqual(
            [(quota["user"], quota["client_id"], quota["key"], quota["rate"]) for quota in found],
            [("carol", "loader", "producer_byte_rate", 1_048_576), ("carol", "loader", "request_percentage", 50)],
        )
        tools.succeed(f"{configs} {both} --alter --delete-config producer_byte_rate,request_percentage")
        self.assertEqual(self.broker.json("security quota list"), [])

        self.broker.run("security quota set --each-client-id --fetch 2MiB")
        self.addCleanup(self.broker.run, "security quota remove --each-client-id")
        tools.succeed(f"{configs} --entity-type clients --entity-default --describe", "consumer_byte_rate=2097152")
