"""Kafka clients administer topics, configs, groups, offsets."""

from driver import ClientError, NotInClient
from records import LONG_AGO_MS, record
from scenario import Scenarios, reference, scenario

# Longer ago than the records' timestamps.
CENTURY_MS = str(100 * 365 * 86_400_000)


class Admin(Scenarios):
    @scenario("admin")
    def test_admin_calls(self, client):
        topic = self.name_topic()
        self.check_topic(client, topic)
        self.check_configs(client, topic)
        self.check_offsets(client, topic)
        self.check_group(client, topic)
        self.ask(client, "delete_topic", topic=topic)
        # The client itself may create it again by asking for it.
        self.wait_until("the topic is gone", lambda: self.fails(reference(), "describe_topic", topic=topic))

    def ask(self, client, command, **arguments):
        """Falls back to the reference client for unsupported commands, so that the test can continue."""
        what = command.replace("_", " ")
        try:
            answer = client.do(command, **arguments)
            self.has[what] = True
            return answer
        except NotInClient:
            self.has[what] = False
            return reference().do(command, **arguments)

    def fails(self, client, command, **arguments):
        try:
            client.do(command, **arguments)
        except ClientError as error:
            return str(error)
        return None

    def check_topic(self, client, topic):
        new = {"topic": topic, "partitions": 2, "configs": {"retention.ms": CENTURY_MS}}
        self.ask(client, "create_topic", **new)
        if self.has["create topic"]:
            self.assertRegex(self.fails(client, "create_topic", **new), "(?i)exists")
        has = lambda count: self.ask(client, "describe_topic", topic=topic)["partitions"] == count
        self.wait_until("it is known", lambda: has(2))
        self.ask(client, "add_partitions", topic=topic, total=3)
        self.wait_until("it has another partition", lambda: has(3))

    def check_configs(self, client, topic):
        def is_now(name, value, is_set):
            return self.ask(client, "describe_configs", topic=topic)[name] == {"value": value, "is_set": is_set}

        self.wait_until("what it was created with is told", lambda: is_now("retention.ms", CENTURY_MS, True))
        default = self.ask(client, "describe_configs", topic=topic)["max.message.bytes"]["value"]
        self.assertTrue(is_now("max.message.bytes", default, False))
        self.ask(client, "set_config", topic=topic, name="max.message.bytes", value="2000000")
        self.wait_until("it is set", lambda: is_now("max.message.bytes", "2000000", True))
        self.ask(client, "delete_config", topic=topic, name="max.message.bytes")
        self.wait_until("it is back at the default", lambda: is_now("max.message.bytes", default, False))

    def check_offsets(self, client, topic):
        reference().do("open_producer", acks="all", codec="none", idempotent=False)
        records = [record(str(number), timestamp=LONG_AGO_MS + number * 1_000) for number in range(5)]
        reference().do("send", topic=topic, records=records)
        offset = lambda at: self.ask(client, "list_offsets", topic=topic, partition=0, at=at)["offset"]
        self.assertEqual([offset(at) for at in ("earliest", "latest", LONG_AGO_MS + 1_500)], [0, 5, 2])
        self.ask(client, "delete_records", topic=topic, partition=0, before=3)
        self.assertEqual([offset(at) for at in ("earliest", "latest")], [3, 5])

    def check_group(self, client, topic):
        group = f"group of {topic}"
        reference().do("open_consumer", topic=topic, group=group, reset="earliest", protocol="classic")
        self.read(reference(), 2)
        reference().do("commit")
        state = lambda: self.ask(client, "describe_group", group=group)
        self.assertIn(group, self.ask(client, "list_groups")["groups"])
        self.assertEqual((state()["state"].lower(), state()["members"]), ("stable", 1))
        reference().do("close_consumer")
        self.wait_until("its member is gone", lambda: (state()["state"].lower(), state()["members"]) == ("empty", 0))
        self.assertEqual(self.ask(client, "committed", group=group, topic=topic)["offsets"]["0"], 5)
        self.ask(client, "delete_group", group=group)
        self.assertNotIn(group, self.ask(client, "list_groups")["groups"])
