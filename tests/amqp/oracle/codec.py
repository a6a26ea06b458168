"""AMQP 0-9-1 frames. Shares nothing with the broker's codec, and encodes invalid values as readily as valid ones."""

import io
import struct
from typing import Any, NamedTuple

PROTOCOL_HEADER = b"AMQP\x00\x00\x09\x01"
METHOD, HEADER, BODY, HEARTBEAT = 1, 2, 3, 8

Fields = dict[str, Any]


class Typed(NamedTuple):
    """A table's value with an explicit type letter."""

    letter: str
    value: Any


# A field's type follows the colon: a format of `struct`, or s(hort string), S (long string), F (table), ? (bit).
CLOSE = "code:H text:s class_id:H method_id:H"
TUNE = "channel_max:H frame_max:I heartbeat:H"
EXCHANGE_BIND = "_:H destination:s source:s key:s no_wait:? arguments:F"
METHODS = {
    "connection.start": (10, 10, "major:B minor:B properties:F mechanisms:S locales:S"),
    "connection.start-ok": (10, 11, "properties:F mechanism:s response:S locale:s"),
    "connection.tune": (10, 30, TUNE),
    "connection.tune-ok": (10, 31, TUNE),
    "connection.open": (10, 40, "vhost:s _:s _:?"),
    "connection.open-ok": (10, 41, ""),
    "connection.close": (10, 50, CLOSE),
    "connection.close-ok": (10, 51, ""),
    "connection.blocked": (10, 60, ""),
    "connection.unblocked": (10, 61, ""),
    "channel.open": (20, 10, "_:s"),
    "channel.open-ok": (20, 11, ""),
    "channel.flow": (20, 20, "active:?"),
    "channel.flow-ok": (20, 21, "active:?"),
    "channel.close": (20, 40, CLOSE),
    "channel.close-ok": (20, 41, ""),
    "exchange.declare": (40, 10, "_:H exchange:s type:s passive:? durable:? auto_delete:? internal:? no_wait:? arguments:F"),
    "exchange.declare-ok": (40, 11, ""),
    "exchange.delete": (40, 20, "_:H exchange:s if_unused:? no_wait:?"),
    "exchange.delete-ok": (40, 21, ""),
    "exchange.bind": (40, 30, EXCHANGE_BIND),
    "exchange.bind-ok": (40, 31, ""),
    "exchange.unbind": (40, 40, EXCHANGE_BIND),
    "exchange.unbind-ok": (40, 51, ""),
    "queue.declare": (50, 10, "_:H queue:s passive:? durable:? exclusive:? auto_delete:? no_wait:? arguments:F"),
    "queue.declare-ok": (50, 11, "queue:s messages:I consumers:I"),
    "queue.bind": (50, 20, "_:H queue:s exchange:s key:s no_wait:? arguments:F"),
    "queue.bind-ok": (50, 21, ""),
    "queue.purge": (50, 30, "_:H queue:s no_wait:?"),
    "queue.purge-ok": (50, 31, "messages:I"),
    "queue.delete": (50, 40, "_:H queue:s if_unused:? if_empty:? no_wait:?"),
    "queue.delete-ok": (50, 41, "messages:I"),
    "queue.unbind": (50, 50, "_:H queue:s exchange:s key:s arguments:F"),
    "queue.unbind-ok": (50, 51, ""),
    "basic.qos": (60, 10, "size:I count:H is_global:?"),
    "basic.qos-ok": (60, 11, ""),
    "basic.consume": (60, 20, "_:H queue:s consumer:s no_local:? no_ack:? exclusive:? no_wait:? arguments:F"),
    "basic.consume-ok": (60, 21, "consumer:s"),
    "basic.cancel": (60, 30, "consumer:s no_wait:?"),
    "basic.cancel-ok": (60, 31, "consumer:s"),
    "basic.publish": (60, 40, "_:H exchange:s key:s mandatory:? immediate:?"),
    "basic.return": (60, 50, "code:H text:s exchange:s key:s"),
    "basic.deliver": (60, 60, "consumer:s tag:Q redelivered:? exchange:s key:s"),
    "basic.get": (60, 70, "_:H queue:s no_ack:?"),
    "basic.get-ok": (60, 71, "tag:Q redelivered:? exchange:s key:s messages:I"),
    "basic.get-empty": (60, 72, ""),
    "basic.ack": (60, 80, "tag:Q multiple:?"),
    "basic.reject": (60, 90, "tag:Q requeue:?"),
    "basic.recover": (60, 110, "requeue:?"),
    "basic.recover-ok": (60, 111, ""),
    "basic.nack": (60, 120, "tag:Q multiple:? requeue:?"),
    "confirm.select": (85, 10, "no_wait:?"),
    "confirm.select-ok": (85, 11, ""),
    "tx.select": (90, 10, ""),
    "tx.select-ok": (90, 11, ""),
    "tx.commit": (90, 20, ""),
    "tx.commit-ok": (90, 21, ""),
    "tx.rollback": (90, 30, ""),
    "tx.rollback-ok": (90, 31, ""),
}
NAMES = {(class_id, method_id): name for name, (class_id, method_id, _) in METHODS.items()}
PROPERTIES = (
    "content_type:s content_encoding:s headers:F delivery_mode:B priority:B correlation_id:s reply_to:s expiration:s "
    "message_id:s timestamp:Q type:s user_id:s app_id:s"
)
# The type letters of a table's values, and the field type of each.
VALUES = dict(zip("tbBsuIilfdTSxF", "BbBhHiIqfdQSSF", strict=True))


