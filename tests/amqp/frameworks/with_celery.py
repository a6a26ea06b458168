"""Celery's usual features, on classic and on quorum queues, and a worker whose broker is killed."""

import contextlib
import signal
import sys
import time
import unittest
from datetime import UTC, datetime, timedelta

from celery.exceptions import TaskRevokedError

from cluster import three_brokers
from servers import running, strandline, without_settings

from . import WAIT_SECONDS, url
from .celery_app import RANKED, WORKER, application

# A worker with one process starts with a prefetch count of 4.
BEYOND_THE_PREFETCH = 10


@contextlib.contextmanager
def worker(app, queue_type, *ports):
    """The process of a worker that takes tasks. With quorum queues it has declared the delay queues."""
    command = [sys.executable, "-m", "frameworks.celery_app", ";".join(map(url, ports)), queue_type]
    with running(command, without_settings() | {"C_FORCE_ROOT": "1", "PYTHONWARNINGS": "ignore"}) as process:
        wait_for_ping(app, process)
        yield process


def wait_for_ping(app, process):
    deadline = time.monotonic() + WAIT_SECONDS
    while not app.control.ping([WORKER], timeout=0.5):
        assert process.poll() is None, f"the worker has ended with status {process.returncode}"
        assert time.monotonic() < deadline, "the worker does not answer"


@contextlib.contextmanager
def client(port, queue_type):
    with application(url(port), queue_type) as app:
        yield app


def send(app, task, *arguments, **options):
    return app.tasks[task].apply_async(arguments, **options)


class Features:
    """One worker serves all tests of a class."""

    @classmethod
    def setUpClass(cls):
        port = cls.enterClassContext(strandline()).amqp_port
        cls.app = cls.enterClassContext(client(port, cls.queue_type))
        cls.enterClassContext(worker(cls.app, cls.queue_type, port))

    def test_results_and_errors_come_back_by_rpc(self):
        results = [send(self.app, "divide", number, 2) for number in range(20)]
        self.assertEqual([result.get(WAIT_SECONDS) for result in results], [number / 2 for number in range(20)])
        with self.assertRaises(ZeroDivisionError):
            send(self.app, "divide", 1, 0).get(WAIT_SECONDS)

    def test_a_task_with_an_eta_runs_when_it_is_due(self):
        due = datetime.now(UTC) + timedelta(seconds=2)
        # The delay queues count whole seconds, and Celery rounds down.
        self.assertGreater(send(self.app, "clock", eta=due).get(WAIT_SECONDS), due.timestamp() - 1.1)

    def test_countdowns_beyond_the_prefetch_do_not_stop_the_worker(self):
        later = [send(self.app, "clock", countdown=600) for _ in range(BEYOND_THE_PREFETCH)]
        self.assertEqual(send(self.app, "divide", 6, 3).get(WAIT_SECONDS), 2)
        self.assertFalse(any(result.ready() for result in later))

    def test_a_task_is_retried_twice(self):
        self.assertEqual(send(self.app, "succeed_at_third_attempt").get(WAIT_SECONDS), 2)

    def test_a_monitor_receives_the_events_of_a_task(self):
        events = []
        with self.app.connection() as connection:
            receiver = self.app.events.Receiver(connection, handlers={"*": events.append}, routing_key="task.#")
            with receiver.consumer_context(wakeup=False) as (listening, _, _):
                task, seen = send(self.app, "clock").id, []
                while "task-succeeded" not in seen:
                    listening.drain_events(timeout=WAIT_SECONDS)
                    seen = [event["type"] for event in events if event["uuid"] == task]
        self.assertEqual(seen, ["task-received", "task-started", "task-succeeded"])

    def test_a_worker_is_inspected_and_a_task_revoked(self):
        queues = self.app.control.inspect([WORKER], timeout=WAIT_SECONDS).active_queues()
        self.assertIn("celery", [queue["name"] for queue in queues[WORKER]])
        self.assertTrue(self.app.control.revoke("unwanted", destination=[WORKER], reply=True, timeout=WAIT_SECONDS))
        with self.assertRaises(TaskRevokedError):
            send(self.app, "clock", task_id="unwanted").get(WAIT_SECONDS)


class ClassicFeatures(Features, unittest.TestCase):
    queue_type = "classic"

    def test_a_backlog_runs_by_priority(self):
        results = {priority: send(self.app, "clock", queue=RANKED, priority=priority) for priority in (1, 9, 0, 5)}
        with self.app.connection() as connection:
            deadline = time.monotonic() + WAIT_SECONDS
            while RANKED(connection).queue_declare(passive=True).message_count < len(results):
                self.assertLess(time.monotonic(), deadline, "the tasks are not in their queue")
        self.app.control.add_consumer(RANKED.name, options={"queue_arguments": RANKED.queue_arguments})
        self.assertEqual(sorted(results, key=lambda priority: results[priority].get(WAIT_SECONDS)), [9, 5, 1, 0])


class QuorumFeatures(Features, unittest.TestCase):
    queue_type = "quorum"


class Kills:
    def test_a_task_with_acks_late_outlives_its_worker(self):
        port = self.enterContext(strandline()).amqp_port
        app = self.enterContext(client(port, self.queue_type))
        with worker(app, self.queue_type, port) as first:
            result = send(app, "crash_at_first_delivery")
            self.assertEqual(first.wait(WAIT_SECONDS), -signal.SIGKILL)
        with worker(app, self.queue_type, port):
            self.assertEqual(result.get(WAIT_SECONDS), "redelivered")

    def test_a_worker_outlives_its_broker(self):
        brokers = self.enterContext(three_brokers())
        app = self.enterContext(client(brokers[2].amqp_port, self.queue_type))
        process = self.enterContext(worker(app, self.queue_type, *(broker.amqp_port for broker in brokers)))
        self.assertEqual(send(app, "divide", 6, 3).get(WAIT_SECONDS), 2)
        waiting = send(app, "divide", 8, 2, countdown=3)
        brokers[0].kill()
        results = [send(app, "divide", number, 1) for number in range(10)]
        wait_for_ping(app, process)
        self.assertEqual([result.get(WAIT_SECONDS) for result in results], list(range(10)))
        self.assertEqual(waiting.get(WAIT_SECONDS), 4)
        self.assertIsNone(process.poll())


class ClassicKills(Kills, unittest.TestCase):
    queue_type = "classic"


class QuorumKills(Kills, unittest.TestCase):
    queue_type = "quorum"
