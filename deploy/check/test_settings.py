"""The binary accepts every flag, variable and setting in the manifests."""

import configparser
import json
import os
import pathlib
import re
import subprocess
import tempfile
import tomllib
import unittest

import yaml

import manifests

STRAND = os.environ.get("STRAND", str(manifests.DEPLOY.parent / "target/debug/strand"))
COMPOSE = yaml.safe_load((manifests.DEPLOY / "compose/compose.yaml").read_text())
COMPOSED_BROKERS = {name: service for name, service in COMPOSE["services"].items() if name != "key"}
# Runs a command under its own host name. Needs root.
ON_HOST = ["unshare", "--uts", "sh", "-c", 'echo "$0" >/proc/sys/kernel/hostname && exec "$@"']


def runs_with_a_host_name():
    return subprocess.run([*ON_HOST, "host-0", "true"], capture_output=True, check=False).returncode == 0


def variables_of_the_image():
    """What the Dockerfile sets."""
    text = (manifests.DEPLOY / "image/Dockerfile").read_text()
    return dict(re.findall(r"\b(STRAND_[A-Z_]+)=(\S+)", text))


@manifests.needs(runs_with_a_host_name(), "giving a process a host name of its own needs root and unshare")
class Settings(unittest.TestCase):
    def in_force(self, host, arguments, variables):
        """The effective settings that a broker prints for these arguments: validated, with templates unexpanded."""
        ran = subprocess.run(
            [*ON_HOST, host, STRAND, *arguments, "--print-config"],
            env={"PATH": os.environ["PATH"], **variables},
            capture_output=True,
            text=True,
            check=False,
        )
        self.assertEqual(ran.returncode, 0, f"{arguments} {variables}: {ran.stderr}")
        return tomllib.loads(ran.stdout)

    @manifests.needs(manifests.builder(), "neither kustomize nor kubectl is here")
    def test_kubernetes(self):
        for overlay in manifests.OVERLAYS:
            container = manifests.container(overlay)
            variables = variables_of_the_image() | manifests.variables(overlay)
            with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
                file.write(manifests.settings_file(overlay))
                file.flush()
                arguments = [
                    argument.replace("$(POD_NAMESPACE)", variables["POD_NAMESPACE"])
                    .replace("/etc/strandline/strand.toml", file.name)
                    for argument in container["args"]
                ]
                settings = self.in_force("strandline-1", arguments, variables)
            self.assertEqual(settings["id"], "hostname")
            self.assertEqual(settings["cluster_name"], "somewhere")
            address = "{hostname}.strandline-brokers.somewhere.svc"
            self.assertEqual(settings["advertise_grpc"], f"{address}:7700")
            self.assertEqual(settings["advertise_peer"], f"{address}:7701")
            self.assertEqual(settings["advertise_kafka"], f"{address}:9092")
            mounts = [mount["mountPath"] for mount in container["volumeMounts"]]
            self.assertIn(str(pathlib.PurePath(settings["data"]).parent), mounts)
            ports = {port["name"]: port["containerPort"] for port in container["ports"]}
            if overlay == manifests.WITH_OUTSIDE:
                self.assertEqual(settings["kafka_listeners"], f"outside=0.0.0.0:{ports.pop('outside')}")
                self.assertEqual(settings["advertise_kafka_listeners"], "outside=192.0.2.1:3009{id}")
            for listener, port in ports.items():
                self.assertEqual(settings[listener], f"0.0.0.0:{port}")
            # The registry refuses a host name that is missing here.
            for domain in ("", ".somewhere", ".somewhere.svc", ".somewhere.svc.cluster.local"):
                self.assertIn(f"strandline{domain}", settings["tls_names"].split(","))
            self.assertEqual(settings["require_tls"], overlay != "base")

    def test_compose(self):
        self.assertEqual(len(COMPOSED_BROKERS), 3)
        for name, service in COMPOSED_BROKERS.items():
            variables = variables_of_the_image() | service["environment"]
            settings = self.in_force(service["hostname"], service["command"], variables)
            listened_port = settings["kafka"].rpartition(":")[2]
            self.assertIn(f"{settings['advertise_kafka']}:{listened_port}", service["ports"])
            self.assertEqual(settings["amqp"], "0.0.0.0:5672")
            self.assertEqual(settings["management"], "0.0.0.0:15672")
            self.assertEqual(settings["registry"], "0.0.0.0:8081")
            self.assertLessEqual({"5672", "15672", "8081"}, {ports.rpartition(":")[2] for ports in service["ports"]})
            self.assertEqual(settings["console"], "everyone")
            self.assertEqual(settings["kafka_listeners"], "inside=0.0.0.0:29092")
            self.assertEqual(settings["advertise_kafka_listeners"], "inside={hostname}:29092")
            self.assertEqual(settings["id"], "hostname")
            self.assertEqual(service["hostname"], name)
            self.assertEqual(settings["advertise_peer"], "{hostname}:7701")
            self.assertIn(f"{name}:7701", str(settings["cluster_peers"]))
            self.assertTrue(service["read_only"])
            volume, key = service["volumes"]
            source, target = volume.split(":")
            self.assertIn(source, COMPOSE["volumes"])
            self.assertEqual(str(pathlib.PurePath(settings["data"]).parent), target)
            self.assertEqual(key, f"key:{pathlib.PurePath(settings['cluster_key']).parent}:ro")
            self.assertEqual(variables["STRAND_SERVER"], f"{settings['data']}/admin.sock")

    def test_the_image_leaves_optional_ports_at_their_defaults_which_need_not_be_free(self):
        settings = self.in_force("host-0", ["broker"], variables_of_the_image())
        self.assertFalse({"amqp", "management", "registry"} & settings.keys())

    def test_systemd(self):
        lines = (manifests.DEPLOY / "systemd/strand.env").read_text().splitlines()
        variables = dict(line.split("=", 1) for line in lines if line and not line.startswith("#"))
        unit = (manifests.DEPLOY / "systemd/strand.service").read_text()
        (command,) = re.findall(r"^ExecStart=\S+ (.*)$", unit, re.MULTILINE)
        (credential,) = re.findall(r"^LoadCredential=(.*):", unit, re.MULTILINE)
        settings = self.in_force("strand-0", command.replace("${CREDENTIALS_DIRECTORY}", "/keys").split(), variables)
        self.assertEqual(settings["cluster_key"], f"/keys/{credential}")
        self.assertEqual(settings["advertise_grpc"], "{hostname}.example.com:7700")
        self.assertEqual(settings["amqp"], "0.0.0.0:5672")
        self.assertEqual(settings["management"], "0.0.0.0:15672")
        self.assertEqual(settings["registry"], "0.0.0.0:8081")


