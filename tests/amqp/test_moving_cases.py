"""`strand queue import` from a real RabbitMQ with TLS or awkward queues, and the way back."""

import json
import os
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

from management import ON_ANY_PORT, WAIT_SECONDS, Api, eventually, run_strand, strand
from ports import free_port
from servers import RABBITMQ, rabbitmq, rabbitmq_tool, require_rabbitmq, running, strandline, without_settings
from test_management import ALL, QUORUM
from test_moving import connect, message

CLASSIC = {"durable": True}
STREAM = {"durable": True, "arguments": {"x-queue-type": "stream"}}
REFUSED, UNAVAILABLE, OVER_LIMIT = 4, 5, 6


def make_certificates(home):
    """`server.pem` is for 127.0.0.1 and `new`, and signed by `ca.pem`; `other.pem` is another CA."""
    signed = "-CA ca.pem -CAkey ca.key -addext subjectAltName=IP:127.0.0.1,DNS:new -addext basicConstraints=CA:FALSE"
    for name, more in (("ca", ""), ("other", ""), ("server", signed)):
        words = f"req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN={name} -keyout {name}.key -out {name}.pem {more}"
        subprocess.run([RABBITMQ / "bin/openssl", *words.split()], cwd=home, check=True, capture_output=True, timeout=WAIT_SECONDS)


class Case(unittest.TestCase):
    """The tests of a class share one RabbitMQ. Each has a new vhost `shop` there, and a new broker here."""

    maxDiff = None

    @classmethod
    def setUpClass(cls):
        require_rabbitmq()
        cls.home, cls.old, cls.tls_port = cls.enterClassContext(tempfile.TemporaryDirectory()), Api(free_port()), free_port()
        make_certificates(cls.home)
        config = (
            f"listeners.ssl.1 = 127.0.0.1:{cls.tls_port}\nssl_options.verify = verify_none\n"
            f"ssl_options.certfile = {cls.home}/server.pem\nssl_options.keyfile = {cls.home}/server.key\n"
        )
        cls.port = cls.enterClassContext(rabbitmq(config, management_port=cls.old.port, home=cls.home))
        eventually("its TLS port", lambda: cls.old.ask("GET", f"health/checks/port-listener/{cls.tls_port}").status == 200)
        cls.source = f"amqp://127.0.0.1:{cls.port}/shop"

    def setUp(self):
        tls = f"--tls-certificate={self.home}/server.pem", f"--tls-key={self.home}/server.key"
        self.broker = self.enterContext(strandline(*ON_ANY_PORT, *tls, "--allow-plaintext-passwords"))
        self.new = Api(self.broker.management_port)
        for api in (self.old, self.new):
            api.do("PUT", "vhosts/shop", {})
        self.addCleanup(self.old.do, "DELETE", "vhosts/shop")
        self.there = self.connect(self.port)

    def connect(self, port, *login):
        connection = connect(port, *login, vhost="shop")
        self.enterContext(connection.socket)
        connection.call("confirm.select")
        return connection

    def declare(self, queue, settings, *bodies):
        for api in (self.old, self.new):
            api.do("PUT", f"queues/shop/{queue}", settings)
        self.send(queue, *bodies)

    def send(self, queue, *bodies):
        for body in bodies:
            self.there.publish(queue, body)
            self.assertEqual(self.there.read_method()["method"], "basic.ack")

    def move(self, *arguments, source=None, status=0):
        return run_strand(self.broker.grpc, "queue", "import", "--from", source or self.source, *arguments, status=status)

    def moving(self, *arguments):
        command = [os.environ["STRAND"], "--server", self.broker.grpc, "--json", "queue", "import", "--from", self.source, *arguments]
        return running(command, without_settings())

    def count_there(self, queue):
        return self.there.call("queue.declare", queue=queue, passive=True)["messages"]

    def count_here(self, queue):
        return self.new.do("GET", f"queues/shop/{queue}?disable_stats=true")["messages"]


