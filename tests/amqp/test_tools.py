"""The requests that other programs make of the management API, and what they need of the answers. Each class names the release."""

import base64
import contextlib
import hashlib
import json
import threading
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote, quote_plus, unquote

from management import Api, eventually
from test_management import ALL, GET, QUORUM, Case, add_user, policy, publication
from test_moving import connect


class Tool(Case):
    def assert_has(self, answer, fields):
        """Compares as JSON: to these programs, 1, 1.0 and true differ."""
        self.assertEqual(json.dumps({key: answer[key] for key in fields}, sort_keys=True), json.dumps(fields, sort_keys=True))

    def put(self, path, body, **expected):
        self.api.do("PUT", path, body)
        self.assert_has(self.api.do("GET", path), body | expected)

    def delete(self, *paths):
        for path in paths:
            self.assertEqual([self.api.ask(method, path).status for method in ("DELETE", "GET")], [204, 404], path)


class NServiceBus(Tool):
    """NServiceBus.RabbitMQ 11.2.1."""

    def setUp(self):
        super().setUp()
        add_user(self.api, "endpoint", "policymaker")
        self.api.do("PUT", "queues/%2F/Sales.In%20Box", QUORUM)
        self.connection = self.enterContext(contextlib.closing(self.api.connect()))
        self.login = {}

    def call(self, path, body=None):
        """As .NET does: on one connection, with a body in chunks, and with the password only after a challenge."""

        def send(headers):
            if body:
                headers = headers | {"Content-Type": "application/json; charset=utf-8"}
            self.connection.request("PUT" if body else "GET", f"/api/{path}", body and [json.dumps(body).encode()], headers)
            response = self.connection.getresponse()
            return response, json.loads(response.read() or "null")

        if not self.login:
            response, value = send({})
            if response.status == 401:
                self.assertRegex(response.getheader("WWW-Authenticate", ""), "^Basic ")
                self.login = {"Authorization": f"Basic {base64.b64encode(b'endpoint:endpoint').decode()}"}
        if self.login:
            response, value = send(self.login)
        self.assertLess(response.status, 300, (path, value))
        return value

    def start_endpoint(self):
        self.assert_has(self.call("overview"), {"rabbitmq_version": "4.3.0", "disable_stats": False})
        self.assertIn(("stream_queue", "enabled"), [(flag["name"], flag["state"]) for flag in self.call("feature-flags")])

        def check(limit, definition, name):
            queue = self.call("queues/%2F/Sales.In%20Box")
            self.assert_has(queue, {"name": "Sales.In Box", "type": "quorum", "arguments": QUORUM["arguments"], "messages": 0})
            self.assert_has(queue, {"delivery_limit": limit, "effective_policy_definition": definition, "policy": name})

        check(20, {}, None)
        name = "nsb.Sales.In Box.delivery-limit"
        # It replaces the -1 of its earlier releases.
        for wanted, shown in ((-1, "unlimited"), (100_000, 100_000)):
            body = policy(delivery_limit=wanted) | {"pattern": r"^Sales\.In\ Box$", "apply-to": "quorum_queues", "priority": 0}
            self.call(f"policies/%2F/{quote(name)}", body)
            check(shown, {"delivery-limit": wanted}, name)

    def test_an_endpoint_starts_in_an_open_cluster(self):
        self.start_endpoint()

    def test_an_endpoint_starts_as_a_policymaker(self):
        self.close()
        self.start_endpoint()

    def test_it_reads_bindings_and_the_acknowledgements_of_each_queue(self):
        self.close()
        self.api.do("PUT", "exchanges/%2F/Sales.In%20Box", {"type": "fanout", "durable": True})
        for kind, end in (("queue", "bindings"), ("exchange", "bindings/destination")):
            self.api.do("POST", f"bindings/%2F/e/amq.topic/{kind[0]}/Sales.In%20Box", {"routing_key": "#.a"})
            [bound] = [it for it in self.call(f"{kind}s/%2F/Sales.In%20Box/{end}") if it["source"] == "amq.topic"]
            self.assert_has(bound, {"destination": "Sales.In Box", "destination_type": kind})
            self.assert_has(bound, {"routing_key": "#.a", "properties_key": "%23.a"})
        self.api.do("POST", "exchanges/%2F/amq.topic/publish", publication("a"))
        self.api.do("POST", "queues/%2F/Sales.In%20Box/get", GET | {"ackmode": "ack_requeue_false"})
        page = self.call("queues/%2F/?page=1&page_size=500")
        self.assert_has(page, {"page": 1, "page_count": 1})
        self.assert_has(page["items"][0], {"name": "Sales.In Box", "arguments": QUORUM["arguments"]})
        self.assert_has(page["items"][0]["message_stats"], {"ack": 1})