class Supervisors(unittest.TestCase):
    def test_systemd_starts_a_failing_broker_again_for_ever_with_pauses(self):
        unit = configparser.ConfigParser(interpolation=None)
        unit.read(manifests.DEPLOY / "systemd/strand.service")
        self.assertEqual(unit["Unit"]["StartLimitIntervalSec"], "0")
        self.assertEqual(unit["Service"]["Restart"], "on-failure")
        self.assertEqual(unit["Service"]["RestartSec"], "5s")

    def test_systemd_leaves_the_workers_to_the_broker(self):
        unit = configparser.ConfigParser(interpolation=None)
        unit.read(manifests.DEPLOY / "systemd/strand.service")
        self.assertEqual(unit["Service"]["OOMPolicy"], "continue")
        self.assertEqual(unit["Service"]["KillMode"], "mixed")
        self.assertIn("AF_UNIX", unit["Service"]["RestrictAddressFamilies"].split())

    def test_compose_publishes_its_console_for_everyone_on_loopback_only(self):
        for service in COMPOSED_BROKERS.values():
            (published,) = (ports for ports in service["ports"] if ports.endswith(":7702"))
            self.assertTrue(published.startswith("127.0.0.1:"), published)

    def test_compose_starts_the_brokers_again_after_a_reboot(self):
        for service in COMPOSED_BROKERS.values():
            self.assertEqual(service["restart"], "unless-stopped")

    def test_compose_lets_brokers_open_many_files(self):
        for service in COMPOSED_BROKERS.values():
            self.assertEqual(service["ulimits"]["nofile"], {"soft": 65536, "hard": 65536})


class Commands(unittest.TestCase):
    @manifests.needs(manifests.builder(), "neither kustomize nor kubectl is here")
    def test_what_runs_before_a_pod_stops_is_a_command_of_the_binary(self):
        for overlay in manifests.OVERLAYS:
            self.check_command(*manifests.container(overlay)["lifecycle"]["preStop"]["exec"]["command"])

    def test_the_health_check_of_the_image_is_a_command_of_the_binary(self):
        text = (manifests.DEPLOY / "image/Dockerfile").read_text()
        (command,) = re.findall(r"^HEALTHCHECK .* CMD (.*)$", text, re.MULTILINE)
        self.check_command(*json.loads(command))

    def test_what_creates_the_key_for_compose_is_a_command_of_the_binary(self):
        self.check_command("/strand", *COMPOSE["services"]["key"]["command"])

    def check_command(self, binary, *arguments):
        self.assertEqual(binary, "/strand")
        ran = subprocess.run([STRAND, *arguments, "--help"], capture_output=True, text=True, check=False)
        self.assertEqual(ran.returncode, 0, ran.stderr)
        # --help ignores the other arguments, so check that the help lists each flag.
        flags = [argument.split("=")[0] for argument in arguments if argument.startswith("--")]
        for flag in flags:
            self.assertIn(flag, ran.stdout)


if __name__ == "__main__":
    unittest.main()
