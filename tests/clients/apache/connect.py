"""Settings and REST calls of Kafka Connect's distributed workers."""

import http.client
import json

from apache.jvm import WAIT_S

WORKER = "org.apache.kafka.connect.cli.ConnectDistributed"
SETTINGS = """\
bootstrap.servers={broker}
listeners=http://{rest}
group.id=connect
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=connect-configs
config.storage.replication.factor=1
offset.storage.topic=connect-offsets
offset.storage.replication.factor=1
offset.storage.partitions=2
status.storage.topic=connect-status
status.storage.replication.factor=1
status.storage.partitions=2
offset.flush.interval.ms=200
offset.flush.timeout.ms=60000
task.shutdown.graceful.timeout.ms=60000
session.timeout.ms=60000
scheduled.rebalance.max.delay.ms=0
plugin.discovery=service_load
"""


def rest(address, method, path, body=None):
    """The worker's answer; empty while it starts or rebalances."""
    connection = http.client.HTTPConnection(address, timeout=WAIT_S)
    try:
        connection.request(method, f"/connectors/{path}", body and json.dumps(body), {"Content-Type": "application/json"})
        response = connection.getresponse()
        answer = response.read()
    except ConnectionError:
        return {}
    finally:
        connection.close()
    assert response.status != http.HTTPStatus.BAD_REQUEST, answer
    return json.loads(answer) if response.status < http.HTTPStatus.MULTIPLE_CHOICES else {}
