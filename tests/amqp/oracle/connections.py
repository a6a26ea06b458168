"""The handshake, frames, heartbeats, and opening and closing channels."""

import contextlib
import struct
import time

from . import codec
from .client import Play, script


def answer_to_header(play: Play, header: bytes) -> None:
    c = play.socket()
    c.socket.sendall(header)
    play.note(repr(c.read(8)))
    c.receive()


@script
def header_of_another_version(play: Play) -> None:
    answer_to_header(play, b"AMQP\x00\x00\x09\x02")


@script
def header_of_another_protocol(play: Play) -> None:
    answer_to_header(play, b"GET / HT")


@script
def handshake(play: Play) -> None:
    c = play.socket()
    start = c.greet()
    properties = start.pop("properties")
    play.note(f"properties {sorted(properties)}")
    for name, value in sorted(properties["capabilities"].items()):
        play.note(f"capability {name} {value.value}")
    play.note(f"mechanisms {sorted(start.pop('mechanisms').split())}")
    c.note(start)
    c.call("connection.start-ok", 0, mechanism="PLAIN", response=b"\0guest\0guest", locale="en_US")
    c.tune()
    c.call("connection.open", 0, vhost="/")
    c.call("connection.close", 0, code=200)


@script
def login_with_amqplain(play: Play) -> None:
    play.socket().start("AMQPLAIN", codec.encode("F", {"LOGIN": "guest", "PASSWORD": "guest"})[4:])


@script
def wrong_password(play: Play) -> None:
    play.socket().start(response=b"\0guest\0wrong")


@script
def wrong_password_without_the_capability(play: Play) -> None:
    play.socket().start(response=b"\0guest\0wrong", capabilities={})


@script
def unknown_mechanism(play: Play) -> None:
    play.socket().start("NONE")


@script
def unknown_vhost(play: Play) -> None:
    c = play.socket()
    c.start()
    c.tune()
    c.call("connection.open", 0, vhost="missing")


def open_tuned(play: Play, **tuning: int) -> None:
    c = play.socket()
    c.start()
    c.tune(**tuning)
    c.frame_bytes = 4096
    c.call("connection.open", 0, vhost="/")


@script
def frame_max_too_small(play: Play) -> None:
    open_tuned(play, frame_max=4095)


@script
def frame_max_of_4096(play: Play) -> None:
    open_tuned(play, frame_max=4096)


@script
def frame_max_too_large(play: Play) -> None:
    open_tuned(play, frame_max=131_073)


@script
def frame_max_unlimited(play: Play) -> None:
    open_tuned(play, frame_max=0)


@script
def channel_max_too_large(play: Play) -> None:
    open_tuned(play, channel_max=2048)


@script
def channel_max_unlimited(play: Play) -> None:
    open_tuned(play, channel_max=0)


@script
def channel_above_channel_max(play: Play) -> None:
    c = play.connect(channel_max=2)
    c.call("channel.open", 2)
    c.call("channel.open", 3)


@script
def silent_client_gets_heartbeats_and_is_dropped(play: Play) -> None:
    c = play.connect(heartbeat=2)
    since = time.monotonic()
    with contextlib.suppress(EOFError, ConnectionError):
        c.receive()
    play.note(f"heartbeats: {c.heartbeats > 0}, dropped after two timeouts: {time.monotonic() - since > 3.5}")


@script
def any_frame_counts_as_a_heartbeat(play: Play) -> None:
    c = play.connect(heartbeat=2)
    for _ in range(35):
        c.publish("~nowhere")
        time.sleep(0.2)
    c.call("basic.qos")


@script
def frame_8_bytes_above_frame_max(play: Play) -> None:
    c = play.connect(frame_max=8192)
    c.declare()
    c.send("basic.publish", key="~q")
    c.send_frame(codec.HEADER, 1, codec.encode_header(8192, {}))
    c.send_frame(codec.BODY, 1, b"x" * 8192)
    c.drain("~q", 1)


@script
def frame_9_bytes_above_frame_max(play: Play) -> None:
    c = play.connect(frame_max=8192)
    c.send("basic.publish", key="~q")
    c.send_frame(codec.HEADER, 1, codec.encode_header(8193, {}))
    c.send_frame(codec.BODY, 1, b"x" * 8193)
    c.receive()


def answer_to_frames(play: Play, *frames: bytes) -> None:
    c = play.connect()
    c.socket.sendall(b"".join(frames))
    c.receive()


PUBLISH = codec.frame(codec.METHOD, 1, codec.encode_method("basic.publish", {}))
QOS = codec.frame(codec.METHOD, 1, codec.encode_method("basic.qos", {}))
HEADER = codec.frame(codec.HEADER, 1, codec.encode_header(2, {}))


@script
def wrong_frame_end(play: Play) -> None:
    answer_to_frames(play, QOS[:-1] + b"\0")


@script
def unknown_frame_type(play: Play) -> None:
    answer_to_frames(play, codec.frame(9, 1, b""))


@script
def truncated_method(play: Play) -> None:
    answer_to_frames(play, codec.frame(codec.METHOD, 1, struct.pack(">HHB", 60, 10, 0)))


@script
def heartbeat_on_a_channel(play: Play) -> None:
    answer_to_frames(play, codec.frame(codec.HEARTBEAT, 1, b""))


@script
def header_without_a_method(play: Play) -> None:
    answer_to_frames(play, HEADER)


@script
def body_without_a_header(play: Play) -> None:
    answer_to_frames(play, PUBLISH, codec.frame(codec.BODY, 1, b"ab"))


@script
def method_instead_of_a_header(play: Play) -> None:
    answer_to_frames(play, PUBLISH, QOS)


@script
def method_instead_of_a_body(play: Play) -> None:
    answer_to_frames(play, PUBLISH, HEADER, QOS)


@script
def method_on_a_closed_channel(play: Play) -> None:
    play.connect().call("basic.qos", 2)


@script
def second_channel_open(play: Play) -> None:
    play.connect().call("channel.open")


@script
def closing_channel_drops_methods(play: Play) -> None:
    c = play.connect()
    c.call("basic.get", queue="~missing")
    c.send("queue.declare", queue="~q")
    c.publish("~q")
    c.send("channel.close-ok")
    c.call("channel.open")
    c.refused("queue.declare", queue="~q", passive=True)


@script
def both_sides_close_a_channel(play: Play) -> None:
    c = play.connect()
    c.call("basic.get", queue="~missing")
    c.call("channel.close", code=200)
    c.send("channel.close-ok")
    c.call("channel.open", 2)


@script
def frames_after_connection_close(play: Play) -> None:
    c = play.connect()
    c.call("connection.close", 0, code=200)
    for _ in range(100):
        c.publish("~nowhere")
    play.note("the socket takes them")


@script
def name_that_is_not_utf8(play: Play) -> None:
    play.connect().call("queue.declare", queue=b"\xff\xfe")


@script
def immediate(play: Play) -> None:
    method = codec.encode_method("basic.publish", {"immediate": True})
    answer_to_frames(play, codec.frame(codec.METHOD, 1, method), HEADER, codec.frame(codec.BODY, 1, b"ab"))


@script
def prefetch_size(play: Play) -> None:
    play.connect().call("basic.qos", size=1)


@script
def channel_flow(play: Play) -> None:
    c = play.connect()
    c.call("channel.flow", active=True)
    c.call("channel.flow", active=False)


@script
def recover_without_requeue(play: Play) -> None:
    play.connect().call("basic.recover", requeue=False)