class Import(Case):
    def test_tls_needs_the_ca_and_the_name_of_the_source(self):
        bodies = [b"small", b"large" * 100_000]
        self.declare("q", CLASSIC, *bodies)
        trusted, other = (["--from-ca", f"{self.home}/{name}.pem"] for name in ("ca", "other"))
        for host, options, words in (("127.0.0.1", [], "issuer"), ("127.0.0.1", other, "issuer"), ("localhost", trusted, "localhost")):
            refusal = self.move("q", *options, source=f"amqps://{host}:{self.tls_port}/shop", status=UNAVAILABLE).stderr
            self.assertRegex(refusal, f"(?i)certificate.*{words}.*--from-ca")
        self.assertEqual(self.count_there("q"), 2)
        self.move("q", *trusted, source=f"amqps://127.0.0.1:{self.tls_port}/shop")
        here = self.connect(self.broker.amqp_port)
        self.assertEqual([here.call("basic.get", queue="q")["body"] for _ in bodies], bodies)
        self.assertEqual(self.count_there("q"), 0)

    def test_the_health_check_fails_once_its_span_reaches_the_expiry_of_the_certificate(self):
        for span, status in (("4/weeks", 200), ("31/days", 503), ("1/eons", 400)):
            self.assertEqual(self.new.ask("GET", f"health/checks/certificate-expiration/{span}").status, status)

    def test_a_queue_that_is_auto_delete_only_at_the_source_is_refused_even_by_name(self):
        self.old.do("PUT", "queues/shop/q", CLASSIC | {"auto_delete": True})
        self.new.do("PUT", "queues/shop/q", CLASSIC)
        self.send("q", b"m")
        self.assertIn("it is auto-delete:", self.move("q", status=REFUSED).stderr)
        self.assertEqual(self.count_there("q"), 1)

    def test_a_user_who_may_only_read_must_name_the_queue_and_force_it(self):
        self.declare("q", CLASSIC, b"m")
        self.old.do("PUT", "users/reader", {"password": "p", "tags": ""})
        self.old.do("PUT", "permissions/shop/reader", ALL | {"configure": "", "write": ""})
        source = self.source.replace("//", "//reader:p@")
        self.assertIn("does not tell whether it is auto-delete", self.move("--all", source=source).stdout)
        self.move("q", source=source, status=REFUSED)
        self.assertEqual(self.count_here("q"), 0)
        self.move("q", "--force", source=source)
        self.assertEqual(self.count_here("q"), 1)

    def test_a_message_that_never_fits_uses_up_no_delivery_of_the_others(self):
        self.declare("q", QUORUM, b"too large", b"a", b"b")
        self.new.do("PUT", "policies/shop/p", {"pattern": "q", "definition": {"max-length-bytes": 5}})
        self.move("q", status=OVER_LIMIT)
        eventually("all are back", lambda: self.count_there("q") == 3)
        got = [self.there.call("basic.get", queue="q") for _ in range(3)]
        self.assertEqual([it["body"] for it in got if not it["redelivered"]], [b"a", b"b"])

    def test_another_active_consumer_fails_its_queue_and_spares_the_others(self):
        self.declare("held", CLASSIC | {"arguments": {"x-single-active-consumer": True}}, b"a", b"b", b"c")
        self.declare("free", QUORUM, b"m")
        self.declare("empty", QUORUM)
        self.there.call("basic.qos", count=1)
        self.there.call("basic.consume", queue="held")
        self.there.receive()
        ran = self.move("--all", status=UNAVAILABLE)
        for words in ("counts 2 messages, but delivers none", "held still has 2 messages", "held had consumers at the source"):
            self.assertIn(words, ran.stderr)
        self.assertRegex(ran.stdout, r"(?m)^empty +0 +0 *\nfree +1 +0 *$")

    def test_what_is_left_is_counted_at_the_end(self):
        self.declare("done", CLASSIC, b"m")
        self.declare("full", CLASSIC, b"a", b"b")
        self.new.do("PUT", "policies/shop/p", {"pattern": "full", "definition": {"max-length": 1}})
        with self.moving("--all") as command:
            eventually("each has a message", lambda: self.count_here("done") == self.count_here("full") == 1)
            eventually("its turn is over", lambda: self.there.call("queue.declare", queue="done", passive=True)["consumers"] == 0)
            self.send("done", b"late")
            self.new.do("DELETE", "policies/shop/p")
            results = [json.loads(line) for line in command.communicate(timeout=WAIT_SECONDS)[0].splitlines()]
        # A further turn may have taken the late one.
        self.assertEqual({it["queue"]: it["moved"] + it["left"] for it in results}, {"done": 2, "full": 2})

    def test_a_source_that_goes_away_ends_a_pause(self):
        self.declare("q", CLASSIC, b"a", b"123456789")
        self.new.do("PUT", "policies/shop/p", {"pattern": "q", "definition": {"max-length-bytes": 9}})
        with self.moving("q") as command:
            eventually("it holds what does not fit", lambda: self.count_here("q") == 1 and self.count_there("q") == 0)
            self.old.do("DELETE", "connections/username/guest")
            self.assertEqual(command.wait(2 * WAIT_SECONDS), UNAVAILABLE)

    def test_large_messages_are_prefetched_by_their_size(self):
        self.declare("q", CLASSIC, *[bytes(512 << 10)] * 3)
        with self.moving("q", "--follow"):
            eventually("32 MiB", lambda: [it["prefetch_count"] for it in self.old.do("GET", "consumers/shop")] == [64])
            eventually("all are here", lambda: self.count_here("q") == 3)

    def test_a_quorum_queue_is_followed_only_once_it_counts_a_message(self):
        self.declare("classic", CLASSIC)
        self.declare("quorum", QUORUM)
        with self.moving("--all", "--follow"):
            for count in range(1, 6):
                self.send("classic", b"m")
                eventually("the other queue moves", lambda count=count: self.count_here("classic") == count)
                self.assertEqual(self.there.call("queue.declare", queue="quorum", passive=True)["consumers"], 0)
            for count in range(1, 4):
                self.send("quorum", b"m")
                eventually("it moves", lambda count=count: self.count_here("quorum") == count)

    def test_what_a_leaving_consumer_returns_to_a_quorum_queue_comes_first(self):
        self.declare("classic", CLASSIC)
        self.declare("quorum", QUORUM, b"a", b"b")
        leaving = self.connect(self.port)
        leaving.call("basic.qos", count=1)
        leaving.call("basic.consume", queue="quorum")
        leaving.receive()
        with self.moving("--all", "--follow"):
            for count in range(1, 4):
                self.send("classic", b"m")
                eventually("the other queue moves", lambda count=count: self.count_here("classic") == count)
            leaving.socket.close()
            eventually("both are here", lambda: self.count_here("quorum") == 2)
        here = self.connect(self.broker.amqp_port)
        self.assertEqual([here.call("basic.get", queue="quorum")["body"] for _ in range(2)], [b"a", b"b"])

    def test_a_quorum_queue_has_nothing_left_only_if_its_leader_says_so(self):
        self.declare("q", QUORUM, b"m")
        with self.moving("q", "--follow") as command:
            eventually("it is here", lambda: self.count_here("q") == 1)
            command.send_signal(signal.SIGINT)
            self.assertIsNone(json.loads(command.communicate(timeout=WAIT_SECONDS)[0])["left"])
        self.assertEqual(json.loads(self.move("q", "--json").stdout)["left"], 0)

    def test_a_stream_goes_on_after_retention_has_passed_the_last_copied_offset(self):
        def has_lost_its_start():
            self.send("s", bytes(2000))
            reader = self.connect(self.port)
            reader.call("basic.qos", count=1)
            reader.call("basic.consume", queue="s", arguments={"x-stream-offset": "first"})
            return reader.read_method()["body"] != b"0"

        limits = {"x-max-length-bytes": 5000, "x-stream-max-segment-size-bytes": 1000}
        self.old.do("PUT", "queues/shop/s", STREAM | {"arguments": STREAM["arguments"] | limits})
        self.new.do("PUT", "queues/shop/s", STREAM)
        self.send("s", b"0")
        self.move("s")
        eventually("retention", has_lost_its_start)
        self.move("s")
        self.assertGreater(self.count_here("s"), 1)

    def test_a_stream_goes_on_but_fails_if_the_source_has_become_shorter(self):
        self.declare("s", STREAM, b"0", b"1", b"2")
        self.move("s")
        self.send("s", b"3")
        self.assertEqual([json.loads(self.move("s", "--json").stdout)["moved"] for _ in range(2)], [1, 0])
        self.old.do("DELETE", "queues/shop/s")
        self.there = self.connect(self.port)
        self.declare("s", STREAM, b"new")
        eventually("no consumer is listed", lambda: not self.old.do("GET", "consumers/shop"))
        with self.moving("s", "--follow") as command:
            eventually("it waits for its last offset", lambda: self.old.do("GET", "consumers/shop"))
            command.send_signal(signal.SIGINT)
            self.assertEqual(command.wait(WAIT_SECONDS), 0)
        with self.moving("s", "--follow") as command:
            self.assertEqual(json.loads(command.communicate(timeout=WAIT_SECONDS)[0])["state"], "failed")
            self.assertEqual(command.returncode, UNAVAILABLE)
        self.assertEqual(self.count_here("s"), 4)

    def test_a_stream_that_was_declared_again_and_has_grown_longer_is_not_continued(self):
        self.declare("s", STREAM, b"0", b"1")
        self.move("s")
        self.old.do("DELETE", "queues/shop/s")
        self.there = self.connect(self.port)
        self.declare("s", STREAM, b"a")
        self.there.publish("s", b"1", message_id="only a property differs")
        self.there.read_method()
        self.send("s", b"c")
        for options in ([], ["--follow"]):
            self.assertIn("lacks the message at offset 1", self.move("s", *options, status=REFUSED).stderr)
        self.assertEqual(self.count_here("s"), 2)


