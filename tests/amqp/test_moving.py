"""Moves users and messages from a real RabbitMQ. STRAND_TEST_MESSAGES sets the size of the backlog."""

import base64
import contextlib
import hashlib
import itertools
import json
import os
import signal
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

from cluster import three_brokers
from management import ON_ANY_PORT, Api, eventually, strand
from oracle.client import Play
from oracle.codec import Typed
from ports import free_port
from servers import rabbitmq, running, strandline, without_settings

MESSAGES = int(os.environ.get("STRAND_TEST_MESSAGES", "45000"))
PREFETCH = 2000
VHOST = "a/b"

# Tags, and the patterns for configure, write and read.
USERS = {
    "everything": ("", ".*", ".*", ".*"),
    "nothing": ("", "", "", ""),
    "anchored": ("", "^$", "^$", "^$"),
    "configures": ("", ".*", "", ""),
    "writes": ("", "", ".*", ""),
    "reads": ("", "", "", ".*"),
    "prefixed": ("", r"^(app\.|amq\.gen)", r"^app\.", r"^app\."),
    "unanchored": ("", "th", r"\.x$|pp", "(?i)OTHER"),
    "sends": ("", "", r"^amq\.default$", ""),
    "impersonates": ("impersonator", "", ".*", ""),
    "administers": ("administrator", "", "", ""),
}
# The import must narrow these: one has a look-ahead, the other a topic permission.
NARROWED = {"looks-ahead": ("", "", "", "^(?!app)"), "by-key": ("", "", ".*", ".*")}


def connect(port, user="guest", password="guest", vhost="/"):
    """A connection with channel 1, or the reply code that refuses it."""
    connection = Play("moving", port).socket()
    connection.start(response=f"\0{user}\0{password}".encode())
    if "connection.tune" in connection.play.transcript[-1]:
        connection.tune()
        if connection.call("connection.open", 0, vhost=vhost)["method"] == "connection.open-ok":
            connection.call("channel.open")
            return connection
    connection.socket.close()
    return connection.play.transcript[-1].split()[2]


def attempts():
    for name in ("app", "other"):
        queue, stream, exchange, new = (f"{name}.{end}" for end in ("q", "s", "x", "new"))
        yield "queue.declare", {"queue": queue, "durable": True}
        yield "queue.declare", {"queue": stream, "durable": True, "arguments": {"x-queue-type": "stream"}}
        yield "queue.declare", {"queue": new, "durable": True, "arguments": {"x-dead-letter-exchange": "other.x"}}
        yield "queue.delete", {"queue": new}
        yield "exchange.declare", {"exchange": new, "type": "direct", "arguments": {"alternate-exchange": "app.x"}}
        yield "exchange.delete", {"exchange": new}
        yield "queue.purge", {"queue": queue}
        yield "basic.get", {"queue": queue}
        for method in ("exchange.bind", "exchange.unbind"):
            yield method, {"destination": exchange, "source": "other.x"}
        for target, source, method in itertools.product((queue, stream), ("app.x", "other.x"), ("queue.bind", "queue.unbind")):
            yield method, {"queue": target, "exchange": source}
        for target in (queue, stream):
            yield "basic.consume", {"queue": target}
            yield "publish", {"key": target}
        yield "publish", {"key": "any", "exchange": exchange}
        yield "publish", {"key": "any", "exchange": exchange, "user_id": "another"}
    yield "queue.declare", {"exclusive": True}
    yield "publish", {"key": "amq.rabbitmq.reply-to.none"}


def verdicts(port, user):
    """The reply code of each attempt, or None where it succeeds."""
    found = {"wrong password": connect(port, user, "wrong", VHOST), "other vhost": connect(port, user, f"{user}-ä")}
    connection = connect(port, user, f"{user}-ä", VHOST)
    with connection.socket:
        for method, fields in attempts():
            connection.call("basic.qos", count=1)
            if method == "publish":
                connection.publish(**fields)
            answer = connection.call("basic.qos", count=1) if method == "publish" else connection.call(method, **fields)
            connection.reopen(answer)
            found[f"{method} {fields}"] = answer.get("code")
    return found


