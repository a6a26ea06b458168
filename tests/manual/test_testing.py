"""The brokers that docs/use/testing.md starts for a user's own tests. Its failover is in test_examples.py."""

import re

from terminal import Reader, blocks, commands


class BrokersForTests(Reader):
    def setUp(self) -> None:
        super().setUp()
        self.temporary = self.home / "tmp"
        self.temporary.mkdir()
        self.environment["TMPDIR"] = str(self.temporary)

    def test_the_script_runs_a_broker_and_removes_its_data(self) -> None:
        self.assertRegex(self.type("\n".join(commands("docs/use/testing.md"))), "(?m)^hello$")
        self.assertEqual(list(self.temporary.iterdir()), [])

    def test_two_brokers_run_side_by_side_and_print_their_addresses(self) -> None:
        (command,) = commands("docs/use/testing.md", 1)
        (shown,) = blocks("docs/use/testing.md", "text")
        ready_line = re.sub(r":\d+", r":\\d+", shown.partition(" data ")[0])
        for broker in [self.start(command), self.start(command)]:
            (line,) = broker.shows(ready_line)
            (kafka,) = re.findall(r"kafka ([^,]+),", line)
            self.type(f"echo hello | kcat -b {kafka} -P -t greetings")
