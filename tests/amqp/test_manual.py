"""The publishers and consumers of docs/use/amqp-clients.md, word for word. They use port 5672."""

import re
import select
import subprocess
import tempfile
import unittest
from pathlib import Path

from management import ON_ANY_PORT, WAIT_SECONDS, Api, eventually
from servers import HERE, running, strandline, without_settings
from skips import skip

PAGE = HERE.resolve().parents[1] / "docs/use/amqp-clients.md"
BUILD_SECONDS = 600


def programs() -> dict[str, str]:
    """The page's code blocks, by the file name in their first line."""
    blocks = re.findall(r"^```\w*\n(.*?)^```$", PAGE.read_text(), re.MULTILINE | re.DOTALL)
    return {block.split()[1]: block for block in blocks}


def installed(part: str, mark: str) -> Path:
    """The directory that a part of `./install` has filled."""
    if not (HERE / mark).exists():
        skip(f"the AMQP tests with {part}", "it cannot be installed")
    return (HERE / mark).parent.resolve()


class Programs(unittest.TestCase):
    def setUp(self) -> None:
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="strandline-manual-")))
        for name, source in programs().items():
            (self.home / name).write_text(source)

    def test_the_page_has_no_untested_program(self) -> None:
        tested = "Publish.java Consume.java publish.go consume.go must.go publish.py consume.py publish.mjs consume.mjs"
        self.assertEqual(list(programs()), tested.split())

    def test_java(self) -> None:
        libraries = installed("rabbitmq-jms", "jms/target/installed") / "lib"
        java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{libraries}/*"]
        self.check([*java, f"{self.home}/Publish.java"], [*java, f"{self.home}/Consume.java"], refusal="nacks received")

    def test_go(self) -> None:
        module = installed("amqp091-go", "go/target/installed").parent
        environment = without_settings() | {"CGO_ENABLED": "0"}
        for name in ("publish", "consume"):
            build = ["go", "build", "-o", f"{self.home}/{name}", f"{self.home}/{name}.go", f"{self.home}/must.go"]
            subprocess.run(build, check=True, cwd=module, env=environment, timeout=BUILD_SECONDS)
        self.check([f"{self.home}/publish"], [f"{self.home}/consume"], refusal="did not confirm")

    def test_python(self) -> None:
        python = f"{installed('newest-frameworks', 'frameworks/newest/.venv/installed.txt')}/bin/python"
        self.check([python, f"{self.home}/publish.py"], [python, f"{self.home}/consume.py"], refusal="DeliveryError")

    def test_node(self) -> None:
        (self.home / "node_modules").symlink_to(installed("amqplib", "amqplib/node_modules/installed"))
        self.check(["node", f"{self.home}/publish.mjs"], ["node", f"{self.home}/consume.mjs"], refusal="message nacked")

    def check(self, publisher: list[str], consumer: list[str], refusal: str) -> None:
        """`refusal` is a part of the publisher's error after a `basic.nack`."""
        api = Api(self.enterContext(strandline(*ON_ANY_PORT, port=5672)).management_port)
        room_for_one = {"max-length": 1, "overflow": "reject-publish"}
        api.do("PUT", "policies/%2F/short", {"pattern": "^mail$", "definition": room_for_one, "apply-to": "queues"})

        def publish() -> "subprocess.CompletedProcess[str]":
            return subprocess.run(publisher, check=False, capture_output=True, text=True, timeout=WAIT_SECONDS)

        def messages() -> int:
            """Both ready and unacknowledged messages."""
            return int(api.do("GET", "queues/%2F/mail?disable_stats=true")["messages"])

        confirmed = publish()
        self.assertEqual(confirmed.returncode, 0, confirmed.stderr)
        # Only a publisher that waits for its confirm notices that the queue is full.
        refused = publish()
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn(refusal, refused.stderr)
        self.assertEqual(messages(), 1)

        with running(consumer, without_settings()) as process:
            assert process.stdout
            self.assertTrue(select.select([process.stdout], [], [], WAIT_SECONDS)[0], "the consumer has printed nothing")
            self.assertEqual(process.stdout.readline(), "hello\n")
            eventually("the acknowledgement", lambda: messages() == 0)
            self.assertIsNone(process.poll(), "the consumer must keep running")
