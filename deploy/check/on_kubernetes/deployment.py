"""Deploys the base manifests in one namespace, with an overlay that speeds them up, and runs operator commands."""

import json
import os
import tomllib
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from .steps import Failure, NotYet, eventually, output_of, run

CHECKOUT = Path(__file__).resolve().parents[3]
MANIFESTS = CHECKOUT / "deploy/kubernetes"
# The name in the README. Nothing is pulled.
IMAGE = "registry.example.com/strandline"
# Tags of the images.
LAST_RELEASE = "69a3f76c"
CURRENT: str = tomllib.loads((CHECKOUT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
# Debug builds on a busy machine miss the default heartbeats, which would cause constant elections.
PATIENT_SETTINGS: dict[str, object] = {"election_timeout": "2400ms", "heartbeat_interval": "400ms"}
# The exit code of `strand` for, among others, a topic that exists.
INPUT_REFUSED = 4


@dataclass(frozen=True)
class Overlay:
    """What an operator changes between two applies."""

    tag: str
    replicas: int = 3
    # For strand.toml.
    settings: dict[str, object] = field(default_factory=dict)
    components: tuple[str, ...] = ()
    storage: str = "10Gi"
    # More values for Helm.
    values: dict[str, object] = field(default_factory=dict)


@dataclass(frozen=True)
class Pod:
    name: str
    uid: str
    revision: str
    is_ready: bool
    node: str | None
    node_address: str | None
    container_id: str | None

    def broker_process(self) -> int:
        """The process id of the broker."""
        if (process := self.process_of("broker")) is None:
            raise Failure(f"no broker runs in container {self.container_id} of {self.name}")
        return process

    def process_of(self, *arguments: str) -> int | None:
        """The process id of the `strand` whose arguments start with these, found by its container's control group."""
        command = "".join(f"{word}\0" for word in ("/strand", *arguments)).encode()
        for process in Path("/proc").glob("[0-9]*"):
            try:
                matches = (process / "cmdline").read_bytes().startswith(command)
                if matches and self.container_id and self.container_id in (process / "cgroup").read_text():
                    return int(process.name)
            except OSError:
                continue
        return None


class Deployment:
    def __init__(self, namespace: str, program: str, directory: Path, name: str = "strandline") -> None:
        self.namespace = namespace
        self.name = name
        self.program = program
        self.kubectl_command = ["kubectl", f"--namespace={namespace}"]
        self.server = f"{name}.{namespace}.svc:7700"
        # Arguments with credentials; without them commands are anonymous and plaintext.
        self.login: list[str] = []
        self.directory = directory / namespace
        self.directory.mkdir(exist_ok=True)

    @property
    def strand_command(self) -> list[str]:
        return [self.program, f"--server={self.server}", *self.login]

    def host_of(self, pod: Pod) -> str:
        return f"{pod.name}.{self.name}-brokers.{self.namespace}.svc"

    def kubectl(self, *arguments: str) -> str:
        return output_of([*self.kubectl_command, *arguments])

    def strand(self, *arguments: str) -> str:
        return output_of([*self.strand_command, *arguments])

    def in_pod(self, *arguments: str, good_statuses: Sequence[int] = (0,)) -> str:
        """Runs `strand` in the first broker's container, where it uses the admin socket."""
        return output_of([*self.kubectl_command, "exec", f"{self.name}-0", "--", "/strand", *arguments], good_statuses)

    def create_cluster_key(self) -> None:
        """Creates the Secret that the pods mount. The namespace must exist."""
        key = self.directory / "cluster.pem"
        output_of([self.program, "security", "key", f"--to={key}"])
        secret = self.directory / "secret.json"
        create = ["create", "secret", "generic", "strandline-cluster-key", f"--from-file={key}"]
        # Unlike `create`, `apply` is safe to repeat.
        secret.touch(mode=0o600)
        secret.write_text(self.kubectl(*create, "--dry-run=client", "--output=json"))
        self.kubectl("apply", f"--filename={secret}")

    def brokers_seen_by(self, pod: Pod) -> dict[int, dict[str, Any]]:
        """The brokers by id, from a single request to this pod: the service may route to a broker that is down."""
        ran = run([self.program, f"--server={self.host_of(pod)}:7700", *self.login, "cluster", "describe", "--json"])
        if ran.returncode != 0:
            raise NotYet(f"{pod.name} does not describe the cluster: {ran.stderr.strip()[-500:]}")
        return {broker["id"]: broker for broker in json.loads(ran.stdout)["brokers"]}

    def create_topic(self, name: str, *options: str) -> None:
        # An attempt that timed out may have created it.
        output_of([*self.strand_command, "topic", "create", name, *options], good_statuses=(0, INPUT_REFUSED))

    def apply(self, overlay: Overlay) -> list[Pod]:
        """Applies the manifests, and waits as `settled` does."""
        self.submit(overlay)
        return self.settled()

    def submit(self, overlay: Overlay) -> None:
        """Applies the manifests without waiting for the pods."""
        self.write(overlay)
        self.kubectl("apply", "--kustomize", str(self.directory))

    def settled(self, replacing: frozenset[str | None] = frozenset()) -> list[Pod]:
        """Waits until exactly the wanted pods exist, up to date and ready, and none has a container id of `replacing`."""

        def attempt() -> list[Pod]:
            stateful_set, *pods = json.loads(self.kubectl("get", "statefulsets,pods", "--output=json"))["items"]
            status = stateful_set["status"]
            if status.get("observedGeneration") != stateful_set["metadata"]["generation"]:
                raise NotYet("the controller has not seen the StatefulSet")
            found = sorted(map(parse_pod, pods), key=lambda pod: pod.name)
            good = all(
                pod.is_ready and pod.revision == status["updateRevision"] and pod.container_id not in replacing
                for pod in found
            )
            if not good or len(found) != stateful_set["spec"]["replicas"]:
                raise NotYet(f"pods are not ready at revision {status['updateRevision']}: {found}")
            return found

        return eventually(attempt)

    def remove(self) -> None:
        """Stops all brokers at once, without their drains."""
        self.kubectl("delete", "statefulset", self.name, "--cascade=orphan", "--ignore-not-found")
        self.kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false")

    def print_state(self) -> None:
        """Prints diagnostics for a failure."""
        logs = ["logs", f"--selector=app.kubernetes.io/name={self.name}", "--prefix", "--tail=60", "--ignore-errors"]
        for arguments in (["get", "pods", "--output=wide"], ["events", "--types=Warning"], logs, [*logs, "--previous"]):
            ran = run([*self.kubectl_command, "--request-timeout=30s", *arguments])
            print(f"$ kubectl {' '.join(arguments)}\n{ran.stdout}{ran.stderr}", flush=True)

    def write(self, overlay: Overlay) -> None:
        """Writes the overlay's kustomization into `directory`."""
        settings = (MANIFESTS / "base/strand.toml").read_text()
        settings += "".join(f"{key} = {json.dumps(value)}\n" for key, value in (PATIENT_SETTINGS | overlay.settings).items())
        (self.directory / "strand.toml").write_text(settings)
        namespace = {"name": self.namespace, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}
        (self.directory / "namespace.yaml").write_text(
            json.dumps({"apiVersion": "v1", "kind": "Namespace", "metadata": namespace})
        )
        container = "/spec/template/spec/containers/0"
        changes = {
            "/spec/replicas": overlay.replicas,
            "/spec/minReadySeconds": 0,
            "/spec/volumeClaimTemplates/0/spec/resources/requests/storage": overlay.storage,
            f"{container}/startupProbe/periodSeconds": 1,
            f"{container}/readinessProbe/periodSeconds": 1,
            f"{container}/resources/requests/memory": "1Gi",
            f"{container}/resources/limits/memory": "1Gi",
        }
        patch = [{"op": "replace", "path": path, "value": value} for path, value in changes.items()]
        # kustomize takes no absolute paths.
        manifests = os.path.relpath(MANIFESTS, self.directory.resolve())
        image = IMAGE if overlay.tag == CURRENT else "strandline"
        kustomization = {
            "namespace": self.namespace,
            "resources": ["namespace.yaml", f"{manifests}/base"],
            "components": [f"{manifests}/components/{name}" for name in overlay.components],
            "images": [{"name": "strandline", "newName": image, "newTag": overlay.tag}],
            "configMapGenerator": [{"name": "strandline", "behavior": "replace", "files": ["strand.toml"]}],
            "patches": [{"target": {"kind": "StatefulSet"}, "patch": json.dumps(patch)}],
        }
        (self.directory / "kustomization.yaml").write_text(json.dumps(kustomization))


def parse_pod(pod: dict[str, Any]) -> Pod:
    metadata, status = pod["metadata"], pod["status"]
    (container,) = status.get("containerStatuses") or [{}]
    return Pod(
        name=metadata["name"],
        uid=metadata["uid"],
        revision=metadata["labels"]["controller-revision-hash"],
        is_ready=container.get("ready", False) and "deletionTimestamp" not in metadata,
        node=pod["spec"].get("nodeName"),
        node_address=status.get("hostIP"),
        container_id=container.get("containerID", "").partition("://")[2] or None,
    )