class WayBack(Case):
    def test_the_commands_of_the_guide_bring_back_definitions_and_messages(self):
        self.old.do("PUT", "users/admin", {"password": "secret", "tags": "administrator"})
        self.old.do("PUT", "permissions/shop/admin", ALL)
        self.old.do("PUT", "queues/shop/orders", CLASSIC)
        self.send("orders", b"there and back")
        users = self.old.do("GET", "users")
        rabbitmq_tool(self.home, "rabbitmqctl", "export_definitions", f"{self.home}/definitions.json")
        strand(self.broker.grpc, "exchange", "import", f"{self.home}/definitions.json")
        self.move("--all")
        strand(self.broker.grpc, "security", "close", "--yes")

        self.new, queues = Api(self.new.port, "admin", "secret"), ("orders", "since")
        self.new.do("PUT", "queues/shop/since", QUORUM)
        self.new.do("PUT", "exchanges/shop/all", {"type": "fanout", "durable": True})
        self.new.do("PUT", "policies/shop/p", {"pattern": "since", "definition": {"max-length": 500}})
        for queue in queues:
            self.new.do("POST", f"bindings/shop/e/all/q/{queue}", {})
        here = self.connect(self.broker.amqp_port, "admin", "secret")
        sent = [message(number) | {"user_id": "admin"} for number in range(10)]
        for fields in sent:
            here.publish(**fields)
            self.assertEqual(here.read_method()["method"], "basic.ack")

        Path(self.home, "back.json").write_text(json.dumps(self.new.do("GET", "definitions")))
        rabbitmq_tool(self.home, "rabbitmqctl", "import_definitions", f"{self.home}/back.json")
        eventually("the bindings", lambda: len(self.old.do("GET", "exchanges/shop/all/bindings/source")) == len(queues))
        self.assertEqual(self.old.do("GET", "queues/shop/since")["type"], "quorum")
        self.assertEqual(self.old.do("GET", "policies/shop/p")["definition"], {"max-length": 500})
        self.assertEqual(self.old.do("GET", "users"), users)

        rabbitmq_tool(self.home, "rabbitmq-plugins", "enable", "rabbitmq_shovel")
        address = f"admin:secret@127.0.0.1:{self.broker.amqp_port}/shop"
        sources = (f"amqp://{address}", f"amqps://{address}?verify=verify_peer&cacertfile={self.home}/ca.pem&server_name_indication=new")
        for queue, source in zip(queues, sources, strict=True):
            shovel = json.dumps({"src-uri": source, "src-queue": queue, "dest-uri": "amqp:///shop", "dest-queue": queue})
            rabbitmq_tool(self.home, "rabbitmqctl", "set_parameter", "-p", "shop", "shovel", queue, shovel)
        eventually("the shovels have taken all", lambda: not any(map(self.count_here, queues)))
        self.assertEqual(self.there.call("basic.get", queue="orders")["body"], b"there and back")
        for queue in queues:
            for fields in sent:
                got = self.there.call("basic.get", queue=queue)
                self.assertEqual({key: got.get(key) for key in fields}, fields | {"exchange": "", "key": queue})
            self.assertEqual(self.count_there(queue), 0)
