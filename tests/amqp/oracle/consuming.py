"""Consumers, acknowledgements, and what queues do with their messages."""

from .client import Connection, Play, script


@script
def delivery_tags(play: Play) -> None:
    c = play.connect()
    c.declare("~q", b"1", b"2", b"3", b"4")
    c.send("basic.ack", tag=7)
    c.reopen()
    c.call("basic.get", queue="~q")
    c.send("basic.ack", tag=1)
    c.send("basic.ack", tag=1)
    c.reopen()
    c.call("basic.consume", queue="~q", consumer="c")
    c.receive(3)
    c.send("basic.ack", tag=0, multiple=True)
    c.send("basic.nack", tag=3)
    c.reopen()
    c.drain("~q", 0)


@script
def returned_messages_keep_their_place(play: Play) -> None:
    c = play.connect()
    c.declare("~q", b"1", b"2", b"3", b"4", b"5", b"6")
    for _ in range(5):
        c.call("basic.get", queue="~q")
    c.send("basic.reject", tag=4, requeue=True)
    c.send("basic.reject", tag=3)
    c.send("basic.nack", tag=2, multiple=True, requeue=True)
    c.call("channel.close", code=200)
    c.call("channel.open")
    c.drain("~q", 5)


@script
def lost_connection_returns_its_messages(play: Play) -> None:
    lost, c = play.connect(), play.connect()
    c.declare("~q", b"1", b"2")
    lost.call("basic.consume", queue="~q", consumer="c")
    lost.receive(2)
    lost.socket.close()
    # Strandline returns the messages first, so that they keep their place, and may count the consumer a moment longer.
    c.wait_for("~q", consumers=0)
    c.drain("~q", 2)


@script
def recover_redelivers(play: Play) -> None:
    c = play.connect()
    c.declare("~q", b"1", b"2")
    c.call("basic.consume", queue="~q", consumer="c")
    c.receive(2)
    c.call("basic.recover", requeue=True)
    c.receive(2)
    c.call("basic.cancel", consumer="c")
    c.send("basic.ack", tag=4)
    c.call("basic.recover", requeue=True)
    c.drain("~q", 1)


@script
def consumer_tags(play: Play) -> None:
    c = play.connect()
    c.declare()
    c.call("basic.cancel", consumer="unknown")
    c.call("basic.consume", queue="~q")
    c.call("basic.consume", queue="~q", consumer="c")
    c.call("basic.consume", queue="~q", consumer="c")


@script
def exclusive_consumer(play: Play) -> None:
    first, second = play.connect(), play.connect()
    first.declare()
    first.call("basic.consume", queue="~q", consumer="c", exclusive=True)
    second.refused("basic.consume", queue="~q")
    first.call("basic.cancel", consumer="c")
    first.call("basic.consume", queue="~q", consumer="c")
    second.refused("basic.consume", queue="~q", exclusive=True)


@script
def deleted_queue_cancels_its_consumers(play: Play) -> None:
    told, untold = play.connect(), play.connect(capabilities={})
    told.declare()
    for c in (told, untold):
        c.call("basic.consume", queue="~q", consumer="c")
    told.call("queue.delete", queue="~q")
    told.receive()
    untold.call("basic.qos")
    untold.note_early()


@script
def prefetch_holds_for_each_consumer(play: Play) -> None:
    c = play.connect()
    c.declare("~q", b"1", b"2", b"3", b"4", b"5")
    c.call("basic.qos", count=2)
    for consumer in "ab":
        c.call("basic.consume", queue="~q", consumer=consumer)
        c.receive(2)
    c.wait_for("~q", messages=1)
    c.send("basic.ack", tag=1)
    c.receive()


@script
def prefetch_reaches_a_running_consumer(play: Play) -> None:
    c, observer = play.connect(), play.connect()
    c.declare("~q", b"1", b"2", b"3")
    c.call("basic.qos", count=1)
    c.call("basic.consume", queue="~q", consumer="c")
    c.receive()
    c.call("basic.qos", count=2)
    observer.wait_for("~q", consumers=1)


