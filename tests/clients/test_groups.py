"""Consumer groups over plain gRPC: `group_member.py` as its users run it, and what a group refuses."""

import pathlib
import subprocess
import sys
import tempfile
import time
import unittest

import grpc
from strandline.v1 import common_pb2, group_pb2, group_pb2_grpc, producer_pb2, producer_pb2_grpc, topic_pb2, topic_pb2_grpc

from broker import Broker
from group_member import reason

PROGRAM = pathlib.Path(__file__).with_name("group_member.py")
PARTITIONS = {0, 1, 2, 3}


class MemberProcess:
    """Runs `group_member.py` as a subprocess."""

    def __init__(self, *arguments):
        self.output = tempfile.NamedTemporaryFile("w+")  # noqa: SIM115
        self.process = subprocess.Popen([sys.executable, PROGRAM, *arguments], stdout=self.output)

    def printed(self):
        """What it has printed so far: (partition, offset, value)."""
        whole_lines = pathlib.Path(self.output.name).read_text().rpartition("\n")[0].splitlines()
        fields = [line.split(" ", 2) for line in whole_lines]
        return [(int(partition), int(offset), value) for partition, offset, value in fields]

    def close(self):
        self.process.kill()
        self.process.wait()
        self.output.close()


class Groups(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.broker = Broker()
        cls.addClassCleanup(cls.broker.close)
        cls.channel = grpc.insecure_channel(cls.broker.grpc)
        cls.addClassCleanup(cls.channel.close)
        cls.producer = producer_pb2_grpc.ProducerStub(cls.channel)
        cls.topic = topic_pb2_grpc.TopicStub(cls.channel)
        cls.groups = group_pb2_grpc.GroupStub(cls.channel)

    def create(self, topic, partitions):
        self.topic.CreateTopic(topic_pb2.CreateTopicRequest(name=topic, partitions=partitions), timeout=30)

    def produce(self, topic, name, count=40):
        """Writes records with keys, and returns their values."""
        values = [f"{name} {number}" for number in range(count)]
        records = [common_pb2.Record(key=b"%d" % number, value=value.encode()) for number, value in enumerate(values)]
        batch = producer_pb2.ProduceBatch(topic=topic, records=producer_pb2.PlainRecords(records=records))
        for result in self.producer.Produce(producer_pb2.ProduceRequest(batches=[batch]), timeout=30).results:
            self.assertFalse(result.HasField("error"), result)
        return set(values)

    def start(self, group, topic):
        member = MemberProcess(self.broker.grpc, group, topic)
        self.addCleanup(member.close)
        return member

    def describe(self, group):
        return self.groups.DescribeGroup(group_pb2.DescribeGroupRequest(group=group), timeout=30)

    def wait_until(self, what, condition):
        deadline = time.monotonic() + 40
        while not condition():
            self.assertLess(time.monotonic(), deadline, f"waited in vain until {what}")
            time.sleep(0.05)

    def wait_for_values(self, values, *members):
        read = lambda: {value for member in members for _, _, value in member.printed()}
        self.wait_until("all records are printed", lambda: values <= read())

    def wait_until_settled(self, group, members):
        """Waits until all partitions are assigned and everything read is committed."""

        def is_settled():
            found = self.describe(group)
            owned = {place.partition for place in found.partitions if place.member}
            is_shared = (found.info.state, found.info.members, owned) == ("stable", members, PARTITIONS)
            return is_shared and all(place.lag == 0 for place in found.partitions)

        self.wait_until(f"{members} members share the partitions", is_settled)

    def test_members_share_a_topic_and_take_over_from_each_other(self):
        self.create("shared", len(PARTITIONS))
        values = self.produce("shared", "first")
        one, other = self.start("team", "shared"), self.start("team", "shared")
        self.wait_for_values(values, one, other)
        self.wait_until_settled("team", members=2)

        before = [len(member.printed()) for member in (one, other)]
        self.wait_for_values(self.produce("shared", "second"), one, other)
        ones, others = ({line[0] for line in member.printed()[count:]} for member, count in zip((one, other), before))
        self.assertEqual((len(ones), len(others), ones | others), (2, 2, PARTITIONS))

        self.wait_until_settled("team", members=2)
        committed = {place.partition: place.committed for place in self.describe("team").partitions}
        before = len(other.printed())
        one.process.kill()
        self.wait_for_values(self.produce("shared", "third"), other)
        first = {}
        for partition, offset, _ in other.printed()[before:]:
            first.setdefault(partition, offset)
        self.assertEqual(first, committed, "it goes on behind what was committed")

        self.wait_until_settled("team", members=1)
        other.process.terminate()
        self.assertEqual(other.process.wait(timeout=30), 0)
        info = self.describe("team").info
        self.assertEqual((info.state, info.members), ("empty", 0))

    def test_a_member_begins_at_the_first_record_and_joins_again_where_it_is_not_known(self):
        self.create("short", 1)
        self.produce("short", "old", 5)
        place = topic_pb2.DeleteRecordsPartition(topic="short", partition=0, before_offset=3)
        self.topic.DeleteRecords(topic_pb2.DeleteRecordsRequest(partitions=[place]), timeout=30)
        member = self.start("forgetful", "short")
        self.wait_for_values({"old 3", "old 4"}, member)
        self.wait_until("that is committed", lambda: self.describe("forgetful").partitions[0].committed == 5)

        [known] = self.describe("forgetful").members
        self.groups.LeaveGroup(group_pb2.LeaveGroupRequest(group="forgetful", member=known.member), timeout=30)
        self.wait_for_values(self.produce("short", "new", 2), member)
        self.assertEqual([offset for _, offset, _ in member.printed()], [3, 4, 5, 6])

    def test_a_group_refuses_what_a_member_may_not_do(self):
        self.create("foreign", 1)
        request = group_pb2.JoinGroupRequest(group="strict", member="a", topics=["another"])
        joined = self.groups.JoinGroup(request, timeout=30)
        request = group_pb2.CommitOffsetsRequest(
            group="strict",
            member="a",
            generation=joined.generation,
            offsets=[group_pb2.CommitOffset(topic="foreign", partition=0, offset=0)],
        )
        [result] = self.groups.CommitOffsets(request, timeout=30).results
        self.assertEqual(result.error.reason, "PARTITION_NOT_OWNED")

        for group in ("strict", "missing"):
            with self.subTest(group=group), self.assertRaises(grpc.RpcError) as caught:
                self.groups.Heartbeat(group_pb2.HeartbeatRequest(group=group, member="b"), timeout=30)
            self.assertEqual(caught.exception.code(), grpc.StatusCode.FAILED_PRECONDITION)
            self.assertEqual(reason(caught.exception), "UNKNOWN_MEMBER")
