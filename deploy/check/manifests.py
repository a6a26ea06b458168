"""Builds the overlays with kustomize and caches the result."""

import functools
import pathlib
import shutil
import subprocess
import unittest

import yaml

from skips import list_skip

DEPLOY = pathlib.Path(__file__).resolve().parent.parent
WITH_OUTSIDE = "../check/with-outside"
OVERLAYS = ["base", "overlays/development", "overlays/production", WITH_OUTSIDE]


def needs(tool, lacking):
    """Skips a test if the tool is missing, and reports that."""
    if not tool:
        list_skip("some checks of deploy/", lacking)
    return unittest.skipUnless(tool, lacking)


def builder():
    """The command that builds a kustomize directory, or `None` if no such tool is installed."""
    if shutil.which("kustomize"):
        return ["kustomize", "build"]
    if shutil.which("kubectl"):
        return ["kubectl", "kustomize"]
    return None


@functools.cache
def built(overlay):
    """The overlay's objects."""
    directory = DEPLOY / "kubernetes" / overlay
    text = subprocess.run([*builder(), directory], check=True, capture_output=True).stdout
    return [thing for thing in yaml.safe_load_all(text) if thing is not None]


def of_kind(overlay, kind):
    """The overlay's objects of one kind, by name."""
    return {thing["metadata"]["name"]: thing for thing in built(overlay) if thing["kind"] == kind}


def stateful_set(overlay):
    """The overlay's only StatefulSet."""
    (only,) = of_kind(overlay, "StatefulSet").values()
    return only


def container(overlay):
    """The only container of its pods."""
    (only,) = stateful_set(overlay)["spec"]["template"]["spec"]["containers"]
    return only


def variables(overlay):
    """The container's variables, expanded as Kubernetes does: $(..) refers only to earlier ones."""
    fields = {"POD_NAMESPACE": "somewhere", "NODE_ADDRESS": "192.0.2.1", "STRAND_CORES": "1"}
    found = {}
    for variable in container(overlay)["env"]:
        value = variable.get("value", fields.get(variable["name"], ""))
        for name, earlier in found.items():
            value = value.replace(f"$({name})", earlier)
        found[variable["name"]] = value
    return found


def settings_file(overlay):
    """The text of the broker's config file, from the config map that the pods mount."""
    pod = stateful_set(overlay)["spec"]["template"]["spec"]
    (name,) = [volume["configMap"]["name"] for volume in pod["volumes"] if "configMap" in volume]
    return of_kind(overlay, "ConfigMap")[name]["data"]["strand.toml"]
