"""Tests that import a framework. `test_frameworks.py` runs them with the Python of `newest/` and of `older/`."""

# No test waits for something that does not come, so this only ends a failing one.
WAIT_SECONDS = 40


def url(port: int) -> str:
    return f"amqp://guest:guest@127.0.0.1:{port}/"
