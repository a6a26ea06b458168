"""The management HTTP API: beside RabbitMQ's, over TLS, and its guards."""

import json
import ssl
import tempfile
import time
import tomllib
import unittest
from urllib.parse import quote

from cluster import three_brokers
from management import ON_ANY_PORT, Api, eventually, run_strand, strand
from ports import free_port
from servers import HERE, rabbitmq, strandline
from test_moving import connect

KNOWN = tomllib.loads((HERE / "known_differences.toml").read_text())["management"]
ALL = dict.fromkeys(("configure", "write", "read"), ".*")
QUORUM = {"durable": True, "arguments": {"x-queue-type": "quorum"}}
CLASSIC = {"durable": True, "arguments": {"x-queue-type": "classic", "x-max-length": 5}}
GET = {"count": 5, "encoding": "auto"}
TAGS = ("monitoring", "policymaker", "management", "untagged")


def publication(key, payload="hello", encoding="string", **properties):
    return {"routing_key": key, "payload": payload, "payload_encoding": encoding, "properties": properties}


def policy(**definition):
    return {"pattern": "^q$", "definition": {key.replace("_", "-"): value for key, value in definition.items()}}


# Each is a method, a path and a body. A user before the method replaces the administrator.
CREATIONS = [
    ("PUT vhosts/a%2Fb", {"description": "d", "tags": "x,y", "default_queue_type": "quorum"}),
    ("PUT vhosts/a%2Fb", {"description": "e", "tags": ["x"], "default_queue_type": "quorum", "tracing": False}),
    *((f"PUT users/{tag}", {"password": tag, "tags": tag}) for tag in TAGS),
    *((f"PUT permissions/a%2Fb/{tag}", ALL | {"configure": ""}) for tag in (*TAGS, "untagged")),
    ("PUT permissions/none/untagged", ALL),
    ("PUT permissions/a%2Fb/untagged", ALL | {"read": "("}),
    ("PUT users/tagless", {"password": "p"}),
    ("PUT policies/a%2Fb/p", policy(delivery_limit=7) | {"apply-to": "quorum_queues", "priority": 2}),
    ("PUT policies/a%2Fb/bad", policy(unknown=1)),
    *(("PUT exchanges/a%2Fb/x", {"type": kind, "durable": True}) for kind in ("topic", "topic", "fanout")),
    ("PUT exchanges/a%2Fb/h", {"type": "x-consistent-hash", "durable": True, "arguments": {"hash-header": "k"}}),
    ("PUT exchanges/a%2Fb/y", {"type": "none"}),
    ("PUT exchanges/a%2Fb/amq.own", {"type": "direct"}),
    ("PUT queues/a%2Fb/q", {"durable": True}),
    *(("PUT queues/a%2Fb/c%20%C3%A4", body) for body in (CLASSIC, CLASSIC, QUORUM, b"{")),
    ("PUT queues/none/q", QUORUM),
    *(("POST bindings/a%2Fb/e/x/q/q", {"routing_key": key}) for key in ("", "a.#/~ b*")),
    ("POST bindings/a%2Fb/e/x/e/h", {"routing_key": "k"}),
    *(("POST bindings/a%2Fb/e/h/q/c%20%C3%A4", {"routing_key": key}) for key in ("3", "no weight")),
    ("POST bindings/a%2Fb/e/x/q/none", {}),
    ("POST exchanges/a%2Fb/x/publish", publication("k", headers={"k": [1, "a"]}, delivery_mode=2, timestamp=5, type="t")),
    ("POST exchanges/a%2Fb/amq.default/publish", publication("c ä", "/wA=", "base64", message_id="m", cluster_id="c", unknown=1)),
    ("POST exchanges/a%2Fb/x/publish", publication("unbound")),
    ("POST exchanges/a%2Fb/none/publish", publication("k")),
    ("POST queues/a%2Fb/c%20%C3%A4/get", GET | {"ackmode": "ack_requeue_true", "truncate": 3}),
]
READS = """
    whoami vhosts/a%2Fb vhosts/none vhosts?columns=name users/monitoring users/none users/management/permissions
    vhosts/a%2Fb/permissions permissions/a%2Fb/untagged permissions/%2F/untagged policies policies/a%2Fb/p policies/a%2Fb/none
    exchanges/a%2Fb exchanges/a%2Fb/h exchanges/a%2Fb/amq.default exchanges/none exchanges/a%2Fb/x/bindings/source
    exchanges/a%2Fb/h/bindings/destination queues/a%2Fb/q/bindings bindings bindings/a%2Fb/e/x/q/q bindings/a%2Fb/e/x/q/q/~
    bindings/a%2Fb/e/x/q/q/a.%2523%252F%257E%2Bb%252A queues queues/a%2Fb/q queues/a%2Fb/c%20%C3%A4 queues/a%2Fb/none
    queues/a%2Fb/?page=2&page_size=1 queues?page=1&name=%5EQ&use_regex=true queues?page=1&name=none queues?page=3
    queues?page=1&page_size=501 queues?page=1&page_size=1&sort=messages&columns=name,arguments.x-queue-type
    connections/none vhost-limits/a%2Fb user-limits operator-policies topic-permissions parameters parameters/shovel/a%2Fb/s
    aliveness-test/a%2Fb health/checks/alarms health/checks/virtual-hosts health/checks/node-is-quorum-critical definitions/a%2Fb
"""
BY_EACH_TAG = [
    *((f"GET {path}", None) for path in ("whoami", "users/root", "definitions", "policies", "vhosts?columns=name", "queues/%2F")),
    *((f"GET {path}", None) for path in ("nodes?columns=running", "queues?columns=name", "overview?columns=disable_stats")),
    ("PUT policies/a%2Fb/own", policy(max_length=1)),
    ("DELETE policies/a%2Fb/own", None),
    ("PUT policies/%2F/own", policy(max_length=1)),
    ("PUT queues/a%2Fb/new", QUORUM),
    ("PUT vhosts/new", {}),
    ("PUT users/root", {"password": "taken", "tags": ""}),
    ("POST definitions", {"queues": []}),
    ("POST exchanges/a%2Fb/x/publish", publication("unbound")),
]
DELETIONS = """
    queues/a%2Fb/c%20%C3%A4?if-empty=true queues/a%2Fb/c%20%C3%A4/contents queues/a%2Fb/c%20%C3%A4?if-empty=true queues/a%2Fb/none
    bindings/a%2Fb/e/x/q/q/a.%2523%252F%257E%2Bb%252A exchanges/a%2Fb/x?if-unused=true exchanges/a%2Fb/x exchanges/a%2Fb/x
    policies/a%2Fb/p policies/a%2Fb/p permissions/a%2Fb/untagged permissions/a%2Fb/untagged users/untagged users/untagged
    vhost-limits/a%2Fb/max-queues vhosts/a%2Fb vhosts/a%2Fb
"""
REQUESTS = [
    *CREATIONS,
    *((f"GET {path}", None) for path in READS.split()),
    *((f"{tag} {line}", body) for tag in (*TAGS, "stranger") for line, body in BY_EACH_TAG),
    ("POST queues/a%2Fb/c%20%C3%A4/get", GET | {"ackmode": "ack_requeue_false", "count": 1}),
    *((f"DELETE {path}", None) for path in DELETIONS.split()),
    ("GET users/management/permissions", None),
]


