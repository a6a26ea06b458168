"""Differences from Apache Kafka that are by design or due to a missing feature. Bugs do not belong here."""

from fnmatch import fnmatchcase

from apache.comparison import ABSENT, Difference

UNSUPPORTED = "UnsupportedVersionException"
INVALID_CONFIG = "InvalidConfigurationException"
INVALID_REQUEST = "InvalidRequestException"


def absent_apis(*names: str) -> dict[str, str]:
    return {f"api versions/{name}": ABSENT for name in names}


# Each key is a phrase from docs/reference/kafka-differences.md. Its value maps the calls that show the difference to
# Strandline's response. Calls and responses are shell patterns.
KNOWN: dict[str, dict[str, str]] = {
    "no GSSAPI (Kerberos) or delegation tokens": {"describe delegation tokens": UNSUPPORTED, **absent_apis("*DelegationToken")},
    "no `ip` quotas": {"quotas: set one of an address": INVALID_REQUEST},
    "principals are `User:NAME` or `Role:NAME`": {"acls: create for another type of principal": INVALID_REQUEST},
    "no streams groups": {"describe streams group": UNSUPPORTED, **absent_apis("StreamsGroup*")},
    "no share coordinator": absent_apis("*ShareGroupState*"),
    "no KRaft quorum": {
        "features": "[[]transaction.version]",
        "update unknown feature": UNSUPPORTED,
        "describe metadata quorum": UNSUPPORTED,
        "unregister unknown broker": UNSUPPORTED,
        **absent_apis("DescribeQuorum", "*RaftVoter", "Unregister*", "UpdateFeatures"),
    },
    "no `__consumer_offsets`": {"internal topics": "[[]__strandline_queues]"},
    "newest version of some requests": {
        "api versions/AddPartitionsToTxn": "0 to 3",
        "api versions/TxnOffsetCommit": "0 to 5",
        "api versions/WriteTxnMarkers": "1 to 1",
        "api versions/AlterPartitionReassignments": "0 to 0",
        "api versions/ApiVersions": "0 to 4",
        "api versions/DeleteGroups": "0 to 2",
        "api versions/DescribeLogDirs": "1 to 4",
        "api versions/Fetch": "4 to 17",
        "api versions/ListOffsets": "1 to 10",
        "offset earliest pending upload*": UNSUPPORTED,
    },
    "ACL requests of version 0": {"api versions/*Acls": "0 to 3"},
    "`min.insync.replicas` is the quorum": {
        # Kafka's controller sets a default for the cluster by itself (KIP-966).
        "topic configs/min.insync.replicas/is set": "false",
    },
    "no unclean elections": {"set unclean.leader.election.enable=true": INVALID_CONFIG},
    "the default is 128 MiB": {
        "topic configs/segment.bytes/value": "134217728",
        "broker configs/log.segment.bytes": "134217728",
    },
    "`durability`, `message.downconversion.enable`": {
        "topic configs/durability": "*'fsync'*",
        "topic configs/message.downconversion.enable": "*'true'*",
    },
    "`schema.validation.key`": {"topic configs/schema.validation.*": "*'none'*"},
    "not stored or described": {
        "topic configs/errors.deadletterqueue.group.enable": ABSENT,
        "topic configs/max.decompressed.message.bytes": ABSENT,
    },
    "values may have units": {"set retention.ms=7d": "done"},
    "only the broker configs that apply to Strandline": {"types of broker configs/*": ABSENT},
    "only the replication throttles can be changed": {"set log.retention.ms of *": INVALID_REQUEST},
    "no configs of loggers": {"broker loggers": INVALID_REQUEST},
    "only share groups have configs": {"set group config": INVALID_CONFIG},
    "`a.b` and `a_b`": {"create topic that collides with a dot": "*'has an id': 'true'*"},
}


def unknown(found: list[Difference]) -> list[Difference]:
    """The differences that `KNOWN` does not list."""
    patterns = [pattern for calls in KNOWN.values() for pattern in calls.items()]
    return [difference for difference in found if not any(matches(difference, *pattern) for pattern in patterns)]


def outdated(found: list[Difference]) -> list[str]:
    """The entries of `KNOWN` that match no difference."""
    return [
        f"{name}: {call}: `{ours}`"
        for name, calls in KNOWN.items()
        for call, ours in calls.items()
        if not any(matches(difference, call, ours) for difference in found)
    ]


def matches(difference: Difference, call: str, ours: str) -> bool:
    return fnmatchcase(difference.call, call) and fnmatchcase(difference.ours, ours)
