"""A made-up shop for the pictures: topics with traffic, groups in several states, queues and users."""

import contextlib
import json
import math
import random
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from typing import IO

from brokers import Cluster

STUCK_GROUP, MAIN_TOPIC = "billing", "orders.placed"
TICK_SECONDS = 0.25
CITIES = ["Lisbon", "Gdańsk", "Utrecht", "Lyon", "Tampere", "Bologna", "Graz"]


def order(source: random.Random) -> tuple[str, object]:
    items = [{"sku": f"SKU-{source.randrange(1000, 9999)}", "count": source.randint(1, 3)} for _ in range(source.randint(1, 2))]
    value = {"id": source.getrandbits(62), "total": round(source.uniform(5, 240), 2), "currency": "EUR"}
    return f"customer-{source.randrange(1000, 9999)}", value | {"city": source.choice(CITIES), "items": items}


def payment(source: random.Random) -> tuple[str, object]:
    return f"{source.getrandbits(32):08x}", {"order": source.getrandbits(62), "method": source.choice(["card", "transfer"])}


def click(source: random.Random) -> tuple[str, object]:
    return f"{source.getrandbits(48):012x}", {"path": f"/products/{source.randrange(9999)}", "ms": source.randrange(20, 900)}


def stock(source: random.Random) -> tuple[str, object]:
    return f"SKU-{source.randrange(1000, 9999)}", {"warehouse": source.choice(CITIES), "change": source.randint(-5, 20)}


# Partitions, records per second, and their form.
TOPICS: dict[str, tuple[int, float, Callable[[random.Random], tuple[str, object]]]] = {
    MAIN_TOPIC: (6, 40, order),
    "payments.settled": (3, 25, payment),
    "web.clicks": (6, 300, click),
    "stock.changed": (3, 8, stock),
}
# A group's topic, members, and the bytes per second that each takes; all without a limit.
GROUPS = {
    "shipping": (MAIN_TOPIC, 2, None),
    "ledger": ("payments.settled", 1, None),
    "search-index": ("stock.changed", 1, None),
    "analytics": ("web.clicks", 1, 7_000),
}


@contextlib.contextmanager
def shop(brokers: Cluster) -> Iterator[Callable[[], None]]:
    """Traffic runs inside the block. The function that it yields makes `STUCK_GROUP` hang in one partition."""
    for topic, (partitions, _, _) in TOPICS.items():
        brokers.run(f"topic create {topic} --partitions {partitions}")
    brokers.run("topic create audit --partitions 1 --config retention.ms=-1")
    brokers.run("produce audit", stdin="the shop has opened")
    brokers.run("group reset-offsets nightly-export --topic payments.settled --to-earliest")
    add_queues(brokers)
    is_over, is_stuck, threads = threading.Event(), threading.Event(), []
    for topic in TOPICS:
        producer = brokers.start(
            f"produce {topic} --key-separator | --header source=shop", stdin=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0
        )
        threads.append(threading.Thread(target=write, args=[producer.stdin, topic, is_over]))
    for group, (topic, members, rate) in GROUPS.items():
        for _ in range(members):
            member = start_member(brokers, group, topic)
            threads.append(threading.Thread(target=read, args=[member, rate, is_over], daemon=True))
    # One member per partition, so that one that stops reading holds up one partition.
    for number in range(TOPICS[MAIN_TOPIC][0]):
        member = start_member(brokers, STUCK_GROUP, MAIN_TOPIC)
        threads.append(threading.Thread(target=read, args=[member, None, is_over if number else is_stuck], daemon=True))
    brokers.run(f"queue create packing --topic {MAIN_TOPIC}")
    for _ in range(2):
        brokers.start("queue work packing -- sleep 0.04", stderr=subprocess.DEVNULL)
    for thread in threads:
        thread.start()
    try:
        yield is_stuck.set
    finally:
        is_over.set()
        for thread in threads[: len(TOPICS)]:
            thread.join()


def add_queues(brokers: Cluster) -> None:
    brokers.run("queue create mail")
    for address in ("nobody@example.invalid", "full@example.com"):
        brokers.add_dead_letter("mail", json.dumps({"to": address, "template": "receipt"}), "--header=source=shop")
    brokers.run("queue send mail", stdin='{"template":"welcome"}\n' * 37)
    brokers.run("queue create thumbnails --max-priority 5")
    brokers.run("exchange create events --type topic")
    brokers.run("exchange bind events --queue mail --key customer.*")
    brokers.run("exchange bind events --queue thumbnails --key product.photo.#")
    brokers.run("security user add alice --admin")
    brokers.run("security user add checkout")
    brokers.run("security allow checkout write topic orders.*")


def start_member(brokers: Cluster, group: str, topic: str) -> IO[bytes] | None:
    line = f"consume {topic} --group {group} --from-beginning"
    return brokers.start(line, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, bufsize=0).stdout


def write(pipe: IO[bytes], topic: str, is_over: threading.Event) -> None:
    (_, rate, record), source, start = TOPICS[topic], random.Random(topic), time.monotonic()
    while not is_over.wait(TICK_SECONDS):
        seconds = time.monotonic() - start
        wave = 1 + 0.25 * math.sin(seconds / 40) + 0.12 * math.sin(seconds / 11)
        for _ in range(round(rate * TICK_SECONDS * wave * source.uniform(0.7, 1.3))):
            key, value = record(source)
            pipe.write(f"{key}|{json.dumps(value, separators=(',', ':'), ensure_ascii=False)}\n".encode())


def read(pipe: IO[bytes], rate: int | None, stops: threading.Event) -> None:
    # The pipe is closed when the cluster ends.
    with contextlib.suppress(ValueError):
        while not stops.wait(TICK_SECONDS if rate else 0) and pipe.read(int(rate * TICK_SECONDS) if rate else 1 << 16):
            pass
