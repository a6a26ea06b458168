"""Reads a topic as a member of a consumer group, over plain gRPC: start it as often as you like, and the topic's partitions are
divided among the members. Prints `partition offset value` for each record.

    python group_member.py 127.0.0.1:7700 GROUP TOPIC

Each record is printed at least once: it is committed after it was printed, so one may be seen again after a failure."""

import signal
import sys
import time
import uuid

import grpc
from google.rpc import error_details_pb2
from grpc_status import rpc_status
from strandline.v1 import consumer_pb2, consumer_pb2_grpc, group_pb2, group_pb2_grpc

PASSING = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED)


class Member:
    def __init__(self, address, group, topic):
        channel = grpc.insecure_channel(address)
        self.groups = group_pb2_grpc.GroupStub(channel)
        self.consumer = consumer_pb2_grpc.ConsumerStub(channel)
        self.group, self.topic = group, topic
        self.me = {"group": group, "member": str(uuid.uuid4())}
        self.positions = {}  # The next offset to read in each assigned partition.
        self.stopping = False

    def run(self):
        """Reads until stopped, across broker failures."""
        while not self.stopping:
            try:
                self.take_part()
            except grpc.RpcError as error:
                if reason(error) not in ("UNKNOWN_MEMBER", "STALE_GENERATION") and error.code() not in PASSING:
                    raise
                print(error.details(), file=sys.stderr)
                time.sleep(0.5)

    def take_part(self):
        """Joins, reads the assigned partitions, and leaves. One heartbeat is always in flight, as a long poll."""
        self.positions = {}
        joined = self.groups.JoinGroup(group_pb2.JoinGroupRequest(**self.me, topics=[self.topic]), timeout=10)
        self.generation, self.interval_ms = joined.generation, joined.heartbeat_interval_ms
        heartbeat = self.send_heartbeat()
        try:
            while not self.stopping:
                if heartbeat.done():
                    self.follow(heartbeat.result())
                    heartbeat = self.send_heartbeat()
                elif self.positions:
                    self.read()
                else:
                    time.sleep(0.1)
        finally:
            heartbeat.cancel()
        self.groups.LeaveGroup(group_pb2.LeaveGroupRequest(**self.me), timeout=10)

    def send_heartbeat(self):
        holds = [group_pb2.TopicPartitions(topic=self.topic, partitions=self.positions)]
        request = group_pb2.HeartbeatRequest(
            **self.me, generation=self.generation, holds=holds, max_wait_ms=self.interval_ms
        )
        return self.groups.Heartbeat.future(request, timeout=self.interval_ms / 1000 + 10)

    def follow(self, told):
        """Applies an assignment. Everything printed is committed, so revoked partitions are simply dropped."""
        self.generation = told.generation
        assigned = {partition for topic in told.assigned for partition in topic.partitions}
        self.positions = {partition: offset for partition, offset in self.positions.items() if partition in assigned}
        new = assigned - self.positions.keys()
        if new:
            partitions = [group_pb2.TopicPartitions(topic=self.topic, partitions=new)]
            request = group_pb2.FetchOffsetsRequest(group=self.group, partitions=partitions)
            for committed in self.groups.FetchOffsets(request, timeout=10).offsets:
                # Where nothing is committed this is 0; `read` finds the first record if that is a later one.
                self.positions[committed.partition] = committed.offset

    def read(self):
        """Prints available records, then commits them. Waits only briefly, to notice revocations quickly."""
        places = [
            consumer_pb2.FetchPartition(topic=self.topic, partition=partition, offset=offset)
            for partition, offset in self.positions.items()
        ]
        done = []
        for result in self.consumer.Fetch(consumer_pb2.FetchRequest(partitions=places, max_wait_ms=300), timeout=10).results:
            if result.error.reason == "OFFSET_BELOW_LOG_START":
                self.positions[result.partition] = int(result.error.metadata["log_start"])
            elif result.HasField("error"):
                print(result.error.message, file=sys.stderr)
                time.sleep(0.5)
            elif result.next_offset != self.positions[result.partition]:
                for record in result.records:
                    print(result.partition, record.offset, record.value.decode(errors="replace"), flush=True)
                self.positions[result.partition] = result.next_offset
                done.append(
                    group_pb2.CommitOffset(topic=self.topic, partition=result.partition, offset=result.next_offset)
                )
        if done:
            request = group_pb2.CommitOffsetsRequest(**self.me, generation=self.generation, offsets=done)
            for result in self.groups.CommitOffsets(request, timeout=10).results:
                if result.HasField("error"):
                    print(result.error.message, file=sys.stderr)


def reason(error):
    """The machine-readable reason of a failed call, or None if no broker sent one."""
    status = rpc_status.from_call(error)
    info = error_details_pb2.ErrorInfo()
    for detail in status.details if status else []:
        if detail.Unpack(info) and info.domain == "strandline":
            return info.reason
    return None


if __name__ == "__main__":
    member = Member(*sys.argv[1:])
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: setattr(member, "stopping", True))
    member.run()
