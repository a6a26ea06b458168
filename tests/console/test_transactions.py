"""From the list of topics to an aborted transaction."""

from brokers import cluster
from shared import MANNERS, BrowserTest
from tab import element, field
from transactions import open_transaction


class TransactionTest(BrowserTest):
    def test_only_the_previewed_transaction_is_aborted(self) -> None:
        brokers = self.enterContext(cluster(1))
        brokers.run("topic create orders")
        for manner in MANNERS:
            with self.subTest(manner):
                open_transaction(brokers, manner, "orders")
                visitor = self.visitor(f"{brokers.console()}/topics", manner)
                for link in ("Transactions", manner, "Abort"):
                    visitor.follow(element("main a", link))
                self.assertIn("orders", visitor.tab.text("#participants"))
                open_transaction(brokers, manner, "orders")
                for status, state in ((409, "ongoing"), (200, "abort")):
                    visitor.fill(field("To confirm"), manner)
                    visitor.follow(element("button", "Abort the transaction"), status)
                    self.assertIn(state, brokers.rows("transaction describe", manner)[0]["state"])
