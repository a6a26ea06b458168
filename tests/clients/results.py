"""Records the scenarios' results and writes them into a page as tables.

    python results.py RESULTS PAGE

A table goes between two comments, such as `<!-- kafka clients -->` and `<!-- end of kafka clients -->`."""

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
    "transactions": "commits and aborts with each codec, read at both isolation levels; a successor fences the producer",
    "offsets in transactions": "a group's offset moves with a commit, and stays with an abort (not checked with franz-go)",
    "aborted runs": "a consumer crosses long runs of aborted batches and markers, also at a partition's end",
    "compacted runs": "the client's batches of each codec are compacted; it reads across the gaps, and resumes inside them",
    "leaders killed": "three brokers are killed in turn; every acknowledged record is read once and in order",
}
SECURITY_COLUMNS = [
    "TLS",
    "mTLS",
    "PLAIN",
    "SCRAM-SHA-256",
    "SCRAM-SHA-512",
    "OAUTHBEARER",
    "sessions renewed",
    "certificates replaced",
]
FAILED = "**failed**"


def note(client, version, column, outcome):
    """Appends a result to the file named in the environment, if any."""
    assert column in COLUMNS or column in SECURITY_COLUMNS, column
    path = os.environ.get("STRAND_TEST_RESULTS")
    if path:
        with open(path, "a") as file:
            file.write(json.dumps([client, version, column, outcome]) + "\n")


def clients_table(noted):
    """One row per client, in order of appearance, followed by a legend."""
    rows = {}
    for client, version, column, outcome in noted:
        if column in COLUMNS and rows.setdefault((client, version), {}).get(column) != FAILED:
            rows[client, version][column] = outcome
    body = [[f"`{client}`", version, *(found.get(name, "–") for name in COLUMNS)] for (client, version), found in rows.items()]
    legend = "".join(f"- {name}: {what}\n" for name, what in COLUMNS.items())
    return table(["client", "version", *COLUMNS], body) + "\n" + legend


def security_table(noted):
    """Several tests may share a cell; a failure prevails."""
    rows = {}
    for client, _, column, outcome in noted:
        if column in SECURITY_COLUMNS and rows.setdefault(client, {}).get(column) != FAILED:
            rows[client][column] = outcome
    body = [[f"`{client}`", *(rows[client].get(name, "–") for name in SECURITY_COLUMNS)] for client in sorted(rows)]
    return table(["client", *SECURITY_COLUMNS], body)


def table(head, body):
    return "".join(f"| {' | '.join(row)} |\n" for row in [head, ["---"] * len(head), *body])


def write(results, page):
    noted = [json.loads(line) for line in pathlib.Path(results).read_text().splitlines()]
    text = pathlib.Path(page).read_text()
    for name, found in {"kafka clients": clients_table(noted), "security": security_table(noted)}.items():
        parts = re.split(f"(<!-- {name} -->\n).*?(<!-- end of {name} -->)", text, flags=re.DOTALL)
        if len(parts) != 4:
            sys.exit(f"{page} needs exactly one place for the table `{name}`")
        text = "".join([*parts[:2], found, *parts[2:]])
    pathlib.Path(page).write_text(text)


if __name__ == "__main__":
    write(*sys.argv[1:])