def differences(theirs, ours, path=""):
    """Compares the fields that Strandline has. Lists are compared in any order."""
    if isinstance(theirs, dict) and isinstance(ours, dict):
        compared = ours.keys() | (theirs.keys() if path.endswith(("arguments", "definition", "properties")) else set())
        for key in sorted(compared - KNOWN["fields"].keys()):
            yield from differences(theirs.get(key), ours.get(key), f"{path}.{key}")
    elif isinstance(theirs, list) and isinstance(ours, list) and len(theirs) == len(ours):
        for one, other in zip(sorted(theirs, key=identity), sorted(ours, key=identity), strict=True):
            yield from differences(one, other, path)
    elif theirs != ours:
        yield f"{path}: {json.dumps(theirs)} there, {json.dumps(ours)} here"


def identity(item):
    return [str(item.get(key)) for key in ("name", "user", "source", "destination", "routing_key")] if isinstance(item, dict) else []


def ask(port, line, body):
    user, method, path = ["root", *line.split()][-3:]
    answer = Api(port, user, user).ask(method, path, body)
    return answer._asdict() if answer.status < 300 else {"status": answer.status}


def add_user(api, name, tag, permission=ALL):
    api.do("PUT", f"users/{name}", {"password": name, "tags": tag})
    api.do("PUT", f"permissions/%2F/{name}", permission)
    return Api(api.port, name, name)


