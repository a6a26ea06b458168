"""A topic is deleted and created again while Kafka clients use it."""

from driver import ClientError
from member import Member
from records import record
from scenario import Scenarios, reference, scenario


class RecreatedTopic(Scenarios):
    @scenario("topic created again")
    def test_producer_and_consumer_go_on_with_a_topic_created_again(self, client):
        topic = self.create_topic()
        client.do("open_producer", acks="all", codec="none", idempotent=True)
        old = [record(f"old {number}") for number in range(5)]
        client.do("send", topic=topic, records=old)
        member = Member(self.start(client.name), topic, f"group of {topic}")
        self.wait_until("the old records are read", lambda: len(member.processed) == len(old))

        reference().do("delete_topic", topic=topic)
        self.create_again(topic)
        sent = []

        def send():
            try:
                client.do("send", topic=topic, records=[record(f"new {len(sent)}")])
            except ClientError:
                # The producer still knows the old topic.
                return False
            sent.append(f"new {len(sent)}")
            return True

        self.wait_until("the producer goes on", send)
        # The position is unspecified: some clients resume at their old offset.
        self.wait_until("the consumer goes on", lambda: send() and member.values() & set(sent))
        self.wait_until("the consumer catches up", lambda: sent[-1] in member.values())
        member.leave()
        read_since = {found["value"] for found in member.processed[len(old) :]}
        self.assertLessEqual(read_since, set(sent), "only new records are read")

    def create_again(self, topic):
        """Creates the topic, unless a client has already auto-created it."""
        try:
            reference().do("create_topic", topic=topic, partitions=1, configs={})
        except ClientError as error:
            self.assertRegex(str(error), "(?i)exists")
