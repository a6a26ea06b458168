"""`strand queue import` from a mock source, with faults that RabbitMQ cannot produce on demand, and into a full disk."""

import contextlib
import json
import os
import select
import socketserver
import struct
import subprocess
import threading
import time
import unittest

from management import ON_ANY_PORT, WAIT_SECONDS, Api, eventually, run_strand
from oracle import codec
from oracle.full_disk import resize
from servers import DISK_BYTES, own_disk, strandline, without_settings
from skips import skip
from test_management import GET, QUORUM
from test_moving_cases import CLASSIC, OVER_LIMIT, REFUSED, STREAM, UNAVAILABLE

# Those of crates/clients/queue-import.
CONNECTIONS_MAX = 16
RETRY_SECONDS = 120


class Source(socketserver.StreamRequestHandler):
    """One connection of a faultless source. `server.queues` has the unacknowledged messages, each a number."""

    timeout = WAIT_SECONDS
    disable_nagle_algorithm = True

    def handle(self):
        self.rfile.read(len(codec.PROTOCOL_HEADER))
        self.send("connection.start", minor=9, properties={"cluster_name": "mock"}, mechanisms="PLAIN", locales="en_US")
        self.consumer = None
        with contextlib.suppress(ConnectionError):
            while head := self.rfile.read(7):
                kind, _, size = struct.unpack(">BHI", head)
                payload = self.rfile.read(size + 1)[:-1]
                if kind == codec.METHOD:
                    self.answer(*codec.decode_method(payload))
                    self.deliver()
                else:
                    self.wfile.write(codec.frame(codec.HEARTBEAT, 0, b""))

    def answer(self, method, fields):
        match method:
            case "connection.start-ok":
                self.send("connection.tune")
            case "connection.open" | "connection.close":
                self.send(f"{method}-ok")
            case "channel.open" | "channel.close":
                self.consumer, self.delivered, self.acknowledged = None, 0, 0
                self.send(f"{method}-ok")
            case "queue.declare":
                self.waiting = self.server.queues[fields["queue"]]
                self.send("queue.declare-ok", queue=fields["queue"], **self.counts())
            case "basic.qos":
                self.prefetch = fields["count"]
                self.send("basic.qos-ok")
            case "basic.consume" | "basic.cancel":
                self.consumer = fields["consumer"] if method == "basic.consume" else None
                self.send(f"{method}-ok", consumer=fields["consumer"])
            case "basic.ack":
                del self.waiting[: fields["tag"] - self.acknowledged]
                self.acknowledged = fields["tag"]

    def counts(self):
        return {"messages": len(self.waiting) - (self.delivered - self.acknowledged), "consumers": int(bool(self.consumer))}

    def deliver(self):
        if self.consumer:
            for number in self.waiting[self.delivered - self.acknowledged : self.prefetch]:
                self.send_message(number)

    def send_message(self, number, **properties):
        self.delivered += 1
        body = str(number).encode()
        self.send("basic.deliver", consumer=self.consumer, tag=self.delivered)
        self.wfile.write(
            codec.frame(codec.HEADER, 1, codec.encode_header(len(body), properties)) + codec.frame(codec.BODY, 1, body)
        )

    def send(self, method, **fields):
        # The codec leaves out these reserved fields.
        reserved = bytes({"connection.open-ok": 1, "channel.open-ok": 4}.get(method, 0))
        channel = 0 if method.startswith("connection.") else 1
        self.wfile.write(codec.frame(codec.METHOD, channel, codec.encode_method(method, fields) + reserved))


class Leaderless(Source):
    """Counts nothing and delivers nothing."""

    has_leader = False

    def counts(self):
        return super().counts() if self.has_leader else {"messages": 0, "consumers": 0}

    def deliver(self):
        if self.has_leader:
            super().deliver()


class Electing(Leaderless):
    """Gets a leader when a consumer asks for the counts a third time."""

    asked = 0

    def counts(self):
        self.asked += bool(self.consumer)
        self.has_leader = self.asked >= 3
        return super().counts()


class Crossing(Source):
    """Closes a connection's first channel at the same time as the client."""

    has_crossed = False

    def answer(self, method, fields):
        if method == "channel.close" and not self.has_crossed:
            self.has_crossed = True
            self.send("channel.close", code=406, text="PRECONDITION_FAILED - crossed")
        super().answer(method, fields)


