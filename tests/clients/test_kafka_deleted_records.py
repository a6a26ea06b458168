"""Deleting a producer's records also deletes its producer state in the partition."""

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