@script
def global_prefetch(play: Play) -> None:
    c = play.connect()
    c.declare("~q", b"1", b"2", b"3")
    c.call("basic.qos", count=1, is_global=True)
    c.call("basic.consume", queue="~q", consumer="a")
    c.receive()
    c.call("basic.consume", queue="~q", consumer="b")
    c.wait_for("~q", consumers=2)


def note_who_gets(c: Connection, count: int) -> None:
    for _ in range(count):
        c.publish("~q")
        c.receive()


@script
def consumers_take_turns(play: Play) -> None:
    c = play.connect()
    c.declare()
    for consumer in "abc":
        c.call("basic.consume", queue="~q", consumer=consumer)
    note_who_gets(c, 6)


@script
def consumer_priorities(play: Play) -> None:
    c = play.connect()
    c.declare()
    c.refused("basic.consume", queue="~q", arguments={"x-priority": "high"})
    c.call("basic.qos", count=2)
    for consumer, priority in [("low", -1), ("high", 5), ("usual", 0)]:
        c.call("basic.consume", queue="~q", consumer=consumer, arguments={"x-priority": priority})
    note_who_gets(c, 5)


@script
def single_active_consumer(play: Play) -> None:
    c = play.connect()
    c.declare(single_active_consumer=True)
    for consumer in "ab":
        c.call("basic.consume", queue="~q", consumer=consumer, no_ack=True)
    note_who_gets(c, 2)
    c.call("basic.cancel", consumer="a")
    note_who_gets(c, 2)


def leave_unacknowledged(c: Connection) -> None:
    c.declare("~q", b"1")
    c.call("basic.consume", queue="~q", consumer="c")
    c.receive()
    c.reopen()
    c.play.connect().drain("~q", 1)


@script
def consumer_timeout(play: Play) -> None:
    leave_unacknowledged(play.connect())


@script
def consumer_timeout_without_the_capability(play: Play) -> None:
    leave_unacknowledged(play.connect(capabilities={}))


@script
def message_priorities(play: Play) -> None:
    c = play.connect()
    c.declare(max_priority=5)
    c.publish("~q", b"none")
    for priority in (1, 9, 0, 5, 3):
        c.publish("~q", priority=priority)
    c.drain("~q", 6)


def with_dead_letters(play: Play, **arguments: int | str) -> Connection:
    """Declares `~q`, whose dead letters go to `~dead`."""
    c = play.connect()
    c.call("exchange.declare", exchange="~dlx", type="fanout")
    c.declare("~dead")
    c.call("queue.bind", queue="~dead", exchange="~dlx")
    c.declare("~q", dead_letter_exchange="~dlx", **arguments)
    return c


@script
def rejected_message_is_dead_lettered(play: Play) -> None:
    c = with_dead_letters(play, dead_letter_routing_key="other")
    c.publish("~q", headers={"own": 1, "CC": ["copy"]})
    c.wait_for("~q", messages=1)
    c.call("basic.get", queue="~q")
    c.send("basic.reject", tag=1)
    c.drain("~dead", 1)


@script
def expired_messages_are_dead_lettered(play: Play) -> None:
    c = with_dead_letters(play, message_ttl=200)
    c.publish("~q", b"by its own", expiration="50")
    c.drain("~dead", 1)
    c.publish("~q", b"by the queue's", expiration="600000")
    c.drain("~dead", 1)


@script
def ttl_0_reaches_only_a_waiting_consumer(play: Play) -> None:
    c = with_dead_letters(play, message_ttl=0)
    c.publish("~q", b"expires")
    c.drain("~dead", 1)
    c.call("basic.consume", queue="~q", consumer="c")
    note_who_gets(c, 1)


@script
def deaths_are_counted(play: Play) -> None:
    c = play.connect()
    c.declare("~wait", message_ttl=10, dead_letter_exchange="", dead_letter_routing_key="~q")
    c.declare("~q", b"retried", dead_letter_exchange="", dead_letter_routing_key="~wait")
    c.call("basic.consume", queue="~q", consumer="c")
    for _ in range(2):
        c.send("basic.reject", tag=c.receive()["tag"])
    c.receive()


