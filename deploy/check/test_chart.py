"""The Helm chart installs what the kustomize files do, and each of its values has its effect or is refused."""

import json
import re
import shutil
import subprocess
import tomllib
import unittest

import kubernetes_validate
import yaml

import manifests

CHART = manifests.DEPLOY / "kubernetes"
KUBERNETES = "1.35"
PRODUCTION = yaml.safe_load((CHART / "overlays/production/values.yaml").read_text())


def helm(*arguments, values=None):
    command = ["helm", *arguments, f"--kube-version={KUBERNETES}.0", "--values=-"]
    return subprocess.run(command, input=json.dumps(values or {}), capture_output=True, text=True, check=False)


def rendered(values=None, release="strandline", namespace="strandline"):
    """The objects by kind and name."""
    ran = helm("template", release, CHART, f"--namespace={namespace}", values=values)
    assert ran.returncode == 0, ran.stderr
    return {(thing["kind"], thing["metadata"]["name"]): thing for thing in yaml.safe_load_all(ran.stdout) if thing}


def pod_of(objects):
    (stateful_set,) = (thing for (kind, _), thing in objects.items() if kind == "StatefulSet")
    return stateful_set["spec"]["template"]


def comparable(things):
    """Without what tells the two tools apart: their labels, and their ways to restart pods when a setting changes."""
    found = {}
    for thing in json.loads(re.sub(r'"strandline-[a-z0-9]{10}"', '"strandline"', json.dumps(list(things)))):
        metadata = thing["metadata"]
        metadata.pop("namespace", None)
        metadata["labels"] = {key: value for key, value in metadata.get("labels", {}).items() if not re.match("app.k|helm", key)}
        if thing["kind"] == "StatefulSet":
            thing["spec"]["volumeClaimTemplates"][0]["metadata"].pop("labels", None)
            pod = thing["spec"]["template"]
            pod["metadata"].pop("annotations", None)
            (container,) = pod["spec"]["containers"]
            container.pop("imagePullPolicy", None)
            for key in ("env", "ports"):
                container[key].sort(key=lambda item: item["name"])
        if thing["kind"] != "Namespace":
            found[thing["kind"], metadata["name"]] = thing
    return found


