"""Records the scenarios' results and writes them into a README as a table.

    python results.py RESULTS README

The table goes between two comments, `<!-- kafka clients -->` and `<!-- end of kafka clients -->`."""

import json
import os
import pathlib
import re
import sys

# What was run.
COLUMNS = {
    "records": "produced with each of the client's codecs and with acks 0, 1 and all, then read back unchanged",
    "group": "members commit, resume, join and leave without missing a record",
    "group, new protocol": "the same with `group.protocol=consumer`",
    "admin": "topics, partitions, configs, groups, offsets, deleted records",
    "same data over gRPC": "a gRPC client reads the client's records and commits, and vice versa",
    "topic created again": "producer and consumer continue after the topic is deleted and recreated",
    "records deleted": "an idempotent producer and a group continue after their records are deleted",
    "producer forgotten": "an idempotent producer continues after the partition has dropped its state",
    "leaders killed": "three brokers are killed in turn; every acknowledged record is read once and in order",
}
PLACE = re.compile(r"(<!-- kafka clients -->\n).*?(<!-- end of kafka clients -->)", re.DOTALL)


def note(client, version, column, outcome):
    """Appends a result to the file named in the environment, if any."""
    assert column in COLUMNS, column
    path = os.environ.get("STRAND_TEST_RESULTS")
    if path:
        with open(path, "a") as file:
            file.write(json.dumps([client, version, column, outcome]) + "\n")


def table(lines):
    """One row per client, in order of appearance, followed by a legend."""
    rows = {}
    for client, version, column, outcome in map(json.loads, lines):
        rows.setdefault((client, version), {})[column] = outcome
    head = ["client", "version", *COLUMNS]
    body = [[f"`{client}`", version, *(found.get(name, "–") for name in COLUMNS)] for (client, version), found in rows.items()]
    legend = "".join(f"- {name}: {what}\n" for name, what in COLUMNS.items())
    return "".join(f"| {' | '.join(row)} |\n" for row in [head, ["---"] * len(head), *body]) + "\n" + legend


def write(results, readme):
    found = table(pathlib.Path(results).read_text().splitlines())
    text, places = PLACE.subn(lambda place: place[1] + found + place[2], pathlib.Path(readme).read_text())
    if places != 1:
        sys.exit(f"{readme} has {places} places for the table")
    pathlib.Path(readme).write_text(text)


if __name__ == "__main__":
    write(*sys.argv[1:])