class Joined(Source):
    """Has another consumer once it is empty."""

    def counts(self):
        return super().counts() | {"consumers": bool(self.consumer) + (not self.waiting)}


class Committing(Source):
    """Once it is empty, a new connection's first count still has the cancelled consumer."""

    asked = 0

    def counts(self):
        self.asked += 1
        return super().counts() | ({"consumers": 1} if self.asked == 1 and not self.waiting else {})


class Refilled(Committing):
    """That count also has new messages, and then the leader is gone."""

    def counts(self):
        return super().counts() | ({"messages": 5} if self.asked == 1 and not self.waiting else {})


class Vanishing(Source):
    """Hangs up on a consumer."""

    def deliver(self):
        if self.consumer:
            raise ConnectionError


class Stream(Source):
    """A message's number is its offset. Consumers start where they ask to, and remove nothing."""

    def answer(self, method, fields):
        if method != "basic.ack":
            super().answer(method, fields)
        else:
            self.acknowledged = fields["tag"]
        if method == "basic.consume":
            start = fields["arguments"]["x-stream-offset"]
            self.unread = [it for it in self.waiting if start != "next" and (start == "first" or it >= start.value)]

    def counts(self):
        return super().counts() | {"messages": len(self.waiting)}

    def deliver(self):
        while self.consumer and self.unread and self.delivered - self.acknowledged < self.prefetch:
            offset = self.unread.pop(0)
            self.send_message(offset, headers={"x-stream-offset": codec.Typed("l", offset)})


class Shrinking(Stream):
    """Deletes its first message once it has delivered it."""

    def send_message(self, number, **properties):
        if number == 0:
            self.waiting.remove(number)
        super().send_message(number, **properties)


class Case(unittest.TestCase):
    maxDiff = None

    def start(self, source, settings, queues, disk=None):
        """Starts a source that works on `queues` in place, and a broker with empty queues of the same names."""
        self.broker = self.enterContext(strandline(*ON_ANY_PORT, disk=disk))
        self.api = Api(self.broker.management_port)
        for name in queues:
            self.api.do("PUT", f"queues/%2F/{name}", settings)
        self.source = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), source))
        self.source.socket.listen(CONNECTIONS_MAX)
        self.source.queues, self.source.daemon_threads = queues, True
        threading.Thread(target=self.source.serve_forever, args=(0.05,), daemon=True).start()
        self.addCleanup(self.source.shutdown)
        self.command = ["queue", "import", "--from", f"amqp://127.0.0.1:{self.source.server_address[1]}"]

    def move(self, *options, queue="--all", status=0):
        return run_strand(self.broker.grpc, *self.command, queue, *options, status=status)

    def results(self, *keys, status=0):
        """Imports, and returns these fields for each queue."""
        return [tuple(json.loads(line)[key] for key in keys) for line in self.move("--json", status=status).stdout.splitlines()]

    def take_here(self, queue):
        return [
            int(it["payload"]) for it in self.api.do("POST", f"queues/%2F/{queue}/get", GET | {"ackmode": "ack_requeue_false"})
        ]


