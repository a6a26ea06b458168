"""Each Kafka client logs in by each method, and reports wrong credentials and missing rights as such."""

import contextlib

from closed_broker import security_of
from driver import ClientError
from issuers import Authority, IdentityProvider
from secure_scenario import SecureScenarios, commit, consumer, producer, read, send

VALUES = ["one", "two", "three"]
# The clients' own errors, by their codes or messages. No pattern matches a timeout.
UNTRUSTED_BROKER = r"(?i)certificate.verify.failed|SslAuthenticationException|unknown authority|unable to verify"
FAILED_LOGIN = r"login failed"
TOPIC_REFUSED = r"(?i)topic.?authorization|not authorized to access (this )?topic"
GROUP_REFUSED = r"(?i)group.?authorization|not authorized to access (this )?group|not allowed to describe group"


class Logins(SecureScenarios):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # The least that Kafka requires. Anonymous clients have other topics, so a login that has no effect fails.
        cls.broker.add_user("writer", "write topic private-*")
        cls.broker.add_user("reader", "read topic private-*", "read group private-*")
        cls.broker.allow("anonymous", "read,write topic public-*", "read group public-*")
        cls.broker.run("topic create forbidden")

    def test_tls_without_a_login(self):
        self.check_method("TLS", security_of(self.files.write(Authority("Other CA").pem)), UNTRUSTED_BROKER, prefix="public")

    def test_a_client_certificate(self):
        self.broker.add_user("former", "write topic private-*")
        of_deleted_user = self.broker.security("mTLS", "former")
        self.broker.run("security user delete former --yes")
        # Such a certificate leaves the client anonymous.
        self.check_method("mTLS", of_deleted_user, TOPIC_REFUSED)

    def test_plain(self):
        self.check_password("PLAIN")

    def test_scram_sha_256(self):
        self.check_password("SCRAM-SHA-256")

    def test_scram_sha_512(self):
        self.check_password("SCRAM-SHA-512")

    def test_oauthbearer(self):
        of_other_provider = self.broker.security("OAUTHBEARER", "writer") | {"secret": IdentityProvider().token("writer")}
        self.check_method("OAUTHBEARER", of_other_provider, FAILED_LOGIN)

    def test_a_reader_cannot_write_and_a_writer_cannot_read(self):
        # Both may describe the topic, so Produce and Fetch themselves are refused.
        topic = self.create_topic("private-one-way")
        self.broker.add_user("member", f"write topic {topic}", "read group private-*")

        def check(client):
            client.do("secure", **self.broker.security("SCRAM-SHA-256", "reader"))
            with self.refused(TOPIC_REFUSED), producer(client, idempotent=False):
                send(client, topic, VALUES)
            client.do("secure", **self.broker.security("SCRAM-SHA-256", "member"))
            with self.refused(TOPIC_REFUSED), consumer(client, topic, f"private-one-way-{client.name}"):
                read(client, 1)

        self.with_each_client(None, check)

    def test_the_new_group_protocol_needs_the_same_rights(self):
        topic = self.create_topic("private-new-protocol")
        self.broker.run(f"produce {topic}", stdin="one\n")

        def check(client):
            if "consumer" in client.do("about")["protocols"]:
                client.do("secure", **self.broker.security("SCRAM-SHA-256", "reader"))
                with consumer(client, topic, f"{topic}-{client.name}", "consumer"):
                    self.assertEqual(read(client, 1), ["one"])
                    commit(client)
                with self.refused(GROUP_REFUSED), consumer(client, topic, "forbidden", "consumer"):
                    read(client, 1)
                with self.refused(TOPIC_REFUSED), consumer(client, "forbidden", f"{topic}-{client.name}", "consumer"):
                    read(client, 1)

        self.with_each_client(None, check)

    def test_a_pattern_subscription_needs_describe_on_its_prefix(self):
        self.broker.run(f"produce {self.create_topic('private-matched')}", stdin="one\n")

        def check(client):
            # librdkafka takes a topic that begins with `^` for a pattern.
            if client.name == "confluent-kafka":
                client.do("secure", **self.broker.security("SCRAM-SHA-256", "reader"))
                with consumer(client, "^private-match.*", "private-narrow", "consumer"):
                    self.assertEqual(read(client, 1), ["one"])
                with self.refused(TOPIC_REFUSED), consumer(client, "^.*-matched", "private-wide", "consumer"):
                    read(client, 1)

        self.with_each_client(None, check)

    def test_authorized_operations_are_those_of_the_rules(self):
        topic = group = self.create_topic("audited")
        self.broker.run(f"produce {topic}", stdin="one\n")
        self.broker.run(f"consume {topic} --group {group} --from-beginning --max 1")
        self.broker.add_user("auditor", f"write,alter-configs topic {topic}", f"read group {group}", "describe cluster")
        expected = {
            "topic": ["ALTER_CONFIGS", "DESCRIBE", "DESCRIBE_CONFIGS", "WRITE"],
            "group": ["DESCRIBE", "READ"],
            "cluster": ["DESCRIBE"],
        }

        def check(client):
            if client.name in ["kafka-clients", "confluent-kafka"]:
                client.do("secure", **self.broker.security("SCRAM-SHA-512", "auditor"))
                found = client.do("authorized_operations", topic=topic, group=group)
                self.assertEqual({resource: sorted(operations) for resource, operations in found.items()}, expected)

        self.with_each_client(None, check)

    def check_password(self, mechanism):
        self.check_method(mechanism, self.broker.security(mechanism, "writer") | {"secret": "wrong"}, FAILED_LOGIN)

    def check_method(self, method, wrong, error_of_wrong, prefix="private"):
        writer, reader = (self.broker.security(method, user) for user in ["writer", "reader"])

        def check(client):
            client.do("secure", **writer)
            topic = group = self.create_topic(f"{prefix}-{method}-{client.name}")
            with producer(client):
                send(client, topic, VALUES)
            with self.refused(TOPIC_REFUSED), producer(client):
                send(client, "forbidden", VALUES)

            client.do("secure", **wrong)
            with self.refused(error_of_wrong), producer(client, idempotent=False):
                send(client, topic, ["by wrong credentials"])

            client.do("secure", **reader)
            with consumer(client, topic, group):
                self.assertEqual(read(client, len(VALUES)), VALUES)
                commit(client)
            self.assertEqual(self.committed(group), [len(VALUES)])
            with self.refused(GROUP_REFUSED), consumer(client, topic, "forbidden"):
                read(client, 1)

        self.with_each_client(method, check)

    def committed(self, group):
        return [partition["committed"] for partition in self.broker.json(f"group describe {group}")["partitions"]]

    @contextlib.contextmanager
    def refused(self, pattern):
        with self.assertRaises(ClientError) as raised:
            yield
        self.assertRegex(f"{raised.exception.code}: {raised.exception.message}", pattern)
