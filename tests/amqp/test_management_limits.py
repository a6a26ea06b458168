"""The management API at its limits of connections, requests and sizes, with refused settlements and dead letters."""

import base64
import http.client
import json
import select
import socket
import tempfile
import unittest
from collections import Counter

from management import ON_ANY_PORT, WAIT_SECONDS, Api, eventually, strand
from servers import strandline
from test_management import ALL, GET, QUORUM, Case, add_user, policy, publication

REQUESTS_MAX = 32
# With 4,096 open files or more.
CONNECTIONS_MAX = 256


class HeldRequest:
    """A request that sends its body only on demand. The broker asks for the body once the request has a slot."""

    def __init__(self, case, api, method, path, body):
        self.body = json.dumps(body).encode()
        self.socket = case.enterContext(socket.create_connection(("127.0.0.1", api.port), WAIT_SECONDS))
        login = base64.b64encode(f"{api.user}:{api.password}".encode()).decode()
        headers = f"Host: 127.0.0.1\r\nAuthorization: Basic {login}\r\nContent-Length: {len(self.body)}\r\nExpect: 100-continue"
        self.socket.sendall(f"{method} /api/{path} HTTP/1.1\r\n{headers}\r\n\r\n".encode())

    def wait_for_slot(self):
        assert self.socket.recv(12, socket.MSG_PEEK) == b"HTTP/1.1 100"

    def send_body(self):
        self.socket.sendall(self.body)

    def answer(self):
        with http.client.HTTPResponse(self.socket) as response:
            response.begin()
            return response.status, response.read().decode()


class Short(Case):
    def test_a_full_port_closes_idle_connections_before_an_older_request_in_progress(self):
        held = HeldRequest(self, self.api, "PUT", "queues/%2F/q", QUORUM)
        held.wait_for_slot()
        idle = []
        for _ in range(CONNECTIONS_MAX):
            # Each makes a request, because a connection without one would be closed first anyway.
            connection = self.api.connect()
            self.addCleanup(connection.close)
            connection.request("GET", "/")
            connection.getresponse().read()
            idle.append(connection.sock)
        held.send_body()
        self.assertEqual(held.answer()[0], 201)
        closed, _, _ = select.select(idle, [], [], WAIT_SECONDS)
        self.assertEqual({it.recv(1) for it in closed}, {b""})

    def test_dead_letters_reach_a_topic_only_by_the_policy_of_an_administrator(self):
        def count(queue):
            return self.api.do("GET", f"queues/%2F/{queue}?disable_stats=true")["messages"]

        strand(self.broker.grpc, "topic", "create", "payroll")
        strand(self.broker.grpc, "queue", "create", "window", "--topic", "payroll")
        self.close()
        app = add_user(self.api, "app", "policymaker")
        for queue in ("q", "plain"):
            app.do("PUT", f"queues/%2F/{queue}", QUORUM)
        app.do("POST", "bindings/%2F/e/amq.fanout/q/q", {})
        app.do("PUT", "policies/%2F/p", policy(dead_letter_exchange=""))
        # Letters are offered in order, and a step ends before the next begins. So the first is decided once the third arrives.
        for key, arrived in (("window", 0), ("plain", 1), ("plain", 2)):
            app.do("POST", "exchanges/%2F/amq.fanout/publish", publication(key))
            app.do("POST", "queues/%2F/q/get", GET | {"ackmode": "reject_requeue_false"})
            eventually("the later letters pass", lambda arrived=arrived: count("plain") == arrived)
        self.assertEqual(count("window"), 0)
        self.api.do("PUT", "policies/%2F/p", policy(dead_letter_exchange=""))
        eventually("the first letter follows", lambda: count("window") == 1)


class PausedGet(unittest.TestCase):
    def setUp(self):
        self.admin = f"{self.enterContext(tempfile.TemporaryDirectory())}/admin.sock"
        broker = self.enterContext(strandline(*ON_ANY_PORT, "--allow-plaintext-passwords", "--admin-socket", self.admin))
        self.api = add_user(Api(broker.management_port), "root", "administrator")
        strand(self.admin, "security", "close", "--yes")
        self.api.do("PUT", "queues/%2F/q", QUORUM)
        self.api.do("POST", "exchanges/%2F/amq.default/publish", publication("q"))

    def paused_get(self, mode):
        """A get between its lease and its settlement: the lease has used up the user's quota of request time."""
        held = HeldRequest(self, add_user(self.api, "app", "management"), "POST", "queues/%2F/q/get", GET | {"ackmode": mode})
        held.wait_for_slot()
        strand(self.admin, "security", "quota", "set", "--user", "app", "--request-time", "0.000001")
        held.send_body()
        eventually("the lease", lambda: self.api.do("GET", "queues/%2F/q?disable_stats=true")["messages_unacknowledged"] == 1)
        return held


class RefusedSettlement(PausedGet):
    def resume(self, held):
        strand(self.admin, "security", "quota", "remove", "--user", "app")
        return held.answer()[0]

    def test_a_get_fails_if_its_right_is_revoked_before_it_acknowledges(self):
        held = self.paused_get("ack_requeue_false")
        self.api.do("PUT", "permissions/%2F/app", ALL | {"read": ""})
        self.assertEqual(self.resume(held), 401)
        self.assertEqual(self.api.do("GET", "queues/%2F/q?disable_stats=true")["messages"], 1)

    def test_a_get_fails_if_its_queue_is_deleted_before_it_requeues(self):
        held = self.paused_get("ack_requeue_true")
        self.api.do("DELETE", "queues/%2F/q")
        self.assertEqual(self.resume(held), 404)

    def test_a_get_says_so_if_it_could_not_acknowledge_what_it_returns(self):
        held = self.paused_get("ack_requeue_false")
        self.api.do("DELETE", "queues/%2F/q")
        strand(self.admin, "security", "quota", "remove", "--user", "app")
        [message] = json.loads(held.answer()[1])
        self.assertEqual((message["payload"], "settle_error" in message), ("hello", True))


class OverQuota(PausedGet):
    def test_a_get_fails_if_its_acknowledgement_is_never_admitted(self):
        self.assertEqual(self.paused_get("ack_requeue_false").answer()[0], 503)


class Limits(Case):
    def test_a_list_of_large_items_is_refused_by_its_size(self):
        large = {"type": "direct", "arguments": {"note": "x" * 60_000}}
        for number in range(570):
            self.api.do("PUT", f"exchanges/%2F/e{number}", large)
        self.assertIn("more than 32 MiB", self.api.ask("GET", "exchanges").value["reason"])

    def test_stalled_requests_lose_their_slots_and_one_that_gets_none_is_refused(self):
        # A request holds its slot for 10 s and waits 15 s for one, so two rounds get slots.
        held = [HeldRequest(self, self.api, "PUT", "queues/%2F/q", QUORUM) for _ in range(2 * REQUESTS_MAX + 1)]
        answers = [it.answer() for it in held]
        self.assertEqual(Counter(status for status, _ in answers), {408: 2 * REQUESTS_MAX, 503: 1})
        self.assertIn("too many requests are in progress", dict(answers)[503])
        self.assertEqual(self.api.do("GET", "queues"), [])
