"""Drives the kcat command. Each send runs it once; a consumer is a process that runs until it is terminated."""

import itertools
import json
import queue
import re
import subprocess
import sys
import threading

from line_loop import serve, to_bytes
from security_settings import for_librdkafka

TIMEOUT_S = 60
# They occur in no record.
KEY_END, RECORD_END = "<end of key>", "<end of record>"
OFFSETS = {"earliest": -2, "latest": -1}


class Kcat:
    def __init__(self, bootstrap):
        self.kcat = self.plain = ["kcat", "-b", bootstrap]

    def about(self):
        text = self.run("-V")
        version, librdkafka = re.search(r"Version (\S+)", text)[1], re.search(r"librdkafka (\S+)", text)[1]
        return {
            "version": f"{version} (librdkafka {librdkafka})",
            "codecs": ["none", "gzip", "snappy", "lz4", "zstd"],
            "protocols": ["classic"],
            "lacks": ["own timestamps", "binary headers"],
        }

    def secure(self, **security):
        if security["mechanism"] == "OAUTHBEARER":
            raise NotImplementedError("it cannot be given a signed token")
        settings = [f"{name}={value}" for name, value in for_librdkafka(**security).items()]
        self.kcat = [*self.plain, *flags("-X", settings)]

    def use_file(self, path):
        self.kcat = ["kcat", "-F", path]

    def run(self, *arguments, data=None):
        done = subprocess.run([*self.kcat, *arguments], input=data, capture_output=True, timeout=TIMEOUT_S, check=False)
        said = done.stderr.decode("latin-1")
        if done.returncode:
            raise RuntimeError(said)
        return done.stdout.decode("latin-1") + said

    def open_producer(self, acks, codec, idempotent, transactional_id=None):
        settings = [f"acks={acks}", f"compression.codec={codec}", f"enable.idempotence={json.dumps(idempotent)}"]
        self.is_transactional = bool(transactional_id)
        if transactional_id:
            settings.append(f"transactional.id={transactional_id}")
        self.producing = ["-P", "-vvv", "-K", KEY_END, "-D", RECORD_END, *flags("-X", settings)]
        self.is_told_offsets = acks != "0"

    def send(self, topic, records):
        """Runs kcat once for each sequence of records that need the same flags."""
        if self.is_transactional:
            return self.send_in_transaction(topic, records)
        offsets = []
        for (partition, headers, is_null), run in itertools.groupby(records, flags_of):
            place = ["-t", topic, "-p", str(partition), *(["-Z"] if is_null else [])]
            headers = flags("-H", [name if value is None else f"{name}={value}" for name, value in headers])
            said = self.run(*self.producing, *place, *headers, data=b"".join(map(line_of, run)))
            offsets += [int(offset) for offset in re.findall(r"delivered to partition \d+ \(offset (-?\d+)\)", said)]
        return {"offsets": offsets if self.is_told_offsets else [None] * len(records)}

    def begin_transaction(self):
        """A transaction is one run of kcat, so it has one send, to one partition."""

    def send_in_transaction(self, topic, records):
        """Does not wait for acknowledgements: kcat reports them only when it has more input."""
        [partition] = {record["partition"] for record in records}
        command = [*self.kcat, *self.producing, "-m", str(TIMEOUT_S), "-t", topic, "-p", str(partition)]
        self.transaction = subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE)
        # kcat waits for whole blocks of input, and skips empty records.
        self.transaction.stdin.write(b"".join(map(line_of, records)) + to_bytes(RECORD_END) * 300)
        self.transaction.stdin.flush()
        return {"offsets": [None] * len(records)}

    def end_transaction(self, commit):
        if not commit:
            self.transaction.terminate()
        said = self.transaction.communicate(timeout=TIMEOUT_S)[1].decode("latin-1")
        if self.transaction.returncode:
            raise RuntimeError(said)

    def close_producer(self):
        pass

    def open_consumer(self, topic, group, reset, protocol, isolation="read_committed", fetch_bytes=1 << 20):
        settings = ["check.crcs=true", f"auto.offset.reset={'error' if reset == 'none' else reset}"]
        settings += ["session.timeout.ms=6000", "heartbeat.interval.ms=500"]
        settings += [f"isolation.level={isolation}", f"max.partition.fetch.bytes={fetch_bytes}"]
        mode = ["-G", group, topic] if group else ["-C", "-t", topic, "-o", "0"]
        command = [*self.kcat, "-J", "-u", "-E", *flags("-X", settings), *mode]
        self.consumer = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.records, self.errors = queue.Queue(), queue.Queue()
        self.ends = {}
        for read in (self.read_records, self.read_errors):
            threading.Thread(target=read, daemon=True).start()

    def read_records(self):
        for line in self.consumer.stdout:
            found = json.loads(line.decode("latin-1"))
            names_and_values = iter(found.get("headers", []))
            record = {name: found[name] for name in ("partition", "offset", "key")}
            record |= {"timestamp": found["ts"], "value": found["payload"]}
            self.records.put({**record, "headers": list(zip(names_and_values, names_and_values))})

    def read_errors(self):
        for line in self.consumer.stderr:
            line = line.decode("latin-1").strip()
            print(line, file=sys.stderr)
            if end := re.search(r"Reached end of topic \S+ \[(\d+)\] at offset (\d+)", line):
                self.ends[int(end[1])] = int(end[2])
            if "ERROR" in line:
                self.errors.put({"code": "ERROR", "message": line})

    def poll(self, max_wait_ms):
        records = []
        try:
            records.append(self.records.get(timeout=max_wait_ms / 1000))
        except queue.Empty:
            pass
        return {"records": records + all_of(self.records), "errors": all_of(self.errors)}

    def position(self, topic, partition):
        """kcat reports it only at a partition's end."""
        return {"offset": self.ends.get(partition)}

    def close_consumer(self):
        """It commits what it has printed, and leaves its group."""
        self.consumer.terminate()
        self.consumer.wait(TIMEOUT_S)

    def describe_topic(self, topic):
        [found] = json.loads(self.run("-L", "-J", "-t", topic))["topics"]
        if "error" in found:
            raise RuntimeError(found["error"])
        return {"partitions": len(found["partitions"])}

    def list_offsets(self, topic, partition, at):
        found = self.run("-Q", "-t", f"{topic}:{partition}:{OFFSETS.get(at, at)}")
        return {"offset": int(re.search(r"offset (-?\d+)", found)[1])}


def flags(flag, values):
    return [part for value in values for part in (flag, value)]


def flags_of(record):
    headers = tuple((name, value) for name, value in record["headers"])
    return record["partition"], headers, record["value"] is None


def line_of(record):
    key = "" if record["key"] is None and record["value"] is not None else (record["key"] or "") + KEY_END
    return to_bytes(key + (record["value"] or "") + RECORD_END)


def all_of(things):
    """Drains a queue without blocking."""
    return [things.get() for _ in range(things.qsize())]


serve(Kcat(sys.argv[1]))
