"""The Kafka clients, and how their drivers are started."""

import os
import pathlib
import sys

from driver import Driver

DRIVERS = pathlib.Path(__file__).with_name("drivers")
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp"]
GO = DRIVERS / "go" / "target" / "go-driver"

COMMANDS = {
    "confluent-kafka": [sys.executable, DRIVERS / "confluent_kafka_driver.py"],
    "kafka-python": [sys.executable, DRIVERS / "kafka_python_driver.py"],
    "aiokafka": [sys.executable, DRIVERS / "aiokafka_driver.py"],
    "kafkajs": ["node", DRIVERS / "kafkajs" / "driver.js"],
    "rdkafka": [DRIVERS / "rdkafka" / "target" / "debug" / "rdkafka-driver"],
    "kcat": [sys.executable, DRIVERS / "kcat_driver.py"],
    "kafka-clients": [*JAVA, f"{DRIVERS}/kafka-clients/target/classes:{DRIVERS}/kafka-clients/target/lib/*", "Driver"],
    "franz-go": [GO, "franz-go"],
    "sarama": [GO, "sarama"],
}
# These run only tests of their own.
READERS = {"kafka-go": [GO, "kafka-go"]}
# Supports every command, so it runs those that other clients lack.
REFERENCE = "confluent-kafka"
# `run` names those that it could install.
CHOSEN = os.environ.get("STRAND_TEST_CLIENTS", " ".join(COMMANDS)).split()


def start_client(name, bootstrap):
    return Driver(name, (COMMANDS | READERS)[name], bootstrap)