class Short(Case):
    def test_a_quorum_queue_without_a_leader_is_moved_once_it_has_one(self):
        self.start(Electing, QUORUM, {"q": [1, 2, 3]})
        self.assertEqual(self.results("source_messages", "state", "moved"), [(0, "done", 3)])
        self.assertEqual((self.take_here("q"), self.source.queues["q"]), ([1, 2, 3], []))

    def test_crossed_closes_fail_their_queue_and_spare_the_next_on_that_connection(self):
        # Every connection fails its first queue, so the last queue gets a connection whose closes have crossed.
        self.start(Crossing, CLASSIC, {f"q{number:02}": [number] for number in range(CONNECTIONS_MAX + 1)})
        results = self.results("state", "why", "moved", status=REFUSED)
        self.assertEqual(
            set(results), {("failed", "the source has refused: PRECONDITION_FAILED - crossed", 1), ("done", None, 1)}
        )

    def test_gaps_between_the_offsets_of_a_stream_are_counted_and_reported(self):
        offsets = [5, 6, 9, 10, 14]
        self.start(Stream, STREAM, {"s": offsets})
        self.assertEqual(self.results("moved", "source_offset", "undelivered_offsets"), [(5, 14, 5)])
        offsets += [15, 18]
        self.assertIn("the source did not deliver 2 offsets of s", self.move().stderr)

    def test_offsets_that_retention_deletes_between_two_imports_are_counted(self):
        offsets = [0, 1]
        self.start(Stream, STREAM, {"s": offsets})
        self.assertNotIn("did not deliver", self.move().stderr)
        offsets[:] = [4, 5]
        self.assertEqual(self.results("moved", "undelivered_offsets"), [(2, 2)])
        offsets[:] = [9]
        self.assertIn("retention at the source has deleted 3 uncopied offsets of s", self.move().stderr)

    def test_retention_between_two_turns_does_not_end_the_import(self):
        self.start(Shrinking, STREAM, {"s": [0, 1, 2]})
        self.assertEqual(self.results("state", "moved", "undelivered_offsets"), [("done", 3, 0)])

    def test_another_stream_with_a_gap_at_the_last_copied_offset_is_refused(self):
        offsets = [0, 1]
        self.start(Stream, STREAM, {"s": offsets})
        self.move()
        offsets[:] = [0, 2, 3]
        self.assertEqual(self.results("moved", status=REFUSED), [(0,)])
        self.assertIn("declared again", self.move("--force", queue="s", status=REFUSED).stderr)

    def test_a_consumer_that_the_plan_has_not_seen_is_reported(self):
        self.start(Joined, QUORUM, {"q": [1]})
        self.assertIn("q had consumers at the source", self.move().stderr)
        self.source.queues["q"].append(2)
        self.assertEqual(self.results("source_consumers", "left", "consumers_left"), [(0, 0, 1)])

    def test_its_own_consumer_is_not_reported(self):
        self.start(Committing, QUORUM, {"q": [1]})
        self.assertEqual(self.results("left", "consumers_left"), [(0, 0)])

    def test_messages_that_a_leader_has_counted_stay_reported(self):
        self.start(Refilled, QUORUM, {"q": [1]})
        self.assertEqual(self.results("left"), [(5,)])

    def test_a_gap_is_reported_while_the_import_runs(self):
        self.start(Stream, STREAM, {"s": [0, 3]})
        command = [os.environ["STRAND"], "--server", self.broker.grpc, "--json", *self.command, "s", "--follow"]
        following = self.enterContext(subprocess.Popen(command, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, env=without_settings()))
        self.addCleanup(following.kill)
        self.assertTrue(select.select([following.stderr], [], [], WAIT_SECONDS)[0])
        self.assertIn("did not deliver 2 offsets of s", following.stderr.readline())

    def test_after_a_lost_source_the_advice_is_the_same_command(self):
        self.start(Vanishing, CLASSIC, {"q": [1]})
        said = self.move("--follow", status=UNAVAILABLE).stderr
        self.assertIn("run the command again", said)
        self.assertNotIn("without --follow", said)


class Timeouts(Case):
    def test_a_quorum_queue_that_gets_no_leader_fails(self):
        self.start(Leaderless, QUORUM, {"q": [1]})
        self.assertIn("check that its queue has a leader", self.move(status=UNAVAILABLE).stderr)

    def test_a_full_disk_ends_the_import_and_leaves_the_messages_at_the_source(self):
        if not (disk := self.enterContext(own_disk())):
            skip("the import into a full disk", "it needs a mount namespace")
        self.start(Source, CLASSIC, {"q": [1, 2, 3]}, disk)
        usage = os.statvfs(disk)
        resize(disk, (usage.f_blocks - usage.f_bfree) * usage.f_frsize + (6 << 20))
        eventually("the alarm", lambda: self.api.ask("GET", "health/checks/local-alarms").status == 503)
        began = time.monotonic()
        ran = self.move(status=OVER_LIMIT)
        self.assertTrue(RETRY_SECONDS <= time.monotonic() - began < 2 * RETRY_SECONDS, ran)
        self.assertRegex(ran.stderr, "q has paused: .*disk")
        self.assertIn("q still has 3 messages at the source", ran.stderr)

        resize(disk, DISK_BYTES)
        self.move()
        self.assertEqual((self.take_here("q"), self.source.queues["q"]), ([1, 2, 3], []))
