"""The main loop of the Python drivers: one command per input line, one response per output line. See `../driver.py`."""

import json
import sys


def serve(driver, code_of=lambda error: type(error).__name__):
    """Answers until stdin ends. `driver` has a method for each command that its client can carry out."""
    for line in sys.stdin:
        command = json.loads(line)
        print(json.dumps(answer(driver, command.pop("do"), command, code_of)), flush=True)


def answer(driver, name, arguments, code_of):
    method = getattr(driver, name, None)
    if method is None:
        return error_of("NOT_IN_CLIENT", f"it has no {name}")
    try:
        return method(**arguments) or {}
    except NotImplementedError as lack:
        return error_of("NOT_IN_CLIENT", str(lack))
    except Exception as error:  # noqa: BLE001 (the scenario decides whether it is a failure)
        return error_of(code_of(error), str(error))


def error_of(code, message):
    return {"error": {"code": code, "message": message}}


def to_bytes(text):
    """Bytes are encoded as text, one character per byte. Null stays null."""
    return None if text is None else text.encode("latin-1")


def to_text(data):
    return None if data is None else bytes(data).decode("latin-1")


def record_of(partition, offset, timestamp, key, value, headers):
    """A consumed record in the driver protocol's format."""
    return {
        "partition": partition,
        "offset": offset,
        "timestamp": timestamp,
        "key": to_text(key),
        "value": to_text(value),
        "headers": [[name, to_text(data)] for name, data in headers or []],
    }