class Keda(Tool):
    """KEDA 2.21.2."""

    def setUp(self):
        super().setUp()
        self.keda = add_user(self.api, "keda", "monitoring", dict.fromkeys(ALL, ""))
        self.close()
        self.api.do("PUT", "queues/%2F/jobs%3A1", QUORUM)

    def matching(self, pattern, size=100):
        return self.keda.do("GET", f"queues/%2F?page=1&use_regex=true&pagination=false&name={quote_plus(pattern)}&page_size={size}")

    def test_the_first_answer_has_the_rates_of_a_busy_queue(self):
        done = threading.Event()

        def pass_one():
            self.api.do("POST", "exchanges/%2F/amq.default/publish", publication("jobs:1"))
            self.api.do("POST", "queues/%2F/jobs%3A1/get", GET | {"ackmode": "ack_requeue_false"})
            return done.is_set()

        pass_one()
        with ThreadPoolExecutor() as pool:
            load = pool.submit(eventually, "the answer", pass_one)
            try:
                [queue] = self.matching("^jobs:.*")["items"]
            finally:
                done.set()
            load.result()
        self.assertEqual(queue["messages"], queue["messages_ready"] + queue["messages_unacknowledged"])
        for rate in ("publish_details", "deliver_get_details"):
            self.assertGreater(queue["message_stats"][rate]["rate"], 0)

    def test_it_counts_by_name_and_by_pattern(self):
        for name in ("jobs%202", "other"):
            self.api.do("PUT", f"queues/%2F/{name}", QUORUM)
        for _ in range(3):
            self.api.do("POST", "exchanges/%2F/amq.default/publish", publication("jobs:1"))
        # It fails if the matches take more than one page.
        self.assertEqual([self.matching(r"^jobs[: ]\d+$", size)["page_count"] for size in (2, 1)], [1, 2])
        self.assertEqual(self.matching("^none")["items"], [])
        worker = connect(self.broker.amqp_port, "root", "root")
        with worker.socket:
            worker.call("basic.get", queue="jobs:1")
            for queue in (self.keda.do("GET", "queues/%2F/jobs%3A1"), self.matching("1$")["items"][0]):
                self.assert_has(queue, {"name": "jobs:1", "messages": 3, "messages_ready": 2, "messages_unacknowledged": 1})


def binding(kind, key, arguments):
    return {"source": "amq.headers", "destination": "to", "destination_type": kind, "routing_key": key, "arguments": arguments}


