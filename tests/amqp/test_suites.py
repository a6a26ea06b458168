"""Other projects' test suites, unmodified, and a JMS program. Each must fail exactly as `expected_failures.toml` says."""

import json
import os
import re
import subprocess
import tempfile
import tomllib
import unittest
from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree

from management import Api
from servers import HERE, own_disk, strandline
from skips import skip

EXPECTED = tomllib.loads((HERE / "expected_failures.toml").read_text())
SUITE_SECONDS = 600
REPEATS_MAX = 5
URL = "amqp://guest:guest@127.0.0.1:5672"


class Suites(unittest.TestCase):
    def setUp(self):
        # The suites' timeouts leave no time for a busy disk.
        self.broker = self.enterContext(strandline(port=5672, disk=self.enterContext(own_disk())))

    def test_amqp091_go(self):
        target = installed("amqp091-go", "go/target/installed").parent
        names, outputs = (target / "names").read_text().split(), []

        def run_tests(names):
            outputs.append(output := run([target / "integration", "-test.v", f"-test.run=^({'|'.join(names)})$"]))
            return {name: outcome.lower() for outcome, name in re.findall(r"^--- (PASS|FAIL|SKIP): (\w+)", output, re.MULTILINE)}

        # Each test of recovery waits 5 s or more for its client to reconnect.
        waiting = [name for name in names if "Recovery" in name]
        results = run_tests([name for name in names if name not in waiting])
        with ThreadPoolExecutor(10) as pool:
            for result in pool.map(run_tests, ([name] for name in waiting)):
                results |= result
            for name in EXPECTED["amqp091-go"]["repeated"]:
                for _ in range(REPEATS_MAX):
                    if results.get(name) == "fail":
                        print(f"{name} failed; repeating it", flush=True)
                        results |= run_tests([name])
        self.judge("amqp091-go", results, "\n".join(outputs))

    def test_rabbit_hole(self):
        target, api = installed("rabbit-hole", "rabbit-hole/target/installed").parent, Api(15672)
        # What its own script prepares with rabbitmqctl.
        api.do("PUT", "vhosts/rabbit%2Fhole")
        for user, tag in (("guest", "administrator"), ("policymaker", "policymaker")):
            api.do("PUT", f"users/{user}", {"password": user, "tags": tag})
        for permission in ("%2F/guest", "rabbit%2Fhole/guest", "%2F/policymaker"):
            api.do("PUT", f"permissions/{permission}", dict.fromkeys(("configure", "write", "read"), ".*"))
        with tempfile.NamedTemporaryFile() as report:
            flags = ["-ginkgo.no-color", "-ginkgo.seed=1", f"-ginkgo.json-report={report.name}"]
            output = run(["env", "GOMEGA_DEFAULT_EVENTUALLY_TIMEOUT=5s", target / "tests", *flags])
            specs = [spec for spec in json.load(report)[0]["SpecReports"] if spec["LeafNodeType"] == "It"]
        results = {}
        for spec in specs:
            name = " / ".join([*spec["ContainerHierarchyTexts"][1:], spec["LeafNodeText"]])
            while name in results:
                name += " (again)"
            results[name] = {"passed": "pass", "skipped": "skip", "pending": "skip"}.get(spec["State"], "fail")
        self.judge("rabbit-hole", results, output)

    def test_amqplib(self):
        tests = installed("amqplib", "amqplib/node_modules/installed").parent / "amqplib/test"
        results, outputs = {}, []
        # Its other files need no broker. The package's own command allows a test 1 s, too little on a busy machine.
        for file in ("callback_api", "channel_api", "connect"):
            outputs.append(run(["node", "--test-reporter=junit", tests / f"{file}.test.js"]))
            results |= junit_results(ElementTree.fromstring(outputs[-1]), file)
        self.judge("amqplib", results, "\n".join(outputs))

    def test_jms(self):
        target = installed("rabbitmq-jms", "jms/target/installed").parent
        java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{target}/classes:{target}/lib/*"]
        output = run([*java, "Scenarios", "5672"])
        self.judge("jms", {name: outcome for outcome, name in re.findall(r"^(pass|fail) (.+)", output, re.MULTILINE)}, output)

    def judge(self, suite, results, output):
        expected = EXPECTED[suite]
        found = {kind: sorted(name for name in results if results[name] == kind) for kind in ("pass", "fail", "skip")}
        print(f"{suite}: {len(found['pass'])} passed, {len(found['fail'])} failed, {len(found['skip'])} skipped", flush=True)
        found["fail"] = [name for name in found["fail"] if name not in expected.get("either", {})]
        for kind in ("fail", "skip"):
            self.assertEqual(found[kind], sorted(expected.get(kind, {})), f"\n{output}\n{suite}, {kind}: {found[kind]}")
        self.assertEqual(len(results), expected["tests"], f"not all tests ran:\n{output}")


def installed(suite, mark):
    if not (HERE / mark).exists():
        skip(f"the AMQP tests with {suite}", "it cannot be installed")
    return HERE / mark


def run(command):
    """The program's output, whatever its exit status."""
    # The suites would use the RabbitMQ that such variables name.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("RABBITMQ")}
    environment |= {"AMQP_URL": URL, "URL": URL}
    try:
        return subprocess.run(
            command, check=False, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=SUITE_SECONDS
        ).stdout.decode(errors="replace")
    except subprocess.TimeoutExpired as expired:
        raise AssertionError(f"{command[0]} did not end:\n{(expired.stdout or b'').decode(errors='replace')}") from None


def junit_results(element, prefix):
    results = {}
    for child in element:
        name = f"{prefix} / {child.get('name')}"
        if child.tag == "testsuite":
            results |= junit_results(child, name)
        elif child.tag == "testcase":
            tags = {detail.tag for detail in child}
            while name in results:
                name += " (again)"
            results[name] = "fail" if "failure" in tags else "skip" if "skipped" in tags else "pass"
    return results
