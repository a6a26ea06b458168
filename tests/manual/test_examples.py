"""The README's commands, and the first example of each page."""

import contextlib
import json
import os
import re

from skips import list_skip
from terminal import ROOT, Reader, blocks, commands, pages, wait_until

# The pages whose first example needs more than a broker, and the test that runs it.
ELSEWHERE = {
    "docs/use/change-data-capture.md": "tests/transforms/changes.rs",
    "docs/operate/compose-and-systemd.md": "tests/packages/in-docker",
    "docs/install.md": "tests/packages/in-debian",
    "docs/use/schemas.md": "tests/transforms/pages.rs",
    "docs/use/transforms.md": "tests/transforms/pages.rs",
    "docs/operate/kubernetes.md": "deploy/check/on_kubernetes/scenarios.py",
    # Its Python blocks; tests/clients/run runs its command for the stubs.
    "docs/use/grpc.md": "tests/clients/test_plain_grpc.py",
}


class Readme(Reader):
    def test_a_group_a_queue_and_a_transform(self) -> None:
        self.start_broker()
        self.type(f"{ROOT}/tests/packages/first-steps")
        create, consume, describe, create_queue, send, work, transform = commands("README.md", 2)
        self.type(create)
        members = [self.start(consume) for _ in range(2)]

        def shares() -> list[int]:
            described = json.loads(self.type("strand group describe billing --json || true"))
            return [member["partitions"] for member in described.get("members", [])]

        wait_until(lambda: f"two partitions for each member, not {shares()}", lambda: shares() == [2, 2])
        self.assertIn("LAG", self.type(describe))
        self.type(create_queue, send)
        self.start(work).shows("hello")
        self.type(transform, """echo '{"total": 101, "email": "a@example.com", "card": "1"}' | strand produce orders""")
        wait_until(lambda: "the order at a member", lambda: any("101" in member.screen() for member in members))
        output = self.type("strand consume big-orders --from-beginning --max 1")
        self.assertRegex(output, r'{"total":101,"email":"[0-9a-f]{64}"}')

    def test_a_failover_of_three_brokers(self) -> None:
        cluster = self.start("strand dev --brokers 3")
        cluster.shows("all ready")
        export, create, produce, describe, kill, describe_cluster, consume = commands("docs/use/testing.md", 2)
        self.environment["STRAND_SERVER"] = export.split()[1].partition("=")[2]

        def numbers() -> list[int]:
            return [int(line) for line in self.type(consume).splitlines() if line.isdigit()]

        self.type(create)
        self.start(produce)
        wait_until(lambda: "the first numbers", numbers)
        (leader,) = re.findall(r"^0 +(\d)", self.type(describe), re.MULTILINE)
        process = cluster.shows(rf"broker {leader}: .* process (\d+)")[0]
        self.type(kill.replace("PID", process), describe_cluster)
        before = len(numbers())
        wait_until(lambda: "numbers after the failover", lambda: len(numbers()) > before + 5)
        found = numbers()
        self.assertEqual(found, list(range(1, len(found) + 1)))


class Pages(Reader):
    def test_every_first_example_is_run(self) -> None:
        here = "".join(test.read_text() for test in (ROOT / "tests/manual").glob("test_*.py"))
        # The contributors' pages show how to start the suites and the benchmarks.
        for_contributors = (".github", "tests", "docs/internals", "docs/reference/benchmarks.md")
        for page in (page for page in pages() if blocks(page) and not page.startswith(for_contributors)):
            self.assertTrue(page in ELSEWHERE or f'commands("{page}"' in here, page)
        for test in ELSEWHERE.values():
            self.assertTrue((ROOT / test).exists(), test)

    def test_kafka(self) -> None:
        self.start_broker()
        self.assertRegex(self.type(*commands("docs/use/kafka.md")), "(?m)^hello$")

    def test_queues(self) -> None:
        self.start_broker()
        self.assertEqual(self.type(*commands("docs/use/queues.md")), "mail\nhello")

    def test_compaction(self) -> None:
        self.start_broker()
        *compact, erase = commands("docs/use/compaction.md")
        read = "strand consume users --from-beginning --until-end 2>/dev/null"
        self.type(*compact)
        self.assertEqual(self.type(read).split(), ["1", "2"])
        self.type(erase)
        self.assertEqual(self.type(read).split(), ["2"])

    def test_management(self) -> None:
        self.start_broker()
        self.assertIn('[{"messages":0,"name":"mail"}]', self.type(*commands("docs/reference/management-api.md")))

    def test_moving_from_rabbitmq(self) -> None:
        """tests/amqp exports the definitions of a real RabbitMQ."""
        self.start_broker()
        _export, dry_run, load = commands("docs/use/from-rabbitmq.md")
        queue = '{"name": "mail", "vhost": "/", "durable": true, "auto_delete": false, "arguments": {}}'
        (self.home / "definitions.json").write_text(f'{{"queues": [{queue}]}}')
        self.type(dry_run)
        self.assertNotIn("mail", self.type("strand queue list"))
        self.type(load)
        self.assertIn("mail", self.type("strand queue list"))

    def test_security(self) -> None:
        key, broker = commands("docs/operate/security.md")
        self.type(key)
        self.start_broker(broker)
        *allowed, delete, anonymous = commands("docs/operate/security.md", 2)
        self.assertRegex(self.type(*commands("docs/operate/security.md", 1), *allowed), "(?m)^hello\nworld$")
        self.assertIn("strand security allow app delete topic orders", self.start(delete).ends(4))
        self.start(anonymous).ends(4)

    def test_the_rust_client(self) -> None:
        produce, _documentation = commands("crates/clients/strandline-client/README.md")
        examples = ROOT / os.environ.get("STRAND_TEST_EXAMPLES", "target/debug/examples")
        if not (examples / "produce").exists():
            return list_skip("the Rust client's example", "`cargo test --workspace` has not built it")
        self.start_broker()
        self.type(re.sub(r"cargo run -p strandline-client --example (\w+) --", rf"{examples}/\1", produce))
        self.type("strand consume readings --from-beginning --max 1000")

    def test_upgrades(self) -> None:
        self.assertEqual(self.type("strand --version"), blocks("docs/operate/upgrades.md", "text")[0])

    def test_a_progress_bar_on_a_terminal(self) -> None:
        self.start_broker()
        screen, terminal = os.openpty()
        self.addCleanup(os.close, screen)
        self.addCleanup(os.close, terminal)
        os.set_blocking(screen, False)
        self.start(f"TERM=xterm strand bench produce load --rate 100 --records 100000 2>{os.ttyname(terminal)}")
        drawn = bytearray()

        def has_bar() -> object:
            with contextlib.suppress(BlockingIOError):
                drawn.extend(os.read(screen, 1 << 16))
            return re.search(r"░ [1-9][\d,]*/100,000 records", drawn.decode(errors="replace"))

        wait_until(lambda: f"a bar in {drawn!r}", has_bar)
