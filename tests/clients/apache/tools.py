"""Runs Kafka's command-line tools against a cluster, all in one JVM (`src/Tools.java`)."""

import json
import pathlib
import re
import shlex
import time

from apache.jvm import Jvm

# What each script of Kafka's `bin` starts, below `org.apache.kafka.tools`.
MAIN_CLASSES = {
    "kafka-acls": "AclCommand",
    "kafka-broker-api-versions": "BrokerApiVersionsCommand",
    "kafka-cluster": "ClusterTool",
    "kafka-configs": "ConfigCommand",
    "kafka-console-consumer": "consumer.ConsoleConsumer",
    "kafka-console-producer": "ConsoleProducer",
    "kafka-console-share-consumer": "consumer.ConsoleShareConsumer",
    "kafka-consumer-groups": "consumer.group.ConsumerGroupCommand",
    "kafka-consumer-perf-test": "ConsumerPerformance",
    "kafka-delete-records": "DeleteRecordsCommand",
    "kafka-features": "FeatureCommand",
    "kafka-get-offsets": "GetOffsetShell",
    "kafka-groups": "GroupsCommand",
    "kafka-leader-election": "LeaderElectionCommand",
    "kafka-log-dirs": "LogDirsCommand",
    "kafka-metadata-quorum": "MetadataQuorumCommand",
    "kafka-producer-perf-test": "ProducerPerformance",
    "kafka-reassign-partitions": "reassign.ReassignPartitionsCommand",
    "kafka-share-groups": "consumer.group.ShareGroupCommand",
    "kafka-topics": "TopicCommand",
    "kafka-transactions": "TransactionsCommand",
}
# How long the cluster may take to show a change.
SHOWN_WITHIN_S = 60


class Tools:
    """Takes command lines as a user types them, but without `--bootstrap-server`. Patterns see runs of blanks as one blank."""

    def __init__(self, jvm: Jvm, bootstrap: str) -> None:
        self.jvm = jvm
        self.bootstrap = bootstrap
        self.count = 0

    def succeed(self, line: str, pattern: str = "", stdin: str = "") -> str:
        """Runs a tool, which must succeed and print what `pattern` finds. Returns what it printed."""
        status, output = self.run(line, stdin)
        if status != 0 or not re.search(pattern, output, re.MULTILINE):
            raise AssertionError(f"`{line}` should print `{pattern}`; it ended with {status} and printed:\n{output}")
        return output

    def fail(self, line: str, pattern: str) -> None:
        """Runs a tool, which must fail with output that matches `pattern`."""
        status, output = self.run(line)
        if status == 0 or not re.search(pattern, output, re.MULTILINE):
            raise AssertionError(f"`{line}` should fail with `{pattern}`; it ended with {status} and printed:\n{output}")

    def eventually(self, line: str, pattern: str) -> str:
        """Like `succeed`, but retries, for changes that take effect asynchronously."""
        deadline = time.monotonic() + SHOWN_WITHIN_S
        while True:
            try:
                return self.succeed(line, pattern)
            except AssertionError:
                if time.monotonic() > deadline:
                    raise
            time.sleep(0.2)

    def file(self, content: object) -> pathlib.Path:
        """A file of JSON, for the next command line."""
        path = pathlib.Path(self.jvm.home.name, f"{self.count}.json")
        path.write_text(json.dumps(content))
        return path

    def run(self, line: str, stdin: str = "") -> tuple[int, str]:
        """The tool's exit status, and all that it printed."""
        tool, *arguments = shlex.split(line)
        # kafka-cluster takes the address after its subcommand, the others before.
        place = 1 if tool == "kafka-cluster" else 0
        arguments[place:place] = ["--bootstrap-server", self.bootstrap]
        self.jvm.send(json.dumps({"main": f"org.apache.kafka.tools.{MAIN_CLASSES[tool]}", "arguments": arguments, "input": stdin}))
        self.count += 1
        self.jvm.wait_until(f"`{line}` has ended", lambda: self.jvm.output.read_bytes().count(b"\n") >= self.count, 0.02)
        outcome = json.loads(self.jvm.output.read_bytes().splitlines()[self.count - 1])
        return outcome["status"], re.sub(r"[ \t]+", " ", outcome["output"])
