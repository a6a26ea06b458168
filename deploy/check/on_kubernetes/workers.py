"""Uses what needs worker processes in the brokers' containers: the schema registry and a transform."""

import json
import ssl
from urllib.request import Request

from . import records
from .deployment import INPUT_REFUSED, Deployment
from .security import add_user, wait_for_status
from .steps import NotYet, eventually, expect, output_of

SCHEMA = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}
RECORDS = 100


def check_registry(deployment: Deployment) -> None:
    """A topic's writer registers a schema through the service, and reads it from each broker. Anonymous clients cannot."""
    add_user(deployment, "shop")
    deployment.in_pod("security", "allow", "shop", "write", "topic", "orders")
    token = json.loads(deployment.in_pod("security", "token", "create", "shop", "--json"))["token"]
    headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
    context = ssl.create_default_context(cadata=deployment.in_pod("security", "ca"))
    url = f"https://strandline.{deployment.namespace}.svc:8081/subjects/orders-value/versions"
    body = json.dumps({"schema": json.dumps(SCHEMA)}).encode()
    schema_id = json.loads(wait_for_status(Request(url, body, headers), 200, context))["id"]
    for pod in deployment.settled():
        url = f"https://{deployment.host_of(pod)}:8081/schemas/ids/{schema_id}/schema"
        found = json.loads(wait_for_status(Request(url, headers=headers), 200, context))
        expect(f"the schema at {pod.name}", found, SCHEMA)
        wait_for_status(Request(url), 401, context)


def check_transform(deployment: Deployment) -> None:
    """A transform with three lanes writes half of each even number, once."""
    deployment.create_topic("whole", "--partitions=3")
    records.write(deployment, "whole", 2 * RECORDS)
    create = ["transform", "create", "halve", "--from=whole", "--to=halves", "--start=earliest", "--yes"]
    # An attempt that timed out may have created it.
    output_of([*deployment.strand_command, *create, "select(. % 2 == 0) / 2 | floor"], good_statuses=(0, INPUT_REFUSED))

    def attempt() -> None:
        found = len(deployment.strand("consume", "halves", "--from-beginning", "--until-end", "--read-committed").splitlines())
        if found < RECORDS:
            raise NotYet(f"{found} of {RECORDS} outputs: {deployment.strand('transform', 'describe', 'halve')}")

    eventually(attempt)
    records.read_back(deployment, "halves", RECORDS, "--read-committed")
