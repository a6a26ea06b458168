"""The manifests match Kubernetes' schemas and contain what a broker needs."""

import pathlib
import tomllib
import unittest

import jsonschema
import kubernetes_validate
import yaml

import manifests

# The oldest supported version, the first that labels pods with their zone, and the newest with available schemas.
VERSIONS = ["1.32", "1.35", "1.37"]
# The label in which the StatefulSet's controller gives each pod its number.
POD_INDEX = "apps.kubernetes.io/pod-index"
OUR_SCHEMAS = yaml.safe_load((pathlib.Path(__file__).parent / "monitoring.schema.yaml").read_text())


def tls_names(overlay):
    return {name.strip() for name in manifests.variables(overlay)["STRAND_TLS_NAMES"].split(",")}


@manifests.needs(manifests.builder(), "neither kustomize nor kubectl is here")
class Manifests(unittest.TestCase):
    def test_every_object_is_good_by_its_schema(self):
        for overlay in manifests.OVERLAYS:
            for thing in manifests.built(overlay):
                ours = OUR_SCHEMAS.get(thing["kind"])
                if ours:
                    jsonschema.validate(thing, ours)
                    continue
                for version in VERSIONS:
                    kubernetes_validate.validate(thing, version, strict=True)

    def test_a_bad_manifest_is_found(self):
        bad = {**manifests.stateful_set("base"), "spec": {"replicas": "three"}}
        with self.assertRaises(kubernetes_validate.ValidationError):
            kubernetes_validate.validate(bad, VERSIONS[-1], strict=True)

    def test_pods_keep_to_the_restricted_security_standard_and_cannot_write_to_their_root(self):
        for overlay in manifests.OVERLAYS:
            pod = manifests.stateful_set(overlay)["spec"]["template"]["spec"]
            whole, own = pod["securityContext"], manifests.container(overlay)["securityContext"]
            self.assertTrue(whole["runAsNonRoot"])
            self.assertEqual(whole["runAsUser"], 65532, "the image's user")
            self.assertEqual(whole["seccompProfile"], {"type": "RuntimeDefault"})
            self.assertEqual(own["capabilities"], {"drop": ["ALL"]})
            self.assertFalse(own["allowPrivilegeEscalation"])
            self.assertTrue(own["readOnlyRootFilesystem"])
            self.assertFalse(pod["enableServiceLinks"])
            self.assertFalse(pod["automountServiceAccountToken"])

    def test_brokers_start_together_and_find_each_other_before_they_are_ready(self):
        for overlay in manifests.OVERLAYS:
            spec = manifests.stateful_set(overlay)["spec"]
            self.assertEqual(spec["podManagementPolicy"], "Parallel")
            headless = manifests.of_kind(overlay, "Service")[spec["serviceName"]]["spec"]
            self.assertEqual(headless["clusterIP"], "None")
            self.assertTrue(headless["publishNotReadyAddresses"])
            self.assertIn(f'cluster_peers = "{spec["serviceName"]}:7701"', manifests.settings_file(overlay))
            self.assertIn(f"initial_brokers = {spec['replicas']}\n", manifests.settings_file(overlay))

    def test_selectors_select_the_pods(self):
        for overlay in manifests.OVERLAYS:
            spec = manifests.stateful_set(overlay)["spec"]
            labels = spec["template"]["metadata"]["labels"]
            pods = [{**labels, POD_INDEX: str(index)}.items() for index in range(spec["replicas"])]
            selectors = [spec["selector"]["matchLabels"]]
            selectors += [one["spec"]["selector"] for one in manifests.of_kind(overlay, "Service").values()]
            for kind, path in [("PodDisruptionBudget", "selector"), ("NetworkPolicy", "podSelector")]:
                things = manifests.of_kind(overlay, kind).values()
                selectors += [one["spec"][path]["matchLabels"] for one in things]
            for selector in selectors:
                self.assertTrue(any(selector.items() <= pod for pod in pods), selector)

    def test_a_service_is_scraped(self):
        (monitor,) = manifests.of_kind("overlays/production", "ServiceMonitor").values()
        wanted = monitor["spec"]["selector"]["matchLabels"].items()
        services = manifests.of_kind("overlays/production", "Service").values()
        scraped = [one for one in services if wanted <= one["metadata"]["labels"].items()]
        self.assertEqual([one["metadata"]["name"] for one in scraped], ["strandline-brokers"])
        (endpoint,) = monitor["spec"]["endpoints"]
        self.assertIn(endpoint["port"], [port["name"] for port in scraped[0]["spec"]["ports"]])

    def test_metrics_are_scraped_with_a_token_and_a_name_that_the_certificates_have(self):
        (monitor,) = manifests.of_kind("overlays/production", "ServiceMonitor").values()
        (endpoint,) = monitor["spec"]["endpoints"]
        self.assertEqual(endpoint["scheme"], "https")
        self.assertIn("credentials", endpoint["authorization"])
        self.assertIn(endpoint["tlsConfig"]["serverName"], tls_names("overlays/production"))

    def test_the_cluster_key_comes_from_a_secret_that_only_the_brokers_group_reads(self):
        for overlay in manifests.OVERLAYS:
            key = pathlib.PurePath(tomllib.loads(manifests.settings_file(overlay))["cluster_key"])
            mounts = manifests.container(overlay)["volumeMounts"]
            (mount,) = [mount for mount in mounts if mount["mountPath"] == str(key.parent)]
            self.assertTrue(mount["readOnly"])
            pod = manifests.stateful_set(overlay)["spec"]["template"]["spec"]
            (secret,) = [volume["secret"] for volume in pod["volumes"] if volume["name"] == mount["name"]]
            self.assertEqual(secret["defaultMode"], 0o440)
            self.assertEqual(pod["securityContext"]["fsGroup"], pod["securityContext"]["runAsGroup"])
            self.assertEqual(manifests.of_kind(overlay, "Secret"), {}, "no key is in the repository")

    def test_certificates_name_the_services_and_no_service_claims_plaintext(self):
        for overlay in manifests.OVERLAYS:
            self.assertLessEqual({"strandline.somewhere.svc", "strandline-brokers.somewhere.svc"}, tls_names(overlay))
            for service in manifests.of_kind(overlay, "Service").values():
                self.assertFalse([port for port in service["spec"]["ports"] if "appProtocol" in port])

    def test_the_overlays_require_tls_and_the_base_that_earlier_overlays_use_does_not(self):
        for overlay in manifests.OVERLAYS:
            wanted = None if overlay == "base" else "true"
            self.assertEqual(manifests.variables(overlay).get("STRAND_REQUIRE_TLS"), wanted, overlay)
            self.assertNotIn("require_tls", tomllib.loads(manifests.settings_file(overlay)))

    def test_probes_and_hooks_need_no_login(self):
        for overlay in manifests.OVERLAYS:
            container = manifests.container(overlay)
            for kind, path in [("startup", "/startedz"), ("readiness", "/readyz"), ("liveness", "/healthz")]:
                self.assertEqual(container[f"{kind}Probe"]["httpGet"], {"port": "http", "path": path})
            data = tomllib.loads(manifests.settings_file(overlay))["data"]
            self.assertEqual(manifests.variables(overlay)["STRAND_SERVER"], f"{data}/admin.sock")

    def test_a_drain_and_a_stop_end_before_the_pod_is_killed(self):
        for overlay in manifests.OVERLAYS:
            pod = manifests.stateful_set(overlay)["spec"]["template"]["spec"]
            self.assertIn('shutdown_timeout = "30s"', manifests.settings_file(overlay))
            drain = manifests.container(overlay)["lifecycle"]["preStop"]["exec"]["command"]
            self.assertIn("--timeout=1h", drain)
            self.assertGreater(pod["terminationGracePeriodSeconds"], 3600 + 30)

    def test_clients_get_in_also_where_no_broker_is_ready(self):
        for overlay in manifests.OVERLAYS:
            for name, service in manifests.of_kind(overlay, "Service").items():
                self.assertTrue(service["spec"].get("publishNotReadyAddresses"), name)

    def test_page_cache_cannot_take_a_broker_beyond_the_memory_that_it_requested(self):
        for overlay in manifests.OVERLAYS:
            resources = manifests.container(overlay)["resources"]
            self.assertEqual(resources["requests"]["memory"], resources["limits"]["memory"], overlay)

    def test_a_broker_runs_as_many_threads_as_it_requested_cores(self):
        for overlay in manifests.OVERLAYS:
            container = manifests.container(overlay)
            (cores,) = [one["valueFrom"] for one in container["env"] if one["name"] == "STRAND_CORES"]
            self.assertEqual(cores, {"resourceFieldRef": {"resource": "requests.cpu", "divisor": "1"}})
            self.assertIn("cpu", container["resources"]["requests"])

    def test_brokers_start_on_nodes_without_a_zone(self):
        for overlay in manifests.OVERLAYS:
            for spread in manifests.stateful_set(overlay)["spec"]["template"]["spec"]["topologySpreadConstraints"]:
                self.assertEqual(spread["whenUnsatisfiable"], "ScheduleAnyway", overlay)

    def test_production_puts_no_two_brokers_on_one_node_and_spreads_them_over_zones(self):
        pod = manifests.stateful_set("overlays/production")["spec"]["template"]["spec"]
        (rule,) = pod["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
        self.assertEqual(rule["topologyKey"], "kubernetes.io/hostname")
        (spread,) = pod["topologySpreadConstraints"]
        self.assertEqual(spread["topologyKey"], "topology.kubernetes.io/zone")

    def test_each_listener_has_a_network_policy_of_its_own(self):
        policies = manifests.of_kind("overlays/production", "NetworkPolicy")
        ports = {
            name: {port["port"] for rule in policy["spec"]["ingress"] for port in rule["ports"]}
            for name, policy in policies.items()
        }
        expected = {
            "strandline-peers": {"grpc", "kafka", "peer"},
            "strandline-clients": {"grpc", "kafka", "amqp", "management", "registry"},
            "strandline-http": {"http"},
        }
        self.assertEqual(ports, expected)

    def test_each_broker_has_the_node_port_that_it_advertises_outside(self):
        overlay = manifests.WITH_OUTSIDE
        variables = {one["name"]: one for one in manifests.container(overlay)["env"]}
        advertised = variables["STRAND_ADVERTISE_KAFKA_LISTENERS"]["value"]
        self.assertEqual(variables["NODE_ADDRESS"]["valueFrom"], {"fieldRef": {"fieldPath": "status.hostIP"}})
        names = list(variables)
        self.assertLess(names.index("NODE_ADDRESS"), names.index("STRAND_ADVERTISE_KAFKA_LISTENERS"))
        for broker in range(manifests.stateful_set(overlay)["spec"]["replicas"]):
            service = manifests.of_kind(overlay, "Service")[f"strandline-outside-{broker}"]["spec"]
            self.assertEqual(service["selector"][POD_INDEX], str(broker))
            (port,) = service["ports"]
            self.assertEqual(port["targetPort"], "outside")
            self.assertEqual(advertised.format(id=broker), f"outside=$(NODE_ADDRESS):{port['nodePort']}")

    def test_the_outside_component_opens_its_own_port_and_no_other(self):
        before, after = (
            manifests.of_kind(overlay, "NetworkPolicy")["strandline-clients"]["spec"]["ingress"]
            for overlay in ("overlays/production", manifests.WITH_OUTSIDE)
        )
        self.assertEqual(after, [*before, {"ports": [{"port": "outside"}]}])


if __name__ == "__main__":
    unittest.main()
