"""The test scenarios. Runs inside the cluster's network, with the arguments PROGRAM DIRECTORY [SCENARIO...].

Nothing here asserts how long something takes: the machine may be busy.
"""

import contextlib
import json
import os
import signal
import sys
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from skips import list_skip

from . import records, security, workers
from .deployment import CHECKOUT, CURRENT, LAST_RELEASE, Deployment, Overlay, Pod
from .helm import Release
from .kafka_metadata import Address, advertised_brokers
from .steps import Failure, NotYet, eventually, expect, run, say, step

MANY_PARTITIONS = int(os.environ.get("STRAND_TEST_PARTITIONS", "200"))
FIRST_NODE_PORT = 30090
LARGER_VOLUME = "20Gi"
# A drained broker must serve this many more records. They span about 25 polls of its hook; a faulty hook exits at the first.
RECORDS_WHILE_DRAINED = 5 * records.RECORDS_PER_SECOND


def main(program: str, directory: Path, chosen: list[str]) -> int:
    scenarios: dict[str, tuple[Callable[[Any], None], Deployment]] = {
        "readme": (readme, Release("strandline", program, directory)),
        "fresh": (fresh_cluster, Deployment("fresh", program, directory)),
        "upgraded": (upgraded_cluster, Deployment("upgraded", program, directory)),
        "helm-fresh": (fresh_release, Release("helm-fresh", program, directory, release="queue")),
        "helm-grown": (grown_release, Release("helm-grown", program, directory)),
        "helm-upgraded": (upgraded_release, Release("helm-upgraded", program, directory)),
    }
    for scenario, deployment in [scenarios[name] for name in chosen or scenarios]:
        try:
            scenario(deployment)
            deployment.remove()
        except Failure as failure:
            deployment.print_state()
            say(f"FAILED: {failure}")
            return 1
    return 0


def readme(release: Release) -> None:
    """The README's first example, and then its commands for the first users, word for word."""
    blocks = [block.partition("```")[0] for block in (CHECKOUT / "docs/operate/kubernetes.md").read_text().split("```sh\n")[1:]]
    users = [block for block in blocks if "in_pod security" in block]
    with step("follow the README"):
        script = f"cd {CHECKOUT}\n{blocks[0]}cd {release.directory}\n{''.join(users)}"
        ran = run(["bash", "-o", "pipefail", "-exc", script])
        if ran.returncode != 0:
            raise Failure(f"a command of the README fails: {ran.stderr}")
        release.kubectl("get", "secret", "strandline-metrics")


def fresh_cluster(deployment: Deployment) -> None:
    """The current build forms a closed cluster, runs workers, survives crashes, and hosts many partitions."""
    with step("apply"):
        deployment.submit(Overlay(CURRENT, components=("require-tls",)))
        deployment.create_cluster_key()
        deployment.settled()
    with step("refuse anonymous clients, and create users"):
        security.check_anonymous_clients_are_refused(deployment, "TLS_REQUIRED")
        security.log_in_as_new_admin(deployment)
        security.check_scrape(deployment)
    with step("register a schema, and run a transform"):
        workers.check_registry(deployment)
        workers.check_transform(deployment)
    with step("crash two containers"):
        crash_two_containers(deployment)
    with step(f"a topic of {MANY_PARTITIONS} partitions"):
        fill_many_partitions(deployment)


def upgraded_cluster(deployment: Deployment) -> None:
    """An anonymous producer writes through the upgrade and all later operations. No record is lost or duplicated."""
    with step("apply the last release, and write"):
        deployment.submit(Overlay(LAST_RELEASE, settings={"insecure": True}))
        deployment.create_cluster_key()
        deployment.settled()
        deployment.create_topic("numbers", "--partitions=4")
        producer = records.Producer(deployment, "numbers")
        producer.catch_up()
    overlay = Overlay(CURRENT)
    updated = replace(overlay, settings={"default_partitions": 2}, components=("outside",))
    for name, action in (
        ("upgrade", lambda: deployment.apply(overlay)),
        ("delete a pod", lambda: delete_pod(deployment)),
        ("drain a node", lambda: drain_node(deployment)),
        ("scale to 4 and back", lambda: scale(deployment, overlay)),
        ("update a setting and add a listener, while a broker is away", lambda: update(deployment, updated, producer)),
        ("connect from outside", lambda: connect_from_outside(deployment)),
        ("ask for larger volumes", lambda: enlarge_volumes(deployment, updated)),
    ):
        with step(name):
            action()
            producer.catch_up()
    count = producer.finish()
    with step("close the cluster, and require TLS"):
        close(deployment, replace(updated, storage=LARGER_VOLUME))
    with step(f"read {count} records back"):
        records.read_back(deployment, "numbers", count)