class Case(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.broker = self.enterContext(strandline(*ON_ANY_PORT, "--allow-plaintext-passwords"))
        self.api = add_user(Api(self.broker.management_port), "root", "administrator")

    def close(self):
        strand(self.broker.grpc, "security", "close", "--yes")


class OneBroker(Case):
    def test_it_answers_as_rabbitmq_does_and_both_import_its_export(self):
        self.close()
        guest, found = Api(free_port()), {}
        with rabbitmq("collect_statistics_interval = 200", management_port=guest.port):
            old = add_user(guest, "root", "administrator")
            for at, (line, body) in enumerate(REQUESTS):
                if at == len(CREATIONS):
                    exported = self.api.do("GET", "definitions")
                    eventually("RabbitMQ's counts", lambda: [it.get("messages") for it in old.do("GET", "queues")] == [2, 0])
                theirs, ours = ask(old.port, line, body), ask(self.api.port, line, body)
                if theirs["status"] != ours["status"]:
                    ours = {"status": ours["status"]}
                if differing := sorted(set(differences(theirs, ours))):
                    found[line] = "; ".join(differing)
            for api in (old, self.api):
                api.do("POST", "definitions", exported)
            for path in ("exchanges/a%2Fb", "bindings", "policies", "vhosts/a%2Fb", "queues?columns=name,type,arguments"):
                self.assertEqual(list(differences(old.do("GET", path), self.api.do("GET", path))), [], path)
            self.assertEqual(self.api.do("GET", "definitions"), exported)
        self.assertEqual(found, {line: known["found"] for line, known in KNOWN["requests"].items()})
        print(f"management API: {len(REQUESTS)} requests, {len(found)} differ", flush=True)

    def test_permissions_and_policies_do_not_reach_a_topic(self):
        strand(self.broker.grpc, "topic", "create", "payroll")
        strand(self.broker.grpc, "queue", "create", "q", "--topic", "payroll")
        strand(self.broker.grpc, "security", "allow", "root", "read", "topic", "payroll")
        api = add_user(self.api, "app", "policymaker", ALL | {"write": r"^(own|q|amq\.default)$"})
        self.close()
        for method, path, body in (
            ("POST", "queues/%2F/q/get", GET | {"ackmode": "ack_requeue_true"}),
            ("POST", "exchanges/%2F/amq.default/publish", publication("q")),
            ("POST", "bindings/%2F/e/amq.fanout/q/q", {}),
            ("PUT", "queues/%2F/s", {"durable": True, "arguments": {"x-queue-type": "stream", "x-strandline-topic": "payroll"}}),
            ("PUT", "queues/%2F/s", {"durable": True, "arguments": {"x-queue-type": "stream"}}),
            ("PUT", "policies/%2F/p", policy(dead_letter_exchange="amq.fanout")),
        ):
            self.assertEqual(api.ask(method, path, body).status, 401, path)
        api.do("PUT", "policies/%2F/p", policy(dead_letter_exchange="own"))
        self.api.do("POST", "definitions", self.api.do("GET", "definitions"))
        self.assertIsNone(api.do("GET", "queues/%2F/q")["policy"])
        self.api.do("PUT", "policies/%2F/p", policy(dead_letter_exchange="own"))
        self.assertEqual([api.ask(method, "policies/%2F/p", policy(expires=1)).status for method in ("PUT", "DELETE")], [401, 401])

    def test_a_user_from_whom_queues_are_hidden_gets_no_zero_and_no_empty_export(self):
        strand(self.broker.grpc, "security", "user", "add", "ops", "--password-file", "-", stdin="ops")
        strand(self.broker.grpc, "security", "allow", "ops", "alter", "cluster")
        self.assertEqual(strand(self.broker.grpc, "security", "user", "list")[0][1]["mechanisms"], ["SCRAM-SHA-256", "SCRAM-SHA-512"])
        self.close()
        api = Api(self.api.port, "ops", "ops")
        self.assertEqual([api.ask("GET", path).status for path in ("queues/%2F", "definitions")], [401, 401])
        self.assertNotIn("queue_totals", api.do("GET", "overview"))

    def test_a_page_of_another_site_changes_nothing(self):
        for headers in ({"Origin": "http://site.example"}, {"Origin": "null"}, {"Sec-Fetch-Site": "cross-site"}, {"Host": "site.example"}):
            for method in ("GET", "POST"):
                self.assertEqual(self.api.ask(method, "definitions", {"queues": [{"name": "q"}]}, headers).status, 403, headers)
        self.assertEqual(self.api.do("GET", "queues"), [])

    def test_bad_input_and_what_is_not_built_are_refused_with_the_reason(self):
        self.api.do("PUT", "queues/%2F/q", QUORUM)
        for method, path, body, status, words in (
            ("PUT", "queues/%2F/large", b" " * (2**20 + 1), 413, "1 MiB"),
            ("PUT", "queues/%2F/deep", b'{"a":' * 10_000, 400, "recursion"),
            ("PUT", "queues/%2F/%FF", {}, 400, "UTF-8"),
            ("DELETE", "queues/%2F/q?if-empty=yes", None, 400, "true or false"),
            ("DELETE", "queues//q", None, 404, "Not Found"),
            ("GET", "queues?page=0", None, 400, "from 1"),
            ("GET", "queues?use_regex=true&name=(a%7B999%7D)%7B999%7D", None, 400, "linear time"),
            ("PUT", "permissions/%2F/root", ALL | {"read": "^(?!a)"}, 400, "look-around"),
            ("PUT", "users/weak", {"password_hash": "A" * 27 + "=", "tags": ""}, 400, "MD5"),
            ("PUT", "parameters/shovel/%2F/s", {}, 501, "strand queue import"),
            ("GET", "channels", None, 501, "no GET /api/channels"),
            ("POST", "definitions", {"queues": [{"name": "q", "durable": False}, {"name": "spared"}]}, 400, "can be repeated"),
        ):
            answer = self.api.ask(method, path, body)
            self.assertEqual((answer.status, words in answer.value["reason"]), (status, True), (path, answer))
        self.assertEqual(self.api.do("GET", "queues?columns=name"), [{"name": "q"}, {"name": "spared"}])

    def test_an_export_keeps_whose_rights_the_dead_letters_of_a_queue_have(self):
        def declarers():
            return [it["arguments"].get("x-strandline-declarer") for it in self.api.do("GET", "definitions/%2F")["queues"]]

        self.close()
        add_user(self.api, "app", "management")
        arguments = {"x-dead-letter-exchange": "", "x-strandline-declarer": "User:admin from "}
        Api(self.api.port, "app", "app").do("PUT", "queues/%2F/q", {"durable": True, "arguments": arguments})
        exported = self.api.do("GET", "definitions/%2F")
        self.api.do("DELETE", "queues/%2F/q")
        self.api.do("POST", "definitions/%2F", exported)
        self.assertEqual(declarers(), ["User:app from 127.0.0.1"])

    def test_the_type_of_a_queue_overrides_the_default_of_its_vhost(self):
        self.api.do("PUT", "vhosts/v", {"default_queue_type": "quorum"})
        for given, expected in (("classic", "classic"), ("", "quorum")):
            self.api.do("PUT", f"queues/v/{expected}", {"durable": True, "type": given})
            self.assertEqual(self.api.do("GET", f"queues/v/{expected}?disable_stats=true")["type"], expected)

    def test_permissions_go_with_their_vhost_and_stay_if_its_deletion_is_refused(self):
        self.api.do("PUT", "vhosts/v", {})
        self.api.do("PUT", "permissions/v/root", ALL)
        self.assertIn(self.api.ask("DELETE", "vhosts/%2F").status, range(400, 500))
        self.api.do("DELETE", "vhosts/v")
        self.assertEqual([it["vhost"] for it in self.api.do("GET", "users/root/permissions")], ["/"])


def definitions(user, tag, *permitted):
    return {
        "vhosts": [{"name": "a"}, {"name": "b"}],
        "users": [{"name": user, "password": user, "tags": [tag]}],
        "permissions": [{"user": user, "vhost": vhost} | ALL for vhost in permitted],
    }


class ImportedUsers(Case):
    def by_command(self, file, *options):
        return run_strand(self.broker.grpc, "exchange", "import", "-", *options, stdin=json.dumps(file)).stdout

    def by_request(self, file):
        self.api.do("POST", "definitions", file)

    def test_a_newer_export_revokes_permissions_only_in_its_own_vhosts(self):
        ways = {"command": self.by_command, "request": self.by_request}
        for user, load in ways.items():
            load(definitions(user, "management", "a", "b"))
            self.api.do("PUT", f"permissions/%2F/{user}", ALL)
            load(definitions(user, "management", "a"))
            load({key: value for key, value in definitions(user, "management").items() if key != "permissions"})
        self.close()
        for user in ways:
            self.assertEqual([it["vhost"] for it in self.api.do("GET", f"users/{user}/permissions")], ["/", "a"], user)
            self.assertEqual(connect(self.broker.amqp_port, user, user, "b"), "code=530", user)

    def test_the_import_of_one_vhost_neither_gives_nor_takes_a_right_on_the_cluster(self):
        for tag, lesser in (("administrator", "policymaker"), ("monitoring", "management")):
            file = definitions(f"old-{tag}", tag, "a", "b")
            self.assertIn(f"{tag} of old-{tag}", self.by_command(file, "--vhost", "a"))
            self.assertEqual(self.api.do("GET", f"users/old-{tag}")["tags"], [lesser])
            self.by_command(file)
            self.by_command(file, "--vhost", "a")
            self.assertEqual(self.api.do("GET", f"users/old-{tag}")["tags"], [tag])
            self.assertEqual(len(self.api.do("GET", f"users/old-{tag}/permissions")), 2)

    def test_a_request_lists_the_permissions_that_it_revokes(self):
        self.by_request(definitions("app", "management", "a", "b"))
        answer = self.api.do("POST", "definitions", definitions("app", "management", "a"))
        self.assertEqual(answer["revoked"], [{"user": "app", "vhost": "b"}])

    def test_the_import_of_one_vhost_revokes_there_and_replaces_no_password(self):
        self.by_command(definitions("boss", "administrator", "a", "b"))
        other = definitions("boss", "", "a") | {"users": [{"name": "boss", "password": "other", "tags": []}]}
        for kind in ("passwords", "tags"):
            self.assertIn(f"{kind} not imported: boss", self.by_command(other, "--vhost", "a"))
        for options, words in ((["--dry-run"], "would lose"), ([], "has lost")):
            ran = run_strand(self.broker.grpc, "exchange", "import", "-", "--vhost=a", *options, stdin=json.dumps(definitions("boss", "")))
            self.assertIn(f"boss {words} its permission in vhost a", ran.stderr)
        self.close()
        self.assertEqual([Api(self.api.port, "boss", it).ask("GET", "whoami").status for it in ("boss", "other")], [200, 401])
        self.assertEqual([it["vhost"] for it in self.api.do("GET", "users/boss/permissions")], ["b"])

    def test_definitions_that_are_posted_to_one_vhost_bring_no_user(self):
        self.api.do("PUT", "vhosts/a", {})
        self.assertIn("the path names one vhost", str(self.api.do("POST", "definitions/a", definitions("boss", "administrator", "a"))))
        self.assertEqual(self.api.ask("GET", "users/boss").status, 404)

    def test_a_user_with_an_md5_hash_is_left_out_with_its_permissions(self):
        user = {"name": "weak", "password_hash": "A" * 27 + "=", "hashing_algorithm": "rabbit_password_hashing_md5", "tags": []}
        self.assertIn("users not imported: weak", self.by_command(definitions("weak", "", "a") | {"users": [user]}))
        self.assertEqual((self.api.ask("GET", "users/weak").status, self.api.do("GET", "vhosts/a/permissions")), (404, []))


class Https(unittest.TestCase):
    def start(self, *flags):
        """The administrator of a closed broker, which trusts only that broker's CA."""
        home = self.enterContext(tempfile.TemporaryDirectory())
        admin, key = f"{home}/admin.sock", f"{home}/cluster.pem"
        run_strand(admin, "security", "key", "--to", key)
        broker = self.enterContext(strandline(*ON_ANY_PORT, "--cluster-key", key, "--admin-socket", admin, *flags))
        strand(admin, "exchange", "import", "-", stdin=json.dumps(definitions("root", "administrator", "a")))
        return Api(broker.management_port, "root", "root", ssl.create_default_context(cadata=run_strand(admin, "security", "ca").stdout))

    def test_a_password_is_accepted_only_with_tls(self):
        api = self.start()
        api.do("PUT", "queues/a/q", QUORUM)
        api.do("POST", "exchanges/a/amq.default/publish", publication("q", "x" * 100_000))
        self.assertEqual(api.do("POST", "queues/a/q/get", GET | {"ackmode": "ack_requeue_false"})[0]["payload"], "x" * 100_000)
        self.assertEqual(api._replace(password="wrong").ask("GET", "whoami").status, 401)
        plain = api._replace(tls=None).ask("GET", "whoami")
        self.assertEqual(plain.status, 401)
        self.assertIn("--allow-plaintext-passwords", plain.value["reason"])

    def test_required_tls_leaves_no_plaintext(self):
        api = self.start("--require-tls", "--allow-plaintext-passwords")
        plain = api._replace(tls=None).ask("PUT", "queues/a/q", QUORUM)
        self.assertEqual((plain.status, "https://" in plain.value["reason"]), (403, True), plain)
        self.assertEqual(api.do("GET", "queues"), [])


class ThreeBrokers(unittest.TestCase):
    def test_any_broker_knows_all_connections_and_none_reports_an_unknown_count(self):
        with three_brokers(*ON_ANY_PORT) as brokers:
            api, connection = Api(brokers[1].management_port), connect(brokers[2].amqp_port)
            with connection.socket:
                [listed] = api.do("GET", "connections")
                self.assertEqual((listed["node"], listed["port"]), ("strand@broker-2", brokers[2].amqp_port))
                self.assertAlmostEqual(listed["connected_at"] / 1000, time.time(), delta=600)
                api.do("DELETE", f"connections/{quote(listed['name'])}")
                self.assertEqual(connection.read_method()["code"], 320)

            strand(brokers[1].grpc, "topic", "create", "t", "--partitions", "3", "--replication-factor", "1")
            strand(brokers[1].grpc, "queue", "create", "window", "--topic", "t")
            self.assertEqual(api.do("GET", "queues")[0]["messages"], 0)
            brokers[0].kill()
            eventually("an error", lambda: "counts of queue 'window'" in api.ask("GET", "queues").value["reason"])
