"""Declaring, binding and deleting queues and exchanges."""

from .client import Play, script
from .codec import Typed


@script
def redeclare_a_queue(play: Play) -> None:
    c = play.connect()
    c.declare(message_ttl=60_000)
    c.declare(message_ttl=Typed("l", 60_000), unknown="ignored")
    same = {"x-message-ttl": 60_000}
    c.refused("queue.declare", queue="~q", arguments=same)
    c.refused("queue.declare", queue="~q", durable=True, auto_delete=True, arguments=same)
    c.refused("queue.declare", queue="~q", durable=True, arguments={"x-message-ttl": 1})
    c.refused("queue.declare", queue="~q", durable=True)
    c.refused("queue.declare", queue="~q", durable=True, arguments=same | {"x-max-length": 1})


@script
def redeclare_with_another_queue_type(play: Play) -> None:
    c = play.connect()
    c.declare(queue_type="classic")
    c.refused("queue.declare", queue="~q", durable=True, arguments={"x-queue-type": "quorum"})


@script
def redeclare_an_exchange(play: Play) -> None:
    c = play.connect()
    c.call("exchange.declare", exchange="~x", type="direct")
    c.call("exchange.declare", exchange="~x", type="direct", arguments={"unknown": 1})
    c.call("exchange.declare", exchange="~x", type="fanout", passive=True)
    c.refused("exchange.declare", exchange="~x", type="fanout")
    for flag in ("durable", "auto_delete", "internal"):
        c.refused("exchange.declare", exchange="~x", type="direct", **{flag: True})
    c.refused("exchange.declare", exchange="~x", type="direct", arguments={"alternate-exchange": "other"})


@script
def unknown_exchange_type(play: Play) -> None:
    play.connect().call("exchange.declare", exchange="~x", type="unknown")


@script
def invalid_queue_arguments(play: Play) -> None:
    c = play.connect()
    for key, value in [
        ("x-message-ttl", -1),
        ("x-expires", 0),
        ("x-max-length", -1),
        ("x-max-priority", 256),
        ("x-overflow", "other"),
        ("x-dead-letter-exchange", 1),
        ("x-dead-letter-routing-key", "key"),
        ("x-single-active-consumer", "yes"),
        ("x-message-ttl", "1"),
    ]:
        c.refused("queue.declare", queue="~q", arguments={key: value})


@script
def arguments_of_another_queue_type(play: Play) -> None:
    c = play.connect()
    c.refused("queue.declare", queue="~a", durable=True, arguments={"x-delivery-limit": 1})
    c.refused("queue.declare", queue="~b", durable=True, arguments={"x-queue-type": "quorum", "x-max-priority": 1})
    c.refused("queue.declare", queue="~c", durable=True, arguments={"x-queue-type": "stream", "x-message-ttl": 1})


@script
def quorum_queue_must_be_durable_and_shared(play: Play) -> None:
    c = play.connect()
    for flags in ({}, {"durable": True, "exclusive": True}, {"durable": True, "auto_delete": True}):
        c.refused("queue.declare", queue="~q", arguments={"x-queue-type": "quorum"}, **flags)


@script
def exclusive_queue(play: Play) -> None:
    owner, other = play.connect(), play.connect()
    owner.call("queue.declare", queue="~q", exclusive=True)
    other.refused("queue.declare", queue="~q", exclusive=True)
    other.refused("queue.declare", queue="~q", passive=True)
    other.refused("queue.bind", queue="~q", exchange="amq.direct")
    for method in ("basic.get", "basic.consume", "queue.purge", "queue.delete"):
        other.refused(method, queue="~q")
    other.publish("~q")
    owner.drain("~q", 1)
    owner.call("connection.close", 0, code=200)
    other.refused("queue.declare", queue="~q", passive=True)


@script
def exclusive_queue_of_a_lost_connection(play: Play) -> None:
    owner, other = play.connect(), play.connect()
    owner.call("queue.declare", queue="~q", exclusive=True)
    owner.socket.close()
    other.wait_until_deleted("~q")


@script
def reserved_names(play: Play) -> None:
    c = play.connect()
    c.declare()
    c.refused("queue.declare", queue="amq.mine")
    c.refused("exchange.declare", exchange="amq.mine", type="direct")
    c.call("exchange.declare", exchange="amq.direct", type="direct", durable=True)
    for name in ("amq.fanout", "amq.topic", "amq.headers", "amq.match"):
        c.call("exchange.declare", exchange=name, passive=True)
    c.refused("exchange.delete", exchange="amq.direct")
    c.refused("exchange.declare", exchange="", type="direct", durable=True)
    c.refused("exchange.delete", exchange="")
    c.refused("queue.bind", queue="~q", exchange="")
    c.refused("queue.unbind", queue="~q", exchange="", key="~q")
    c.refused("exchange.bind", source="", destination="amq.direct")
    c.refused("exchange.bind", source="amq.direct", destination="")


