"""The browser and the filled cluster of three that most tests share. Each starts at its first use."""

import atexit
import contextlib
import functools
import json
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from brokers import Cluster, cluster
from chromium import Chromium, chromium
from tab import DESKTOP_WIDTH, PHONE_WIDTH, Tab
from texts import FIXED, NUMBERS, hostile_texts
from transactions import open_transaction
from visitors import KeyboardVisitor, MouseVisitor, Visitor

# The ways in which each journey is made.
MANNERS: dict[str, tuple[type[Visitor], int]] = {
    "mouse": (MouseVisitor, DESKTOP_WIDTH),
    "keys": (KeyboardVisitor, DESKTOP_WIDTH),
    "phone": (MouseVisitor, PHONE_WIDTH),
}
# The record in partition 0 of `payments` that the groups `billing-MANNER` hang on.
BAD_OFFSET, BAD_VALUE = 3, '{"amount":"twelve"}'
PLAIN_TEXT = "plain"

RESOURCES = contextlib.ExitStack()
atexit.register(RESOURCES.close)


class FilledCluster:
    """`texts` each name a group, transaction, queue, exchange, consumer and user, and are key, value and header in `texts`."""

    def __init__(self, brokers: Cluster) -> None:
        self.brokers, self.texts = brokers, [PLAIN_TEXT, *hostile_texts()]
        self.members: dict[str, subprocess.Popen[bytes]] = {}
        # A group counts as stuck after a minute, which passes while other tests run.
        self.add_stuck_groups()
        self.add_records()
        self.add_queues()
        self.add_transform()
        with ThreadPoolExecutor() as threads:
            list(threads.map(self.add_names, self.texts))
        self.members[FIXED[1]] = brokers.start_stuck_member(FIXED[1], "texts")
        for group in self.members:
            brokers.wait_for_members(group, 1)

    def add_stuck_groups(self) -> None:
        run, good = self.brokers.run, '{"amount":12}\n'
        run("topic create payments --partitions 2")
        run("produce payments --partition 0", stdin=f"{good * BAD_OFFSET}{BAD_VALUE}\n{good * 4}")
        run("produce payments --partition 1", stdin=good)
        for group in (f"billing-{manner}" for manner in MANNERS):
            run(f"group reset-offsets {group} --topic payments --to-offset {BAD_OFFSET}")
            self.members[group] = self.brokers.start_stuck_member(group, "payments")

    def add_records(self) -> None:
        run = self.brokers.run
        run("topic create orders --partitions 6 --config retention.ms=86400000")
        orders = (f"order-{number}|{json.dumps({'order': number, 'items': [{'count': 1}]})}\n" for number in range(120))
        run("produce orders --key-separator | --header source=shop --compression zstd", stdin="".join(orders))
        run("group reset-offsets shipping --topic orders --to-offset 5")
        run("topic create new --partitions 1 --replication-factor 1")
        run("topic create odd.values --partitions 1")
        odd = [f'numbers|{{"numbers":[{",".join(NUMBERS)}]}}'.encode(), b"binary|\x00\xff\xfe", b"tombstone|NULL", b"empty|"]
        run("produce odd.values --key-separator | --null-marker NULL", stdin=b"\n".join([*odd, b"long|" + b"W" * 20_000]))
        run("topic create texts --partitions 1")
        for text in self.texts:
            header = f"--header={text.replace('=', '')}={text}"
            lines = f"{text}|{text}\n{text}|{json.dumps({text: text}, ensure_ascii=False)}\n"
            run("produce texts --key-separator |", header, stdin=lines)

    def add_queues(self) -> None:
        run = self.brokers.run
        run("queue create mail")
        self.brokers.add_dead_letter("mail", "no such address")
        run("queue send mail welcome reminder")
        run("queue create packing --topic orders")
        run("exchange create events --type topic")
        run("exchange bind events --queue mail --key user.*")
        run("exchange vhost create shop")
        run("queue create invoices --vhost shop")

    def add_transform(self) -> None:
        """It has an output, an error, and the texts in its program."""
        run = self.brokers.run
        run("schema add framed-value - --type avro", stdin='"long"')
        run("produce framed --schema", stdin="1\n2")
        program = "".join(f"# {text} \n" for text in self.texts) + "if . == 1 then error end"
        run("transform create copy --from framed --to copies --start earliest --yes", program)

    def add_names(self, text: str) -> None:
        run = self.brokers.run
        run("group reset-offsets --topic texts --to-earliest --", text)
        open_transaction(self.brokers, text, "texts")
        run("schema add --type json --", text, "-", stdin=json.dumps({"title": text}))
        run("queue create --", text)
        self.brokers.add_dead_letter(text, text, f"--key={text}", f"--header=name={text}")
        run("queue send", f"--key={text}", f"--header=name={text}", "--", text, text, text)
        self.brokers.consume(2, text, text, 1).receive()
        run("exchange create --", text)
        run("exchange bind", f"--queue={text}", f"--key={text}", "--", text)
        run("security user add --no-password --", text)
        run("security allow --", f"User:{text}", "read", "group", text)


@functools.cache
def filled() -> FilledCluster:
    # A failure is not cached, so its cluster must end: the next test starts another.
    with contextlib.ExitStack() as stack:
        result = FilledCluster(stack.enter_context(cluster(3)))
        RESOURCES.enter_context(stack.pop_all())
    return result


@functools.cache
def browser() -> Chromium:
    return RESOURCES.enter_context(chromium())


class BrowserTest(unittest.TestCase):
    """A test fails if one of its tabs has a problem at the end."""

    maxDiff = None

    def tab(self, width: int = DESKTOP_WIDTH, scripts: bool = True) -> Tab:
        tab = Tab(browser(), width, scripts)
        self.addCleanup(lambda: self.assertEqual(tab.problems, []))
        self.addCleanup(tab.close)
        return tab

    def visitor(self, address: str, manner: str = "mouse") -> Visitor:
        kind, width = MANNERS[manner]
        visitor = kind(self.tab(width))
        visitor.tab.open(address)
        return visitor
