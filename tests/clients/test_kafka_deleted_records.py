"""Producers and groups continue after their records are deleted."""

from member import Member
from records import record
from scenario import Scenarios, reference, scenario


class DeletedRecords(Scenarios):
    @scenario("records deleted")
    def test_an_idempotent_producer_goes_on_behind_deleted_records(self, client):
        topic = self.create_topic()
        client.do("open_producer", acks="all", codec="none", idempotent=True)
        offsets = []
        # Some of them, then all there are.
        for before in (3, 10, 15):
            records = [record(f"{len(offsets) + number}") for number in range(5)]
            offsets += client.do("send", topic=topic, records=records)["offsets"]
            reference().do("delete_records", topic=topic, partition=0, before=before)
        client.do("send", topic=topic, records=[record("last")])
        self.assertEqual(offsets, list(range(15)))

        client.do("open_consumer", topic=topic, group=f"group of {topic}", reset="earliest", protocol="classic")
        [last] = self.read(client, 1)
        self.assertEqual((last["offset"], last["value"]), (15, "last"))

    @scenario("records deleted")
    def test_a_group_whose_committed_offset_is_deleted_resumes_at_the_log_start(self, client):
        """kafkajs resets its position by committing a negative offset."""
        topic = self.create_topic()
        group = f"group of {topic}"
        client.do("open_producer", acks="all", codec="none", idempotent=True)
        client.do("send", topic=topic, records=[record("read")])
        member = Member(self.start(client.name), topic, group)
        self.wait_until("the first record is read", lambda: member.processed)
        member.leave()

        client.do("send", topic=topic, records=[record("deleted"), record("kept")])
        reference().do("delete_records", topic=topic, partition=0, before=2)
        member = Member(self.start(client.name), topic, group)
        self.addCleanup(member.leave)
        self.wait_until("the group resumes", lambda: member.processed)
        self.assertEqual(member.values(), {"kept"})
