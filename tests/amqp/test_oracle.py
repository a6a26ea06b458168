"""Plays the scripts of `oracle/` to RabbitMQ and to Strandline. The answers may differ only as `known_differences.toml` says."""

import difflib
import re
import tomllib
import unittest
from concurrent.futures import ThreadPoolExecutor

from oracle import connections, consuming, declarations, full_disk, routing  # noqa: F401
from oracle.client import SCRIPTS, Play
from servers import HERE, own_disk, rabbitmq, strandline
from skips import skip

KNOWN = tomllib.loads((HERE / "known_differences.toml").read_text())
ALONE = full_disk.full_disk_blocks_publishers.__name__
CONSUMER_TIMEOUT_MILLIS = 10_000
RABBITMQ_CONFIG = f"consumer_timeout = {CONSUMER_TIMEOUT_MILLIS}\n"


class Oracle(unittest.TestCase):
    maxDiff = None

    def test_strandline_answers_as_rabbitmq_does(self):
        with own_disk() as disk, rabbitmq(RABBITMQ_CONFIG, disk=disk) as port:
            version = version_at(port)
            self.assertTrue(version.startswith(KNOWN["rabbitmq"] + "."), f"the differences are not listed for {version}")
            theirs = play_all(port, disk)
        with own_disk() as disk, strandline("--amqp-consumer-timeout", f"{CONSUMER_TIMEOUT_MILLIS}ms", disk=disk) as broker:
            ours = play_all(broker.amqp_port, disk)

        used, differing = set(), 0
        for name in theirs:
            with self.subTest(name):
                self.assertNotIn("TIMED OUT", theirs[name] + ours[name], (theirs[name], ours[name]))
                found = difference(theirs[name], [without_additions(line, used) for line in ours[name]])
                differing += bool(found)
                listed = KNOWN["scripts"].get(name, {}).get("lines", "").strip()
                self.assertEqual("\n".join(found), listed, "the first is what was found, the second what is listed")
        self.assertEqual(used, set(KNOWN["additions"]), "an addition is listed, but does not occur")
        self.assertLessEqual(set(KNOWN["scripts"]), set(SCRIPTS), "a script is listed, but does not exist")
        answers = sum(map(len, theirs.values()))
        print(f"RabbitMQ {version}: {len(theirs)} scripts, {answers} answers, {differing} scripts differ", flush=True)
        if ALONE not in theirs:
            skip(f"the AMQP script {ALONE}", "it needs a mount namespace")


def play_all(port, disk):
    names = [name for name in SCRIPTS if name != ALONE]
    with ThreadPoolExecutor(8) as pool:
        transcripts = dict(zip(names, pool.map(lambda name: Play(name, port).run(), names), strict=True))
    return transcripts | ({ALONE: Play(ALONE, port, disk).run()} if disk else {})


def version_at(port):
    connection = Play("version", port).socket()
    with connection.socket:
        return connection.greet()["properties"]["version"]


def without_additions(line, used):
    """Removes from one of Strandline's answers what it is known to add, and notes which additions it had."""
    for name, addition in KNOWN["additions"].items():
        line, count = re.subn(addition["pattern"], "", line)
        if count:
            used.add(name)
    return line


def difference(theirs, ours):
    lines = list(difflib.unified_diff(theirs, ours, n=0))[2:]
    return [("R " if line[0] == "-" else "S ") + line[1:] for line in lines if line[0] != "@"]