class Terraform(Tool):
    """cyrilgdn/rabbitmq 1.10.1, with rabbit-hole 3.2.0. A field that it reads back differently is a change in every plan."""

    def test_it_reads_what_it_has_created_and_updated(self):
        self.close()
        for description in ("d", ""):
            vhost = {"description": description, "tags": "", "default_queue_type": "classic", "tracing": False}
            self.put("vhosts/v", vhost, name="v", tags=[])
            for limit in ("max-connections", "max-queues"):
                self.api.do("DELETE", f"vhost-limits/v/{limit}")
            self.assertEqual(self.api.do("GET", "vhost-limits/v"), [])
        # Their order counts.
        for tags in (["policymaker", "team", "management"], []):
            self.api.do("PUT", "users/app", {"name": "", "tags": ",".join(tags), "password": "p"})
            self.assert_has(self.api.do("GET", "users/app"), {"name": "app", "tags": tags})
        self.put("permissions/v/app", {"configure": "", "write": "^$", "read": ".*"}, user="app", vhost="v")
        usual = {"vhost": "v", "auto_delete": False}
        self.put("exchanges/v/x", {"type": "headers", "durable": False, "arguments": {"alternate-exchange": "y"}}, name="x", **usual)
        self.put("queues/v/plain", {"type": "", "durable": False}, name="plain", type="classic", arguments={}, **usual)
        arguments = {"x-queue-type": "quorum", "x-overflow": "reject-publish", "x-message-ttl": 5000, "x-single-active-consumer": True}
        self.put("queues/v/q", {"type": "", "durable": True, "arguments": arguments}, name="q", type="quorum", **usual)
        for definition in ({"ha-mode": "all"}, {"ha-mode": "nodes", "ha-params": ["a", "b"], "max-length": 5}):
            scope = {"vhost": "v", "name": "p", "pattern": r".*(?<!\.dlq)$", "priority": 0, "apply-to": "all"}
            self.put("policies/v/p", scope | {"definition": definition})
        self.delete("policies/v/p", "queues/v/q?", "exchanges/v/x", "permissions/v/app", "users/app", "vhosts/v")

    def test_it_finds_a_binding_in_the_list_by_the_end_of_its_location(self):
        self.close()
        self.api.do("PUT", "queues/%2F/to", QUORUM)
        self.api.do("PUT", "exchanges/%2F/to", {"type": "fanout", "durable": True})
        for kind in ("queue", "exchange"):
            path, state = f"bindings/%2F/e/amq.headers/{kind[0]}/to", {}
            for key, arguments in (("", {}), ("a/b c+~%.*", {}), ("#", {}), ("#", {"a": 1}), ("#", {"a": "1"})):
                written = binding(kind, key, arguments)
                state[unquote(self.api.ask("POST", path, written).location.split("/")[-1])] = written
            listed = {it["properties_key"]: it for it in self.api.do("GET", path)}
            self.assertEqual((len(listed), listed.keys()), (5, state.keys()))
            for key, written in state.items():
                # Slashes separate the parts of a resource's id.
                self.assertNotIn("/", key)
                self.assert_has(listed[key], written | {"vhost": "/"})
                self.delete(f"{path}/{quote(key, safe='+')}")


class TopologyOperator(Tool):
    """messaging-topology-operator at e736e2d, after 1.20.1, with rabbit-hole 3.5.0."""

    def put_user(self, salt):
        """It hashes the password with a new salt each time."""
        hashed = base64.b64encode(salt + hashlib.sha512(salt + b"secret").digest()).decode()
        password = {"password_hash": hashed, "hashing_algorithm": "rabbit_password_hashing_sha512"}
        self.api.do("PUT", "users/app", {"name": "app", "tags": "management"} | password)

    def test_it_declares_everything_again_at_each_reconciliation(self):
        self.close()
        for salt in (b"salt", b"more"):
            self.put("vhosts/v", {"description": "", "tags": "a,b", "tracing": False}, tags=["a", "b"])
            self.put_user(salt)
            self.assertEqual([self.api.do("GET", path) for path in ("vhost-limits/v", "user-limits/app")], [[], []])
            self.put("permissions/v/app", ALL)
            self.put("queues/v/q", QUORUM | {"type": "quorum"}, messages=0, consumers=0)
            self.api.do("PUT", "queues/v/c", {"type": "", "durable": True})
            self.assertEqual(Api(self.api.port, "app", "secret").do("GET", "whoami")["name"], "app")
        self.delete("queues/v/q?", "queues/v/c?if-empty=true&if-unused=true", "permissions/v/app", "users/app", "vhosts/v")

    def check_unbinding(self, *keys):
        path = "bindings/%2F/e/amq.headers/q/to"
        self.api.do("PUT", "queues/%2F/to", QUORUM)
        for key in keys:
            self.api.do("POST", path, binding("queue", key, {}) | {"vhost": "/"})
            self.delete(f"{path}/{quote(key.replace('~', '%7E') or '~', safe='')}")
            self.assertEqual(self.api.do("GET", path), [], key)

    def test_it_deletes_a_binding_by_a_key_of_its_own_making(self):
        self.check_unbinding("a~b.#", "", "a.*.#", "a/b c", "a~b")
