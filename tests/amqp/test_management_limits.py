"""The limits of the management API that take long to reach."""

from test_management import Case


class Limits(Case):
    def test_a_list_of_large_items_is_refused_by_its_size(self):
        large = {"type": "direct", "arguments": {"note": "x" * 60_000}}
        for number in range(570):
            self.api.do("PUT", f"exchanges/%2F/e{number}", large)
        self.assertIn("more than 32 MiB", self.api.ask("GET", "exchanges").value["reason"])