def fresh_release(release: Release) -> None:
    """`helm install` alone gives a closed cluster. Its key, users and records outlast an upgrade and an uninstall."""
    overlay = Overlay(CURRENT, components=("require-tls",))
    with step("helm install, and write"):
        release.apply(overlay)
        security.check_anonymous_clients_are_refused(release, "TLS_REQUIRED")
        security.log_in_as_new_admin(release)
        security.check_scrape(release)
        records.write(release, "numbers", 1000)
    with step("helm upgrade with a setting, on the last broker first"):
        release.check_refused(replace(overlay, replicas=2), "would stop broker 2")
        update_last_first(release, replace(overlay, settings={"default_partitions": 2}))
        check_default_partitions(release, 2)
    reinstall(release, overlay, 1000)
    with step("refuse a new key for these volumes"):
        release.uninstall()
        release.kubectl("delete", "secret", f"{release.name}-cluster-key", "--ignore-not-found")
        release.check_refused(overlay, "holds an earlier cluster")


def update_last_first(deployment: Deployment, overlay: Overlay) -> None:
    def set_partition(partition: int) -> None:
        patch = {"spec": {"updateStrategy": {"rollingUpdate": {"partition": partition}}}}
        deployment.kubectl("patch", "statefulset", deployment.name, f"--patch={json.dumps(patch)}")

    set_partition(2)
    deployment.submit(overlay)
    deployment.kubectl("rollout", "status", f"statefulset/{deployment.name}")
    updated = deployment.kubectl("get", "statefulset", deployment.name, "--output=jsonpath={.status.updatedReplicas}")
    expect("the brokers that are updated first", updated, "1")
    set_partition(0)
    deployment.settled()


def grown_release(release: Release) -> None:
    """A single broker gets two more. Then it loses its volume, and rejoins them instead of founding another cluster."""
    with step("helm install one broker, and add two"):
        release.apply(Overlay(CURRENT, replicas=1, values={"initialBrokers": 1}))
        release.check_refused(Overlay(CURRENT), "first upgrade with replicas=1 and initialBrokers=3")
        release.apply(Overlay(CURRENT, replicas=1))
        first = release.apply(Overlay(CURRENT))[0]
        security.log_in_as_new_admin(release)
        release.create_topic("numbers", "--replication-factor=3")
        records.write(release, "numbers", 100)
    with step("replace the volume of broker 0"):
        release.kubectl("delete", "pvc", f"data-{first.name}", "--wait=false")
        release.kubectl("delete", "pod", first.name, "--wait=false")
        first = release.settled(replacing=frozenset([first.container_id]))[0]
        release.server = f"{release.host_of(first)}:7700"
        records.read_back(release, "numbers", 100)


def upgraded_release(release: Release) -> None:
    """Helm takes over what kustomize has installed of the last release. A producer writes through all but the uninstall."""
    with step("apply the last release, and write"):
        before = Deployment(release.namespace, release.program, release.directory.parent)
        before.submit(Overlay(LAST_RELEASE))
        before.create_cluster_key()
        before.settled()
        security.log_in_as_new_admin(release)
        release.create_topic("numbers", "--partitions=4")
        producer = records.Producer(release, "numbers")
        producer.catch_up()
    overlay = Overlay(CURRENT)
    with step("upgrade by helm install"):
        release.kubectl("delete", "statefulset", "strandline", "--cascade=orphan", "--ignore-not-found")
        release.submit(overlay, "--take-ownership")
        brokers = release.brokers_seen_by(release.settled()[0]).values()
        expect("the brokers' versions", [broker["version"] for broker in brokers], [CURRENT] * 3)
    with step("drain a node"):
        drain_node(release)
        producer.catch_up()
    with step("scale to 4 and back"):
        scale(release, overlay)
        producer.catch_up()
    reinstall(release, overlay, producer.finish())


