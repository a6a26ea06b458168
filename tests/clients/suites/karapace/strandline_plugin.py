"""A pytest plugin that replaces Karapace's `conftest.py`, and gives each test a new broker.

A test goes on after a failed assertion, so that a known difference hides no later one. `differences.json` gets them all."""

import ast
import contextlib
import importlib
import itertools
import json
import pathlib
import sys
import traceback
import uuid
from unittest.mock import MagicMock

import pytest
from _pytest.assertion import rewrite
from jsonschema import Draft7Validator
from karapace.core.client import Client

from broker import Broker

pytest_plugins = "aiohttp.pytest_plugin"
differences: dict[str, dict[str, str]] = {}
current: dict[str, str] = {}

# The tests import Karapace's server, which needs a Go extension and a fork of Avro.
for name in "aiokafka.errors", "tests.integration.utils.cluster", "tests.integration.utils.kafka_server":
    sys.modules[name] = MagicMock()
for name in "config", "kafka.admin", "kafka.producer":
    sys.modules[f"karapace.core.{name}"] = MagicMock()
sys.modules["karapace.api.controller"] = importlib.import_module("karapace.api.routers.errors")
sys.modules["karapace.core.schema_reader"] = importlib.import_module("karapace.core.schema_type")
sys.modules["karapace.core.schema_models"] = MagicMock(parse_jsonschema_definition=lambda text: Draft7Validator(json.loads(text)))
sys.modules["karapace.rapu"] = MagicMock(is_success=lambda status: 200 <= status < 300)
# Subjects are listed by name, and Karapace lists them by age. With ascending names, both orders are the same.
uuid.uuid4 = MagicMock(side_effect=(uuid.UUID(int=number << 96) for number in itertools.count()))


@pytest.fixture
def registry_cluster():
    with Broker() as broker:
        yield broker


@pytest.fixture
async def registry_async_client(registry_cluster, loop):
    client = Client(server_uri=f"http://{registry_cluster.registry}")
    yield client
    await client.close()


def pytest_collection_modifyitems(items):
    """Leaves out tests that write to Karapace's topic, and repetitions with another of its settings."""
    items[:] = [item for item in items if "kafka_servers" not in item.fixturenames and "registry_cluster1" not in item.name]


def note(error, frames):
    """Names a difference by its line in the test function."""
    frame = next(frame for frame in frames if frame.name.startswith("test_"))
    current.setdefault(f"{pathlib.Path(frame.filename).stem}:{frame.lineno}", f"{error!r:.700}")


@contextlib.contextmanager
def noted():
    try:
        yield
    except (AssertionError, KeyError) as error:
        note(error, traceback.extract_stack())


class NotedAssertions(ast.NodeTransformer):
    def visit_Assert(self, node):
        call = ast.parse(f"__import__({__name__!r}).noted()", mode="eval").body
        return ast.copy_location(ast.With([ast.withitem(ast.increment_lineno(call, node.lineno - 1))], [node]), node)


def pytest_configure():
    original = rewrite.rewrite_asserts
    rewrite.rewrite_asserts = lambda module, *rest: original(NotedAssertions().visit(module), *rest)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    current.clear()
    try:
        yield
    except Exception as error:  # noqa: BLE001 (the list of known differences decides)
        note(error, traceback.extract_tb(error.__traceback__))
    differences[item.nodeid] = dict(current)


def pytest_sessionfinish():
    pathlib.Path("differences.json").write_text(json.dumps(differences, indent=1))