@script
def dead_letter_cycle_ends(play: Play) -> None:
    c = with_dead_letters(play, message_ttl=10)
    c.call("queue.bind", queue="~q", exchange="~dlx")
    for body in (b"1", b"2"):
        c.publish("~q", body)
        c.drain("~dead", 1)


@script
def requeue_into_a_full_queue(play: Play) -> None:
    c = with_dead_letters(play, max_length=1)
    c.publish("~q", b"1")
    c.wait_for("~q", messages=1)
    c.call("basic.get", queue="~q")
    c.publish("~q", b"2")
    c.wait_for("~q", messages=1)
    c.send("basic.nack", tag=1, requeue=True)
    c.drain("~dead", 1)
    c.drain("~q", 1)


@script
def length_limits_drop_the_head(play: Play) -> None:
    c = with_dead_letters(play, max_length=2, max_length_bytes=10)
    for body in (b"1", b"2", b"3", b"ten bytes!"):
        c.publish("~q", body)
    c.drain("~dead", 3)
    c.drain("~q", 1)


def overflow(play: Play, how: str, dead: int) -> None:
    c = with_dead_letters(play, max_length=1, overflow=how)
    c.call("confirm.select")
    for body in (b"1", b"2"):
        c.publish("~q", body)
        c.receive()
    c.drain("~q", 1)
    c.drain("~dead", dead)


@script
def overflow_rejects(play: Play) -> None:
    overflow(play, "reject-publish", 0)


@script
def overflow_rejects_and_dead_letters(play: Play) -> None:
    overflow(play, "reject-publish-dlx", 1)


@script
def delivery_limit(play: Play) -> None:
    c = with_dead_letters(play, queue_type="quorum", delivery_limit=2)
    c.publish("~q")
    c.call("basic.consume", queue="~q", consumer="c")
    for _ in range(3):
        c.send("basic.reject", tag=c.receive()["tag"], requeue=True)
    c.drain("~dead", 1)


@script
def nack_counts_against_the_delivery_limit(play: Play) -> None:
    c = with_dead_letters(play, queue_type="quorum", delivery_limit=2)
    c.publish("~q")
    c.call("basic.consume", queue="~q", consumer="c")
    for _ in range(3):
        c.send("basic.nack", tag=c.receive()["tag"], requeue=True)
    c.drain("~dead", 1)


@script
def nack_and_the_delivery_count(play: Play) -> None:
    c = play.connect()
    c.declare("~q", b"m", queue_type="quorum")
    c.call("basic.consume", queue="~q", consumer="c")
    c.send("basic.nack", tag=c.receive()["tag"], requeue=True)
    c.receive()


@script
def stream(play: Play) -> None:
    c, name = play.connect(), "oracle-stream"
    c.declare(name, queue_type="stream")
    c.call("confirm.select")
    for body in (b"0", b"1", b"2"):
        c.publish(name, body)
        c.receive()
    c.refused("basic.consume", queue=name)
    c.call("basic.qos", count=10)
    for start, count in [("first", 3), (1, 2), ("last", 1), ("1h", 3), ("next", 0)]:
        c.call("basic.consume", queue=name, consumer=str(start), arguments={"x-stream-offset": start})
        if not count:
            c.publish(name, b"3")
        c.receive(count or 1)
        c.call("basic.cancel", consumer=str(start))
        c.send("basic.ack", multiple=True)
    c.note_early()


@script
def what_a_stream_refuses(play: Play) -> None:
    name = "oracle-refusing-stream"
    play.connect().declare(name, queue_type="stream")
    for method, fields in [("basic.get", {}), ("queue.purge", {}), ("basic.consume", {"no_ack": True})]:
        c = play.connect()
        c.call("basic.qos", count=1)
        c.call(method, 1, queue=name, **fields)