def reinstall(release: Release, overlay: Overlay, count: int) -> None:
    with step("helm uninstall"):
        release.uninstall()
    with step(f"helm install again, and read {count} records back as the same user"):
        release.apply(overlay)
        records.read_back(release, "numbers", count)


def close(deployment: Deployment, overlay: Overlay) -> None:
    """The last steps of the README's upgrade. The rolling restart runs the preStop hooks in a closed cluster."""
    security.log_in_as_new_admin(deployment)
    deployment.in_pod("security", "close", "--yes")
    security.check_anonymous_clients_are_refused(deployment, "NOT_PROVEN", "NOT_ALLOWED")
    deployment.apply(replace(overlay, components=(*overlay.components, "require-tls")))
    security.check_anonymous_clients_are_refused(deployment, "TLS_REQUIRED")


def crash_two_containers(deployment: Deployment) -> None:
    """The page cache outlives containers, so no partition waits for an operator to accept a loss."""
    if not can_witness_page_cache(deployment.directory):
        list_skip("the crash of two containers", "it counts as a power cut where volumes are not on ext4, xfs or f2fs")
        return
    deployment.create_topic("cached", "--partitions=3", "--config=durability=page-cache")
    records.write(deployment, "cached", 1000)
    crashing = deployment.settled()[:2]
    for process in [pod.broker_process() for pod in crashing]:
        os.kill(process, signal.SIGKILL)
    deployment.settled(replacing=frozenset(pod.container_id for pod in crashing))
    records.read_back(deployment, "cached", 1000)


def can_witness_page_cache(directory: Path) -> bool:
    """As `filesystem_id` in crates/core/segment-log/src/disk/linux.rs."""
    device = directory.stat().st_dev
    name = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}").resolve().name
    return any(Path("/sys/fs", kind, name).exists() for kind in ("ext4", "xfs", "f2fs"))


def fill_many_partitions(deployment: Deployment) -> None:
    # Containers start with a limit of 1,024 open files. A debug build hosts too few partitions to hit it, so read the
    # limit.
    for pod in deployment.settled():
        limits = Path(f"/proc/{pod.broker_process()}/limits").read_text().splitlines()
        ((soft, hard),) = [limit.split()[3:5] for limit in limits if limit.startswith("Max open files")]
        expect(f"the soft limit of open files in {pod.name}", soft, hard)
    deployment.create_topic("many", f"--partitions={MANY_PARTITIONS}")
    records.write(deployment, "many", 5 * MANY_PARTITIONS)
    records.read_back(deployment, "many", 5 * MANY_PARTITIONS)
    deployment.settled()


def delete_pod(deployment: Deployment) -> None:
    pod = deployment.settled()[1]
    deployment.kubectl("delete", "pod", pod.name, "--wait=false")
    deployment.settled(replacing=frozenset([pod.container_id]))


def drain_node(deployment: Deployment) -> None:
    node = deployment.settled()[0].node
    assert node, "a ready pod has a node"
    deployment.kubectl("drain", node, "--pod-selector=app.kubernetes.io/name=strandline")
    expect(f"pods left on {node}", [pod.name for pod in deployment.settled() if pod.node == node], [])
    deployment.kubectl("uncordon", node)


def scale(deployment: Deployment, overlay: Overlay) -> None:
    def replicas_on_broker_3() -> int:
        brokers = json.loads(deployment.strand("cluster", "describe", "--json"))["brokers"]
        return sum(broker["replicas"] for broker in brokers if broker["id"] == 3)

    def rebalance() -> None:
        # The broker that plans the moves may have had no contact with the new one yet.
        deployment.strand("cluster", "rebalance", "--wait")
        if replicas_on_broker_3() == 0:
            raise NotYet("a rebalance moves nothing to broker 3")

    deployment.apply(replace(overlay, replicas=4))
    eventually(rebalance)
    deployment.strand("cluster", "decommission", "3", "--yes", "--wait")
    deployment.apply(replace(overlay, values={"decommissioned": [3]}))
    deployment.kubectl("delete", "pvc", "data-strandline-3", "--ignore-not-found")