def frame(kind: int, channel: int, payload: bytes) -> bytes:
    return struct.pack(">BHI", kind, channel, len(payload)) + payload + b"\xce"


def encode_method(name: str, fields: Fields) -> bytes:
    """Fields that are not given are zero or empty."""
    class_id, method_id, layout = METHODS[name]
    if unknown := set(fields) - {key for key, _ in parse(layout)}:
        raise KeyError(f"{name} has no {unknown}")
    out, bits = bytearray(struct.pack(">HH", class_id, method_id)), 0
    for key, kind in parse(layout):
        if kind != "?":
            out += encode(kind, fields.get(key))
        elif bits == 0:
            out.append(bool(fields.get(key)))
        else:
            out[-1] |= bool(fields.get(key)) << bits
        bits = bits + 1 if kind == "?" else 0
    return bytes(out)


def decode_method(payload: bytes) -> tuple[str, Fields]:
    source = io.BytesIO(payload)
    name = NAMES[decode("H", source), decode("H", source)]
    fields, bits, byte = {}, 0, 0
    for key, kind in parse(METHODS[name][2]):
        if kind == "?" and bits == 0:
            byte = decode("B", source)
        fields[key] = bool(byte >> bits & 1) if kind == "?" else decode(kind, source)
        bits = bits + 1 if kind == "?" else 0
    return name, fields


def encode_header(body_bytes: int, properties: Fields) -> bytes:
    layout = parse(PROPERTIES)
    if unknown := set(properties) - {key for key, _ in layout}:
        raise KeyError(f"a message has no {unknown}")
    flags = sum(0x8000 >> at for at, (key, _) in enumerate(layout) if key in properties)
    values = b"".join(encode(kind, properties[key]) for key, kind in layout if key in properties)
    return struct.pack(">HHQH", 60, 0, body_bytes, flags) + values


def decode_header(payload: bytes) -> tuple[int, Fields]:
    source = io.BytesIO(payload)
    _, _, body_bytes, flags = struct.unpack(">HHQH", source.read(14))
    return body_bytes, {key: decode(kind, source) for at, (key, kind) in enumerate(parse(PROPERTIES)) if flags & 0x8000 >> at}


def parse(layout: str) -> list[tuple[str, str]]:
    return [(field[:-2], field[-1]) for field in layout.split()]


def encode(kind: str, value: Any) -> bytes:
    if kind == "F":
        return encode("S", b"".join(encode("s", key) + encode_value(item) for key, item in (value or {}).items()))
    if kind in "sS":
        data = value.encode() if isinstance(value, str) else value or b""
        return struct.pack(">B" if kind == "s" else ">I", len(data)) + data
    return struct.pack(">" + kind, value or 0)


def decode(kind: str, source: io.BytesIO) -> Any:
    if kind == "F":
        entries, table = nested(source), {}
        while entries.tell() < len(entries.getvalue()):
            key = decode("s", entries)
            table[key] = decode_value(entries)
        return table
    if kind in "sS":
        return source.read(decode("B" if kind == "s" else "I", source)).decode(errors="backslashreplace")
    return struct.unpack(">" + kind, source.read(struct.calcsize(">" + kind)))[0]


def encode_value(value: Any) -> bytes:
    plain = {bool: "t", int: "I", float: "d", str: "S", bytes: "x", dict: "F", list: "A", type(None): "V"}
    letter, value = value if isinstance(value, Typed) else (plain[type(value)], value)
    match letter:
        case "A":
            return b"A" + encode("S", b"".join(map(encode_value, value)))
        case "D":
            return b"D" + struct.pack(">BI", *value)
        case "V":
            return b"V"
        case _:
            return letter.encode() + encode(VALUES.get(letter, "S"), value)


def decode_value(source: io.BytesIO) -> Any:
    """Strings, tables and arrays are plain values; the others keep their type letter."""
    match letter := source.read(1).decode():
        case "A":
            items, array = nested(source), []
            while items.tell() < len(items.getvalue()):
                array.append(decode_value(items))
            return array
        case "D":
            return Typed("D", struct.unpack(">BI", source.read(5)))
        case "V":
            return None
        case "S" | "F":
            return decode(letter, source)
        case _:
            return Typed(letter, decode(VALUES[letter], source))


def nested(source: io.BytesIO) -> io.BytesIO:
    return io.BytesIO(source.read(decode("I", source)))
