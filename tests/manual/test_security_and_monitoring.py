"""The examples of the pages on security, the console, alerts and metrics."""

from terminal import Reader, commands


class Security(Reader):
    def setUp(self) -> None:
        super().setUp()
        key, broker = commands("docs/operate/security.md")
        self.type(key)
        self.start_broker(broker)
        self.type(*commands("docs/operate/security.md", 1))

    def test_the_admin_socket_restores_lost_access(self) -> None:
        (self.home / "admin.toml").unlink()
        self.type(*commands("docs/operate/security.md", -1))
        self.type("strand topic create orders --profile admin.toml")

    def test_a_denial_overrides_a_role(self) -> None:
        allow, assign, deny, check, revoke, rules = commands("docs/reference/access-rules.md")
        self.type(allow, assign, deny)
        self.start(check).ends(4)
        self.type(revoke, check)
        self.assertIn("events-*", self.type(rules))

    def test_rules_for_queues_subjects_and_transforms_and_permissions(self) -> None:
        self.type(*commands("docs/reference/access-rules.md", 1), *commands("docs/reference/access-rules.md", 2))
        self.type("strand queue create mail --profile app.toml")
        self.type("strand exchange vhost create eu --profile admin.toml")
        self.assertIn(r"^app\.", self.type(*commands("docs/reference/access-rules.md", 3)))

    def test_quotas(self) -> None:
        each_user, one_user, listing, remove = commands("docs/reference/security.md", 1)
        self.type(each_user, one_user)
        self.assertIn("app", self.type(listing))
        self.type(remove)
        self.assertNotIn("app", self.type(listing))

    def test_scraping_a_closed_cluster(self) -> None:
        self.assertIn("strandline_cluster_closed 1", self.type(*commands("docs/reference/metrics.md")))


class Monitoring(Reader):
    def test_the_console_shows_a_record(self) -> None:
        self.start_broker()
        self.type(*commands("docs/operate/console.md"))
        self.assertIn("total", self.type("curl --fail http://127.0.0.1:7702/topics/orders"))

    def test_the_first_steps_after_an_alert(self) -> None:
        self.start_broker()
        health, ready = commands("docs/operate/alerts.md")
        self.type(health)
        self.assertIn("ready", self.type(ready))
