"""The same deployment as a Helm release."""

import json
from pathlib import Path

from .deployment import IMAGE, MANIFESTS, PATIENT_SETTINGS, Deployment, Overlay
from .steps import Failure, NotYet, eventually, run


class Release(Deployment):
    def __init__(self, namespace: str, program: str, directory: Path, release: str = "strandline") -> None:
        super().__init__(namespace, program, directory, release if release == "strandline" else f"{release}-strandline")
        self.release = release

    def helm(self, *arguments: str, values: object = None) -> None:
        ran = run(["helm", f"--namespace={self.namespace}", *arguments], stdin=json.dumps(values))
        if ran.returncode != 0:
            raise Failure(f"`helm {' '.join(arguments)}` exited with {ran.returncode}: {ran.stderr}")

    def submit(self, overlay: Overlay, *options: str) -> None:
        """Installs or upgrades the release."""
        values = {
            "image": {"repository": IMAGE, "tag": overlay.tag},
            "replicas": overlay.replicas,
            "minReadySeconds": 0,
            "resources": {"requests": {"memory": "1Gi"}, "limits": {"memory": "1Gi"}},
            "settings": PATIENT_SETTINGS | overlay.settings,
            "requireTls": "require-tls" in overlay.components,
            **overlay.values,
        }
        upgrade = ["upgrade", "--install", self.release, str(MANIFESTS), "--create-namespace", "--values=-"]
        self.helm(*upgrade, *options, values=values)

    def check_refused(self, overlay: Overlay, words: str) -> None:
        try:
            self.submit(overlay)
        except Failure as failure:
            if words not in str(failure):
                raise
        else:
            raise Failure(f"Helm has not refused {overlay} with '{words}'")

    def uninstall(self) -> None:
        """Waits until the pods have ended by themselves: no drain may wait for brokers that have stopped."""
        self.helm("uninstall", self.release)

        def attempt() -> None:
            if left := self.kubectl("get", "statefulsets,pods,services,poddisruptionbudgets", "--output=name").split():
                raise NotYet(f"still there: {left}")

        eventually(attempt)
