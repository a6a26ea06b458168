"""A Celery application with default settings. As a program it is a worker with one process: `celery_app URLS QUEUE_TYPE`."""

import os
import signal
import sys
import time

from celery import Celery, shared_task
from kombu import Queue

WORKER = "worker@test"
RANKED = Queue("ranked", routing_key="ranked", queue_arguments={"x-max-priority": 9})
# What Celery's guide asks for. With a topic exchange, a countdown waits in a chain of the broker's queues.
QUORUM_SETTINGS = {
    "task_default_queue_type": "quorum",
    "task_default_exchange_type": "topic",
    "broker_transport_options": {"confirm_publish": True},
}


def application(urls, queue_type):
    app = Celery("tests", broker=urls, backend="rpc://")
    if queue_type == "quorum":
        app.conf.update(QUORUM_SETTINGS)
    return app


@shared_task(name="divide")
def divide(dividend, divisor):
    return dividend / divisor


@shared_task(name="clock")
def clock():
    return time.time()


@shared_task(name="succeed_at_third_attempt", bind=True)
def succeed_at_third_attempt(task):
    if task.request.retries < 2:
        # With quorum queues, 3 s are two delay queues in a row.
        raise task.retry(countdown=3)
    return task.request.retries


@shared_task(name="crash_at_first_delivery", bind=True, acks_late=True)
def crash_at_first_delivery(task):
    if not task.request.delivery_info["redelivered"]:
        # The worker and its pool are a process group of their own.
        os.killpg(os.getpgrp(), signal.SIGKILL)
    return "redelivered"


if __name__ == "__main__":
    flags = ["--concurrency=1", f"--hostname={WORKER}", "--task-events", "--loglevel=warning"]
    application(*sys.argv[1:]).start(["--quiet", "worker", *flags])