@script
def missing_queue_or_exchange(play: Play) -> None:
    c = play.connect()
    c.declare()
    c.refused("queue.declare", queue="~missing", passive=True)
    for method in ("basic.consume", "basic.get", "queue.purge"):
        c.refused(method, queue="~missing")
    c.refused("queue.bind", queue="~missing", exchange="amq.direct")
    c.refused("queue.bind", queue="~q", exchange="~missing")
    c.refused("exchange.declare", exchange="~missing", passive=True)
    c.refused("exchange.bind", source="~missing", destination="amq.direct")
    c.refused("exchange.bind", source="amq.direct", destination="~missing")


@script
def deleting_what_is_missing(play: Play) -> None:
    c = play.connect()
    c.declare()
    c.call("queue.delete", queue="~missing")
    c.call("exchange.delete", exchange="~missing")
    c.call("queue.unbind", queue="~q", exchange="amq.direct", key="missing")
    c.call("queue.unbind", queue="~missing", exchange="~missing")
    c.call("exchange.unbind", source="~missing", destination="amq.direct")


@script
def conditional_delete(play: Play) -> None:
    c = play.connect()
    c.declare("~full", b"1", b"2")
    c.refused("queue.delete", queue="~full", if_empty=True)
    c.call("queue.delete", queue="~full", if_unused=True)
    c.declare()
    c.call("exchange.declare", exchange="~x", type="direct")
    c.call("queue.bind", queue="~q", exchange="~x")
    c.refused("exchange.delete", exchange="~x", if_unused=True)
    c.call("channel.open", 2)
    c.call("basic.consume", 2, queue="~q", consumer="c")
    c.refused("queue.delete", queue="~q", if_unused=True)
    c.call("basic.cancel", 2, consumer="c")
    c.call("queue.delete", queue="~q", if_unused=True, if_empty=True)
    c.call("exchange.delete", exchange="~x", if_unused=True)


@script
def purge_spares_unacknowledged_messages(play: Play) -> None:
    c = play.connect()
    c.declare("~q", b"1", b"2", b"3")
    c.call("basic.get", queue="~q")
    c.call("queue.purge", queue="~q")
    c.call("basic.recover", requeue=True)
    c.drain("~q", 1)


@script
def empty_queue_name(play: Play) -> None:
    c = play.connect()
    c.refused("basic.get", queue="")
    name = c.call("queue.declare", exclusive=True)["queue"]
    c.call("exchange.declare", exchange="~x", type="direct")
    c.call("queue.bind", exchange="~x")
    c.publish(name, exchange="~x")
    c.wait_for(name, messages=1)
    c.call("basic.get")
    c.call("queue.purge")
    c.call("queue.delete")


@script
def line_ends_in_names(play: Play) -> None:
    c = play.connect()
    c.declare("~a\r\nb")
    c.call("exchange.declare", exchange="~x\ny", type="fanout")
    c.call("exchange.declare", exchange="~xy", passive=True)
    c.call("queue.bind", queue="~a\nb", exchange="~x\ry")
    c.publish("", exchange="~xy")
    c.drain("~ab", 1)


@script
def no_wait(play: Play) -> None:
    c = play.connect()
    c.send("exchange.declare", exchange="~x", type="fanout", no_wait=True)
    c.send("queue.declare", queue="~q", no_wait=True)
    c.send("queue.bind", queue="~q", exchange="~x", no_wait=True)
    c.send("queue.purge", queue="~q", no_wait=True)
    c.send("basic.consume", queue="~q", consumer="c", no_wait=True)
    c.publish("", exchange="~x")
    c.receive()
    c.send("basic.cancel", consumer="c", no_wait=True)
    c.send("queue.delete", queue="~q", no_wait=True)
    c.send("exchange.delete", exchange="~x", no_wait=True)
    c.refused("exchange.declare", exchange="~x", passive=True)


@script
def auto_delete(play: Play) -> None:
    c = play.connect()
    c.call("exchange.declare", exchange="~x", type="fanout", auto_delete=True)
    c.call("queue.declare", queue="~q", auto_delete=True)
    c.call("queue.bind", queue="~q", exchange="~x")
    c.call("basic.get", queue="~q")
    for consumer in "ab":
        c.call("basic.consume", queue="~q", consumer=consumer)
    c.call("basic.cancel", consumer="a")
    c.wait_for("~q", consumers=1)
    c.call("basic.cancel", consumer="b")
    c.wait_until_deleted("~q")
    c.refused("exchange.declare", exchange="~x", passive=True)


@script
def unused_queue_expires(play: Play) -> None:
    c = play.connect()
    c.declare(expires=500)
    c.wait_until_deleted("~q")