def update(deployment: Deployment, updated: Overlay, producer: records.Producer) -> None:
    """The update starts at broker 2, whose preStop hook holds it up until broker 0 is back."""
    away, staying, stopping = deployment.settled()
    with frozen(away):
        # A hook that starts before broker 0 is detected as unreachable correctly lets its broker stop.
        eventually(lambda: check_unreachable(deployment, 0, seen_by=[staying, stopping]))
        deployment.submit(updated)
        eventually(lambda: check_drained(deployment, 2, stopping))
        producer.catch_up(further=RECORDS_WHILE_DRAINED)
        if stopping.process_of("cluster", "drain") is None:
            raise Failure(f"the preStop hook of {stopping.name} has ended while {away.name} is away")
    deployment.settled()
    check_default_partitions(deployment, 2)


def check_default_partitions(deployment: Deployment, wanted: int) -> None:
    deployment.create_topic("by-default")
    partitions = json.loads(deployment.strand("topic", "describe", "by-default", "--json"))["partitions"]
    expect("partitions of a topic created after the update", len(partitions), wanted)


@contextlib.contextmanager
def frozen(pod: Pod) -> Iterator[None]:
    """Suspends the broker. This simulates a network partition without affecting other pods on its node."""
    process = pod.broker_process()
    os.kill(process, signal.SIGSTOP)
    try:
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(process, signal.SIGCONT)


def check_unreachable(deployment: Deployment, broker: int, seen_by: list[Pod]) -> None:
    for pod in seen_by:
        if (state := deployment.brokers_seen_by(pod)[broker]["state"]) != "unreachable":
            raise NotYet(f"{pod.name} describes broker {broker} as {state}")


def check_drained(deployment: Deployment, broker: int, pod: Pod) -> None:
    """Passes once the hook waits only for the quorum. Fails without retry if the broker has stopped."""
    if pod.process_of("broker") is None:
        raise Failure(f"{pod.name} has stopped while the quorum needs it")
    found = deployment.brokers_seen_by(pod)[broker]
    if found["state"] != "drained" or found["leaders"] > 0:
        raise NotYet(f"broker {broker} is {found['state']} and leads {found['leaders']} partitions")


def connect_from_outside(deployment: Deployment) -> None:
    """A Kafka client receives the advertised addresses of the listener that it connected to."""
    pods = deployment.settled()
    outside = {broker: (str(pod.node_address), FIRST_NODE_PORT + broker) for broker, pod in enumerate(pods)}
    domain = f"{deployment.namespace}.svc"
    inside = {broker: (f"{pod.name}.strandline-brokers.{domain}", 9092) for broker, pod in enumerate(pods)}
    for listener in outside.values():
        wait_until_advertised(listener, outside)
    wait_until_advertised((f"strandline.{domain}", 9092), inside)


def wait_until_advertised(listener: Address, wanted: dict[int, Address]) -> None:
    def attempt() -> None:
        if (found := advertised_brokers(listener)) != wanted:
            raise NotYet(f"{listener} advertises {found}, not {wanted}")

    eventually(attempt)


def enlarge_volumes(deployment: Deployment, overlay: Overlay) -> None:
    """The StatefulSet accepts a new size without a restart. The claims are unchanged: these volumes cannot grow."""
    before = [pod.uid for pod in deployment.settled()]
    deployment.kubectl("delete", "statefulset", "strandline", "--cascade=orphan", "--ignore-not-found")
    after = [pod.uid for pod in deployment.apply(replace(overlay, storage=LARGER_VOLUME))]
    expect("pods after the StatefulSet was replaced", after, before)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], Path(sys.argv[2]), sys.argv[3:]))
