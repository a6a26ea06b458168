"""Publishing: exchanges of each type, returns, confirms, transactions, and what a message may contain."""

from typing import Any

from . import codec
from .client import Connection, Play, script
from .codec import Typed


def bound(c: Connection, queue: str, key: str = "", exchange: str = "~x", arguments: codec.Fields | None = None) -> None:
    c.declare(queue)
    c.call("queue.bind", queue=queue, exchange=exchange, key=key, arguments=arguments)


def note_routes(c: Connection, messages: list[dict[str, Any]], queues: list[str]) -> None:
    """Publishes to `~x`, each with its index as the body, and notes which messages each queue has."""
    c.call("tx.select")
    for at, message in enumerate(messages):
        defaults: codec.Fields = {"key": "", "body": str(at).encode(), "exchange": "~x"}
        c.publish(**defaults | message)
    c.call("tx.commit")
    for queue in queues:
        bodies = []
        c.send("basic.get", queue=queue, no_ack=True)
        while (answer := c.read_answer())["method"] == "basic.get-ok":
            bodies.append(answer["body"].decode())
            c.send("basic.get", queue=queue, no_ack=True)
        c.play.note(f"{queue}: {' '.join(bodies)} {answer['method']}")


@script
def direct_exchange(play: Play) -> None:
    c = play.connect()
    c.call("exchange.declare", exchange="~x", type="direct")
    for queue, key in [("~a", "one"), ("~a", "two"), ("~b", "two"), ("~b", ""), ("~b", "gone")]:
        bound(c, queue, key)
    c.call("queue.unbind", queue="~b", exchange="~x", key="gone")
    note_routes(c, [{"key": key} for key in ("one", "two", "", "gone", "ONE")], ["~a", "~b"])


@script
def topic_exchange(play: Play) -> None:
    c = play.connect()
    c.call("exchange.declare", exchange="~x", type="topic")
    patterns = ["", "#", "*", "a", "a.*", "a.#", "#.c", "a.#.c", "*.*", "#.#", "*.#.*", "a..c", "a*", "#.b.#", "."]
    for pattern in patterns:
        bound(c, "~" + pattern, pattern)
    keys = ["", "a", "a.b", "a.c", "a.b.c", "a.b.b.c", "a..c", ".", "a.", "a*", "b", "*", "#"]
    note_routes(c, [{"key": key} for key in keys], ["~" + pattern for pattern in patterns])


@script
def headers_exchange(play: Play) -> None:
    c = play.connect()
    c.call("exchange.declare", exchange="~x", type="headers")
    wanted = {"a": 1, "b": "two", "x-c": True}
    tables = {f"~{mode}": wanted | {"x-match": mode} for mode in ("all", "any", "all-with-x", "any-with-x")}
    tables |= {"~default": wanted, "~empty": {}, "~empty-any": {"x-match": "any"}, "~present": {"a": None}}
    for queue, table in tables.items():
        bound(c, queue, arguments=table)
    c.refused("queue.bind", queue="~all", exchange="~x", arguments={"x-match": "some"})
    headers = [{}, {"a": 1}, {"a": Typed("l", 1), "b": "two"}, wanted, {"x-c": True}, {"a": "1"}, {"a": 2, "b": "two"}]
    note_routes(c, [{}, *({"headers": table} for table in headers)], list(tables))


@script
def exchanges_bound_in_a_loop(play: Play) -> None:
    c = play.connect()
    c.call("exchange.declare", exchange="~x", type="fanout")
    c.call("exchange.declare", exchange="~y", type="direct", internal=True)
    c.call("exchange.bind", source="~x", destination="~y")
    c.call("exchange.bind", source="~y", destination="~x", key="k")
    bound(c, "~both")
    bound(c, "~both", "k", "~y")
    bound(c, "~inner", "k", "~y")
    note_routes(c, [{"key": "k"}, {"key": "other"}], ["~both", "~inner"])


@script
def alternate_exchange(play: Play) -> None:
    c = play.connect()
    c.call("exchange.declare", exchange="~x", type="direct", arguments={"alternate-exchange": "~y"})
    c.publish("k", exchange="~x", mandatory=True)
    c.receive()
    c.call("exchange.declare", exchange="~y", type="fanout")
    bound(c, "~q", "k")
    bound(c, "~rest", exchange="~y")
    note_routes(c, [{"key": "k"}, {"key": "other", "mandatory": True}], ["~q", "~rest"])
    c.note_early()


