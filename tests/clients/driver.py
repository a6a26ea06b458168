"""Controls a driver: a small program that operates a Kafka client, written in the client's own language.

A driver gets the bootstrap address as its argument. It reads commands from stdin, a JSON object a line with the command's
name in `do`, and answers each with a line on stdout; an error is `{"error": {"code": ..., "message": ...}}`, and what
the client cannot do has code `NOT_IN_CLIENT`. A driver has at most one producer and one consumer at a time.

    about                                         version, codecs, protocols (of groups), lacks (see `records.py`)
    secure         ca certificate key mechanism user secret
                                                  TLS for what is opened afterwards. Three paths of PEM files, then the SASL
                                                  login with a password or token; all but `ca` may be null
    use_file       path                           instead: a client file of `strand security`; only kcat and kafkajs
    open_producer  acks codec idempotent          acks: "0", "1", "all". Optional: transactional_id
                                                  timeout_ms, of a request, and twice that of a record; only confluent-kafka,
                                                  kafka-clients and franz-go
    send           topic records                  offsets, once all are acknowledged; null where the client reports none
    begin_transaction
    send_offsets   topic group offset             of partition 0, for the open consumer's group
    end_transaction  commit                       false: abort
    open_session   topic group transactional_id   only franz-go, whose producer of offsets must also be the consumer
    close_producer
    open_consumer  topic group reset protocol     without a group it reads all partitions from offset 0; those in Go also take a rack
                                                  Optional: isolation, as `isolation.level`; fetch_bytes, for each partition
    position       topic partition                offset: where the consumer reads next, or null
    poll           max_wait_ms                    records, errors: as soon as there are any
    commit                                        what was polled; the answer comes once it is done
    assignment                                    partitions; only drivers of clients with both group protocols
    close_consumer
    producer_throttle, consumer_throttle          max_ms: the longest throttle time; only kafka-clients and confluent-kafka
    create_topic   topic partitions configs
    describe_topic topic                          partitions: how many
    describe_partitions  topic                    leaders, in_sync: how many replicas; only the reference is asked
    delete_topic   topic
    add_partitions topic total
    describe_configs  topic                       by name: value, is_set (for this topic)
    set_config     topic name value
    delete_config  topic name                     back to the default
    list_groups                                   groups
    describe_group group                          state, members: how many
    committed      group topic                    offsets, by partition
    delete_group   group
    list_offsets   topic partition at             offset; at: "earliest", "latest" or milliseconds since 1970
    delete_records topic partition before
    authorized_operations  topic group            by topic, group and cluster; only kafka-clients and confluent-kafka

A record is `partition`, `timestamp` (null: now), `key`, `value` and `headers`, a list of pairs; consumed, it has an `offset`,
too. Bytes are text of one character a byte (Latin-1), null is null."""

import contextlib
import json
import queue
import subprocess
import tempfile
import threading

# Longer than the clients' delivery timeouts.
ANSWER_S = 130
LAST_WORDS_MAX = 4_000


class ClientError(Exception):
    """An error that a client reports."""

    def __init__(self, client, command, code, message):
        super().__init__(f"{client}: {command}: {code}: {message}")
        self.code, self.message = code, message


class NotInClient(ClientError):
    """The client does not support the operation."""


class Driver:
    """A running driver. Use it as a context manager."""

    def __init__(self, name, command, bootstrap):
        self.name = name
        self.lock = threading.Lock()
        self.log = tempfile.TemporaryFile("w+")  # noqa: SIM115 (`close` closes it)
        self.process = subprocess.Popen(
            [*command, bootstrap], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log, text=True
        )
        self.answers = queue.Queue()
        self.reading = threading.Thread(target=self.read_answers, daemon=True)
        self.reading.start()

    def read_answers(self):
        for line in self.process.stdout:
            self.answers.put(json.loads(line))
        self.answers.put(None)

    def do(self, command, **arguments):
        """Runs a command and returns the response, or raises the client's error. Thread-safe."""
        with self.lock:
            answer = self.ask({"do": command, **arguments})
        if answer is None:
            self.process.kill()
            raise RuntimeError(f"{self.name} did not answer {command}: {self.last_words()}")
        if "error" in answer:
            kind = NotInClient if answer["error"]["code"] == "NOT_IN_CLIENT" else ClientError
            raise kind(self.name, command, **answer["error"])
        return answer

    def ask(self, command):
        """Returns None if the driver does not respond."""
        try:
            self.process.stdin.write(json.dumps(command) + "\n")
            self.process.stdin.flush()
            return self.answers.get(timeout=ANSWER_S)
        except (queue.Empty, BrokenPipeError):
            return None

    def last_words(self):
        self.log.seek(0)
        return self.log.read()[-LAST_WORDS_MAX:]

    def close(self):
        """Kills the client. Scenarios must close what they opened."""
        self.process.kill()
        self.process.wait()
        self.reading.join()
        self.process.stdout.close()
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        self.log.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
