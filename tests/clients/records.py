"""Test records, and the fields that must survive a round trip."""

LONG_AGO_MS = 1_700_000_000_000
ALL_BYTES = "".join(map(chr, range(256)))


def record(value=None, key=None, partition=0, timestamp=None, headers=()):
    return {
        "partition": partition,
        "timestamp": timestamp,
        "key": key,
        "value": value,
        "headers": [list(header) for header in headers],
    }


def awkward_records(partition, lacks=()):
    """Edge-case records, except those that the client cannot send (its driver's `lacks`)."""
    headers = [("twice", "1"), ("twice", "2"), ("twice", "1"), ("empty", "")]
    if "null headers" not in lacks:
        headers.append(("null", None))
    if "binary headers" not in lacks:
        headers.append(("binary", ALL_BYTES))
    long_ago = None if "own timestamps" in lacks else LONG_AGO_MS
    nothing = [] if "records without key and value" in lacks else [record(None, None, partition)]
    return [
        record("v", "k", partition, long_ago),
        record("without a key", None, partition),
        record(None, "without a value", partition),
        *nothing,
        record("", "", partition),
        record("\xff\0" * 5_000, ALL_BYTES, partition),
        record("headers", None, partition, None, headers),
    ]


def essence(record):
    """The fields that must survive a round trip."""
    return record["key"], record["value"], [tuple(header) for header in record["headers"]]
