"""Sends the same requests to Apache Kafka and Strandline, and compares the responses."""

import json
from collections.abc import Iterator
from typing import NamedTuple

from apache.jvm import Jvm
from apache.server import apache_kafka
from broker import Broker

Answer = str | dict[str, "Answer"]
ABSENT = "absent"


class Difference(NamedTuple):
    """`call` is the name that `src/*Calls.java` gives it, and the path to the field: `topic configs/segment.ms/value`."""

    call: str
    kafka: str
    ours: str

    def __str__(self) -> str:
        return f"{self.call}: Kafka answers `{self.kafka}`, Strandline `{self.ours}`"


def compare() -> list[Difference]:
    """Starts both, each empty, and stops them again."""
    with apache_kafka() as kafka, Broker("--id", "1") as ours, Jvm("Answers", kafka, ours.kafka) as answers:
        of_kafka, of_ours = json.loads(answers.finish())
    return list(differences([], of_kafka, of_ours))


def differences(path: list[str], kafka: Answer, ours: Answer) -> Iterator[Difference]:
    if isinstance(kafka, dict) and isinstance(ours, dict):
        for key in kafka | ours:
            yield from differences([*path, key], kafka.get(key, ABSENT), ours.get(key, ABSENT))
    elif kafka != ours:
        yield Difference("/".join(path), str(kafka), str(ours))