@script
def jms_selectors(play: Play) -> None:
    c = play.connect()
    c.call("exchange.declare", exchange="~x", type="x-jms-topic")
    color, size = "{'ident',<<\"color\">>}", "{'ident',<<\"size\">>}"
    selectors = {
        "~equal": f"{{'=',{color},<<\"red\">>}}",
        "~not": f"{{'not',{{'=',{color},<<\"red\">>}}}}",
        "~null": f"{{'is_null',{color}}}",
        "~like": f"{{'like',{color},<<\"r_d%\">>,'no_escape'}}",
        "~in": f'{{\'in\',{color},[<<"red">>,<<"blue">>]}}',
        "~between": f"{{'between',{size},2,4}}",
        "~sum": f"{{'>',{{'+',{size},1}},3.5}}",
        "~or": f"{{'or',{{'=',{color},<<\"blue\">>}},{{'<',{size},2}}}}",
    }
    for queue, selector in selectors.items():
        bound(c, queue, arguments={"rjms_erlang_selector": selector + "."})
    headers = [{"color": "red", "size": 3}, {"color": "blue"}, {"size": 1}, {"color": "reddish", "size": 4.5}]
    note_routes(c, [{"headers": table} for table in headers], list(selectors))


@script
def cc_and_bcc(play: Play) -> None:
    c = play.connect()
    for queue in ("~a", "~b", "~c"):
        c.declare(queue)
    c.publish("~a", headers={"CC": ["~b", "~a"], "BCC": ["~c"]})
    for queue in ("~a", "~b", "~c"):
        c.drain(queue, 1)
    c.publish("~a", headers={"CC": "~b"})
    c.reopen()


@script
def publish_to_a_missing_or_internal_exchange(play: Play) -> None:
    c = play.connect()
    c.publish("", exchange="~x")
    c.reopen()
    c.call("exchange.declare", exchange="~x", type="fanout", internal=True)
    c.publish("", exchange="~x")
    c.reopen()


@script
def return_precedes_the_confirm(play: Play) -> None:
    c = play.connect()
    c.declare()
    c.call("confirm.select")
    c.publish("~nowhere", b"back", mandatory=True, message_id="1")
    c.receive(2)
    c.publish("~nowhere")
    c.receive()
    c.publish("~q", mandatory=True, delivery_mode=2)
    c.receive()
    c.call("confirm.select")
    c.publish("~q")
    c.receive()


@script
def properties_and_every_field_type(play: Play) -> None:
    c = play.connect()
    c.declare()
    headers: codec.Fields = {letter: Typed(letter, 7) for letter in "bBsuIilfdT"}
    headers |= {"t": True, "D": Typed("D", (2, 314)), "S": "é", "x": b"\0\xff", "V": None, "A": [1, ["a"]], "F": {"k": {}}}
    texts: codec.Fields = {
        name: name for name in ("content_type", "content_encoding", "correlation_id", "reply_to", "message_id", "type")
    }
    numbers: codec.Fields = {"delivery_mode": 2, "priority": 3, "timestamp": 1_700_000_000}
    c.publish("~q", headers=headers, expiration="600000", user_id="guest", app_id="oracle", **texts | numbers)
    c.drain("~q", 1)


@script
def body_sizes(play: Play) -> None:
    c = play.connect(frame_max=8192)
    c.declare("~q", b"", b"a" * 8184, b"b" * 8185, b"0123456789" * 30_000)
    c.drain("~q", 4)


@script
def body_above_16_mib(play: Play) -> None:
    c = play.connect()
    c.publish("~nowhere", bytes((16 << 20) + 1))
    c.reopen()


@script
def invalid_properties(play: Play) -> None:
    c = play.connect()
    c.declare()
    for expiration in ("abc", "-1", "1s"):
        c.publish("~q", expiration=expiration)
        c.reopen()
    c.publish("~q", user_id="other")
    c.reopen()
    c.drain("~q", 0)


@script
def confirms_and_transactions_exclude_each_other(play: Play) -> None:
    c = play.connect()
    c.refused("tx.commit")
    c.refused("tx.rollback")
    c.call("tx.select")
    c.refused("confirm.select")
    c.call("confirm.select")
    c.refused("tx.select")


@script
def transaction(play: Play) -> None:
    c = play.connect()
    c.declare("~q", b"1", b"2")
    c.call("tx.select")
    c.publish("~q", b"rolled back")
    c.call("basic.get", queue="~q")
    c.send("basic.ack", tag=1)
    c.call("tx.rollback")
    c.publish("~q", b"committed")
    c.publish("~nowhere", mandatory=True)
    c.call("basic.get", queue="~q")
    c.call("basic.get", queue="~q")
    c.note_early()
    c.send("basic.ack", tag=1)
    c.call("tx.commit")
    c.receive()
    c.send("basic.ack", tag=2)
    c.call("channel.close", code=200)
    c.call("channel.open")
    c.drain("~q", 2)


@script
def direct_reply_to(play: Play) -> None:
    client, server = play.connect(), play.connect()
    replies = "amq.rabbitmq.reply-to"
    server.declare()
    client.refused("basic.consume", queue=replies)
    client.publish("~q", reply_to=replies)
    client.reopen()
    client.call("basic.consume", queue=replies, consumer="c", no_ack=True)
    client.publish("~q", b"request", reply_to=replies)
    server.wait_for("~q", messages=1)
    address = server.call("basic.get", queue="~q", no_ack=True)["reply_to"]
    server.call("queue.declare", queue=address, passive=True)
    server.publish(address, b"reply")
    client.receive()
    client.refused("basic.consume", queue=replies, consumer="d", no_ack=True)