class Permissions(unittest.TestCase):
    maxDiff = None

    def test_every_user_gets_the_same_verdicts_with_its_old_password(self):
        api = Api(free_port())
        with rabbitmq("", management_port=api.port) as port:
            api.do("PUT", "vhosts/a%2Fb")
            for name in ("app", "other"):
                api.do("PUT", f"queues/a%2Fb/{name}.q", {"durable": True})
                api.do("PUT", f"queues/a%2Fb/{name}.s", {"durable": True, "arguments": {"x-queue-type": "stream"}})
                api.do("PUT", f"exchanges/a%2Fb/{name}.x", {"durable": True, "type": "topic"})
            for user, (tags, configure, write, read) in (USERS | NARROWED).items():
                api.do("PUT", f"users/{user}", {"password": f"{user}-ä", "tags": tags})
                api.do("PUT", f"permissions/a%2Fb/{user}", {"configure": configure, "write": write, "read": read})
            api.do("PUT", "topic-permissions/a%2Fb/by-key", {"exchange": "app.x", "write": "^own", "read": ".*"})
            longer = base64.b64encode(b"salt" + hashlib.sha512("saltreads-ä".encode()).digest()).decode()
            api.do("PUT", "users/reads", {"password_hash": longer, "hashing_algorithm": "rabbit_password_hashing_sha512", "tags": ""})
            definitions = json.dumps(api.do("GET", "definitions"))
            theirs = {user: verdicts(port, user) for user in USERS | NARROWED}

        with strandline("--allow-plaintext-passwords") as broker:
            strand(broker.grpc, "exchange", "import", "-", stdin=definitions)
            connect(broker.amqp_port, "writes", "writes-ä", VHOST).socket.close()
            [again] = strand(broker.grpc, "exchange", "import", "-", stdin=definitions)
            self.assertEqual(again["counts"]["users"]["existed"], len(theirs))
            mechanisms = {user["user"]: user["mechanisms"] for user in strand(broker.grpc, "security", "user", "list")[0]}
            self.assertEqual(mechanisms["reads"], ["PLAIN"])
            strand(broker.grpc, "security", "close", "--yes")
            self.assertEqual(connect(broker.amqp_port), "code=403")
            for user, expected in theirs.items():
                with self.subTest(user):
                    ours = verdicts(broker.amqp_port, user)
                    differing = {attempt: (code, ours[attempt]) for attempt, code in expected.items() if code != ours[attempt]}
                    if user in NARROWED:
                        self.assertNotIn(None, [code for _, code in differing.values()])
                    else:
                        self.assertEqual(differing, {})
        codes = [code for user in USERS for code in theirs[user].values()]
        print(f"permissions: {len(codes)} equal verdicts, of which {codes.count(None)} allow", flush=True)


def message(number):
    """As a consumer decodes it."""
    headers = {"n": Typed("I", number), "small": Typed("b", -3), "list": ["ä", {"none": None}], "at": Typed("T", 999)}
    properties = {"delivery_mode": 2, "message_id": str(number)}
    if number % 3 == 0:
        properties |= {"headers": headers, "content_type": "a/b", "correlation_id": "c", "reply_to": "r", "timestamp": number}
        properties |= {"user_id": "guest", "app_id": "shop", "type": "t", "priority": 4, "expiration": "86400000"}
    body = b"%d " % number * (40_000 if number % 5000 == 1 else number % 20)
    return {"exchange": "all", "key": f"key.{number % 7}", "body": body} | properties


def publish(port, numbers, at_once):
    """Returns how many were confirmed."""
    connection, sent = connect(port), 0
    with connection.socket:
        connection.call("confirm.select")
        numbers = iter(numbers)
        while part := list(itertools.islice(numbers, at_once)):
            for number in part:
                connection.publish(**message(number))
            waiting, sent = set(range(sent + 1, sent + len(part) + 1)), sent + len(part)
            while waiting:
                confirm = connection.read_method()
                assert confirm["method"] == "basic.ack", confirm
                waiting -= {tag for tag in waiting if tag <= confirm["tag"]} if confirm["multiple"] else {confirm["tag"]}
    return sent