@manifests.needs(shutil.which("helm"), "helm is not here")
class Chart(unittest.TestCase):
    maxDiff = None

    def test_it_passes_the_linter(self):
        ran = helm("lint", "--strict", CHART)
        self.assertEqual(ran.returncode, 0, ran.stdout + ran.stderr)

    def test_it_has_the_version_of_the_program(self):
        version = tomllib.loads((manifests.DEPLOY.parent / "Cargo.toml").read_text())["workspace"]["package"]["version"]
        chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
        self.assertEqual([chart["version"], chart["appVersion"]], [version, version])

    @manifests.needs(manifests.builder(), "neither kustomize nor kubectl is here")
    def test_it_makes_the_objects_of_the_overlays(self):
        for overlay, values in (
            ("base", {"requireTls": False}),
            ("overlays/production", PRODUCTION),
            (manifests.WITH_OUTSIDE, PRODUCTION | {"outside": {"enabled": True}}),
        ):
            ours, theirs = comparable(rendered(values).values()), comparable(manifests.built(overlay))
            self.assertEqual(ours.keys(), theirs.keys(), overlay)
            for key, thing in ours.items():
                self.assertEqual(thing, theirs[key], overlay)

    def test_two_releases_in_a_namespace_share_no_name(self):
        objects = rendered(PRODUCTION | {"outside": {"enabled": True}}, release="queue", namespace="shared")
        for _, name in objects:
            self.assertTrue(name.startswith("queue-strandline"), name)
        # What remains are paths, metrics, the labels of clients, the image and the chart.
        left = set(re.findall(r"[\w./-]*(?<!queue-)strandline(?![_]|\.io/)[\w.:-]*", json.dumps(list(objects.values()))))
        left = {word for word in left if not re.match(r"/|registry\.example\.com/|strandline-\d", word)}
        self.assertEqual(left, set())
        self.assertEqual(pod_of(objects)["metadata"]["labels"], {"app.kubernetes.io/name": "queue-strandline"})
        self.assertIn("--cluster-name=$(POD_NAMESPACE).queue-strandline", pod_of(objects)["spec"]["containers"][0]["args"])

    def test_settings_reach_the_config_file_with_their_types_and_restart_the_pods(self):
        settings = {"log_format": "text", "replicas_max": 2_000_000, "auto_create_topics": False, "cores": 3, "rack": 'a"$1'}
        objects = rendered({"settings": settings, "replicas": 1, "initialBrokers": 1})
        found = tomllib.loads(objects["ConfigMap", "strandline"]["data"]["strand.toml"])
        self.assertEqual({key: repr(found[key]) for key in settings}, {key: repr(value) for key, value in settings.items()})
        self.assertEqual(found["initial_brokers"], 1)
        variables = {variable["name"] for variable in pod_of(objects)["spec"]["containers"][0]["env"]}
        self.assertEqual(variables & {"STRAND_CORES", "STRAND_RACK", "STRAND_AMQP"}, {"STRAND_AMQP"})
        self.assertNotEqual(pod_of(objects)["metadata"]["annotations"], pod_of(rendered())["metadata"]["annotations"])

    def test_a_value_that_is_left_empty_gives_the_defaults_or_is_refused_by_name(self):
        needed = {"image", "replicas", "initialBrokers", "minReadySeconds", "storage", "resources", "requireTls"}
        optional = dict.fromkeys(yaml.safe_load((CHART / "values.yaml").read_text()).keys() - needed)
        self.assertEqual(rendered(optional | {"image": {"tag": None}, "storage": {"className": None}}), rendered())
        self.assertEqual(rendered({"monitoring": {"enabled": True, "labels": None}}), rendered({"monitoring": {"enabled": True}}))
        refusal = helm("template", "strandline", CHART, values=dict.fromkeys(needed)).stderr
        self.assertEqual({name for name in needed if name not in refusal}, set())

    def test_off_without_quotes_turns_a_setting_off(self):
        page = (manifests.DEPLOY.parent / "docs/reference/settings.md").read_text()
        settings = {name: False for name in re.findall(r"^\| `(\w+)`.*\boff\b", page, re.MULTILINE)}
        self.assertIn("console", settings)
        found = tomllib.loads(rendered({"settings": settings})["ConfigMap", "strandline"]["data"]["strand.toml"])
        self.assertEqual({found[name] for name in settings}, {"off"})

    @manifests.needs(manifests.builder(), "neither kustomize nor kubectl is here")
    def test_openshift_chooses_the_user(self):
        ran = helm("template", "strandline", CHART, "--api-versions=security.openshift.io/v1")
        (ours,) = (thing for thing in yaml.safe_load_all(ran.stdout) if thing and thing["kind"] == "StatefulSet")
        for stateful_set in (ours, manifests.stateful_set("../check/on-openshift")):
            context = stateful_set["spec"]["template"]["spec"]["securityContext"]
            self.assertEqual(context.keys(), {"runAsNonRoot", "fsGroupChangePolicy", "seccompProfile"})

    def test_scaling_restarts_no_pod(self):
        self.assertEqual(pod_of(rendered({"replicas": 5})), pod_of(rendered()))

    def test_the_values_of_the_pod_are_passed_on(self):
        term = {"matchExpressions": [{"key": "disk", "operator": "Exists"}]}
        as_in_pod = {
            "imagePullSecrets": [{"name": "pull"}],
            "nodeSelector": {"pool": "brokers"},
            "tolerations": [{"key": "brokers", "operator": "Exists"}],
            "topologySpreadConstraints": [{"topologyKey": "row", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}],
            "priorityClassName": "high",
        }
        others = {
            "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}},
            "podLabels": {"team": "data", "app.kubernetes.io/name": "other"},
            "podAnnotations": {"note": "yes"},
            "extraEnv": [{"name": "MORE", "value": "1"}],
            "extraVolumes": [{"name": "jwt", "secret": {"secretName": "jwt"}}],
            "extraVolumeMounts": [{"name": "jwt", "mountPath": "/etc/jwt"}],
            "clusterKeySecret": "ours",
            "tlsNames": ["queue.example.com"],
            "storage": {"className": "fast"},
            "outside": {"enabled": True, "firstNodePort": 31000},
            "replicas": 4,
        }
        objects = rendered(as_in_pod | others)
        for thing in objects.values():
            kubernetes_validate.validate(thing, KUBERNETES, strict=True)
        metadata, pod = pod_of(objects)["metadata"], pod_of(objects)["spec"]
        (container,) = pod["containers"]
        variables = {variable["name"]: variable.get("value") for variable in container["env"]}
        self.assertEqual({key: pod[key] for key in as_in_pod}, as_in_pod)
        self.assertEqual(pod["affinity"].keys(), {"nodeAffinity", "podAntiAffinity"})
        self.assertEqual(metadata["labels"], {"team": "data", "app.kubernetes.io/name": "strandline"})
        self.assertEqual(metadata["annotations"]["note"], "yes")
        self.assertEqual([volume["secret"]["secretName"] for volume in pod["volumes"] if "secret" in volume], ["ours", "jwt"])
        self.assertEqual(container["volumeMounts"][-1:], others["extraVolumeMounts"])
        self.assertEqual(variables["MORE"], "1")
        self.assertTrue(variables["STRAND_TLS_NAMES"].endswith(".svc, queue.example.com"))
        self.assertEqual(variables["STRAND_ADVERTISE_KAFKA_LISTENERS"], "outside=$(NODE_ADDRESS):3100{id}")
        self.assertEqual(objects["Service", "strandline-outside-3"]["spec"]["ports"][0]["nodePort"], 31003)
        (claim,) = objects["StatefulSet", "strandline"]["spec"]["volumeClaimTemplates"]
        self.assertEqual(claim["spec"]["storageClassName"], "fast")

    def test_prometheus_gets_the_labels_that_it_selects(self):
        objects = rendered({"monitoring": {"enabled": True, "labels": {"release": "metrics"}}})
        for kind in ("ServiceMonitor", "PrometheusRule"):
            self.assertEqual(objects[kind, "strandline"]["metadata"]["labels"]["release"], "metrics")

    def test_a_long_name_gives_a_dashboard_that_grafana_takes(self):
        objects = rendered({"dashboard": {"enabled": True}}, release="q" * 41)
        (text,) = objects["ConfigMap", "q" * 41 + "-strandline-dashboard"]["data"].values()
        self.assertLessEqual(len(json.loads(text)["uid"]), 40)

    def test_wrong_values_are_refused_by_name(self):
        for values, wanted in (
            ({"replica": 5}, "replica"),
            ({"replicas": 0}, "replicas"),
            ({"replicas": 1}, "set initialBrokers=1"),
            ({"initialBrokers": 1}, "set initialBrokers=3"),
            ({"storage": {"size": "10GB"}}, "size"),
            ({"requireTls": "yes"}, "requireTls"),
            ({"settings": {"cluster_name": "mine"}}, "cluster_name"),
            ({"resources": {"requests": {"cpu": None}}}, "cpu"),
            ({"outside": {"firstNodePort": 30095}}, "firstNodePort"),
            ({"outside": {"enabled": True}, "replicas": 11}, "ten brokers"),
        ):
            ran = helm("template", "strandline", CHART, values=values)
            self.assertNotEqual(ran.returncode, 0, values)
            self.assertIn(wanted, ran.stderr)
        self.assertIn("at most 41", helm("template", "q" * 42, CHART).stderr)

    def test_a_template_that_cannot_see_the_cluster_makes_no_key(self):
        self.assertNotIn("Secret", {kind for kind, _ in rendered()})


if __name__ == "__main__":
    unittest.main()
