"""The alert rules pass promtool's check and fire when they should."""

import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import yaml

import manifests

HERE = pathlib.Path(__file__).resolve().parent
RULES = HERE.parent / "kubernetes/components/monitoring/alert-rules.yaml"


@manifests.needs(shutil.which("promtool"), "promtool is not here")
class AlertRules(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = pathlib.Path(directory.name)
        # The Prometheus operator passes only `spec` to Prometheus.
        spec = yaml.safe_load(RULES.read_text())["spec"]
        (self.directory / "alert-rules.yaml").write_text(yaml.safe_dump(spec))
        # Drop the descriptions, or the tests would have to repeat them word for word.
        for group in spec["groups"]:
            for rule in group["rules"]:
                del rule["annotations"]["description"]
        (self.directory / "without-advice.yaml").write_text(yaml.safe_dump(spec))
        shutil.copy(HERE / "alert-rules.test.yaml", self.directory)
        self.alerts = {rule["alert"] for group in spec["groups"] for rule in group["rules"]}

    def promtool(self, *arguments):
        ran = subprocess.run(["promtool", *arguments], cwd=self.directory, capture_output=True, text=True, check=False)
        self.assertEqual(ran.returncode, 0, ran.stdout + ran.stderr)

    def test_the_rules_are_sound(self):
        self.promtool("check", "rules", "alert-rules.yaml")

    def test_the_rules_fire_when_they_should(self):
        self.promtool("test", "rules", "alert-rules.test.yaml")

    def test_each_alert_is_tested_to_fire(self):
        tests = yaml.safe_load((HERE / "alert-rules.test.yaml").read_text())["tests"]
        cases = [case for test in tests for case in test["alert_rule_test"]]
        fired = {case["alertname"] for case in cases if case.get("exp_alerts")}
        self.assertEqual(fired, self.alerts)

    def test_each_alert_has_a_line_on_what_to_do(self):
        page = (manifests.DEPLOY.parent / "docs/operate/alerts.md").read_text()
        listed = re.findall(r"^\| `(Strandline\w+)`[^|]*\|[^|]+\| \S[^|]+\|$", page, re.MULTILINE)
        self.assertEqual(sorted(listed), sorted(self.alerts))


if __name__ == "__main__":
    unittest.main()