class Messages(unittest.TestCase):
    KINDS = ("classic", "quorum", "stream")

    def test_every_message_arrives_although_the_command_a_broker_and_rabbitmq_are_killed(self):
        each, port, old = MESSAGES // len(self.KINDS), free_port(), Api(free_port())
        home, brokers = self.enterContext(tempfile.TemporaryDirectory()), self.enterContext(three_brokers(*ON_ANY_PORT))
        new, servers = Api(brokers[1].management_port), ",".join(broker.grpc for broker in brokers)
        arguments = ["queue", "import", "--from", f"amqp://127.0.0.1:{port}", "--all"]

        def following():
            return running([os.environ["STRAND"], "--server", servers, *arguments, "--follow"], without_settings())

        def lengths():
            answer = new.ask("GET", "queues?disable_stats=true")
            return [queue["messages"] for queue in answer.value] if answer.status == 200 else []

        def reach(share):
            eventually(f"{share} of the backlog is here", lambda: sum(lengths()) >= MESSAGES * share, 600)

        with contextlib.ExitStack() as commands:
            with rabbitmq("", port, management_port=old.port, home=home):
                old.do("PUT", "exchanges/%2F/all", {"type": "fanout", "durable": True})
                old.do("PUT", "policies/%2F/bound", {"pattern": "classic", "definition": {"max-length": 2 * MESSAGES}})
                for kind in self.KINDS:
                    old.do("PUT", f"queues/%2F/{kind}", {"durable": True, "arguments": {"x-queue-type": kind}})
                    old.do("POST", f"bindings/%2F/e/all/q/{kind}", {})
                publish(port, range(each), 500)
                strand(servers, "exchange", "import", "-", stdin=json.dumps(old.do("GET", "definitions")))
                with following():
                    reach(0.1)
                command = commands.enter_context(following())
                reach(0.3)
                brokers[0].kill()
                reach(0.6)
            self.assertEqual(command.wait(120), 5)

        with rabbitmq("", port, management_port=old.port, home=home), ThreadPoolExecutor() as pool:
            eventually("its queues serve again", lambda: old.ask("GET", "health/checks/virtual-hosts").status == 200)
            done = threading.Event()
            load = pool.submit(publish, port, itertools.takewhile(lambda _: not done.is_set(), itertools.count(each)), 5)
            try:
                with following() as command:
                    reach(1.05)
                    command.send_signal(signal.SIGINT)
                    self.assertEqual(command.wait(120), 0)
            finally:
                done.set()
            each += load.result()
            self.assertEqual([queue["left"] for queue in strand(servers, *arguments)], [0, 0, None])
            self.check_that_auto_delete_queues_stay(old, new, lambda: strand(servers, *arguments, "--dry-run"))

        for kind, length in zip(self.KINDS, lengths(), strict=True):
            numbers = self.first_copies(brokers[2].amqp_port, kind, length)
            self.assertEqual(len(set(numbers) ^ set(range(each))), 0, f"{kind} has lost messages")
            jumps = [(one, following) for one, following in itertools.pairwise(numbers) if following != one + 1]
            self.assertEqual(jumps[:10], [], f"{kind} has every message, but in another order")
            print(f"{kind}: {each} messages moved in order, {length - each} of them twice", flush=True)

    def check_that_auto_delete_queues_stay(self, old, new, plan):
        for durable in (True, False):
            path = f"queues/%2F/auto-{durable}"
            old.do("PUT", path, {"durable": durable, "auto_delete": True, "arguments": {"x-max-length": 5}})
            new.do("PUT", path, {"durable": True})
            self.assertIn("it is auto-delete:", str(plan()[0]))
            new.do("DELETE", path)

    def first_copies(self, port, queue, length):
        connection, numbers = connect(port), []
        with connection.socket:
            connection.call("basic.qos", count=PREFETCH)
            connection.call("basic.consume", queue=queue, arguments={"x-stream-offset": "first"} if queue == "stream" else {})
            for tag in range(1, length + 1):
                delivery = connection.read_method()
                number = int(delivery["message_id"])
                numbers.append(number)
                sent = message(number)
                if queue == "stream":
                    del delivery["headers"]["x-stream-offset"]
                    # RabbitMQ's streams do not store headers that are lists or tables.
                    sent.get("headers", {}).pop("list", None)
                own = ("channel", "method", "consumer", "tag", "redelivered")
                self.assertEqual({key: value for key, value in delivery.items() if key not in own and value != {}}, sent)
                if tag % 500 == 0:
                    connection.send("basic.ack", tag=tag, multiple=True)
        return list(dict.fromkeys(numbers))
