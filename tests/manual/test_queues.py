"""The examples of the pages on queues."""

from terminal import Reader, commands


class Queues(Reader):
    def setUp(self) -> None:
        super().setUp()
        self.start_broker()

    def test_a_message_that_fails_twice_is_a_dead_letter(self) -> None:
        *fail, dead_letters, redrive = commands("docs/use/queues.md", 1)
        self.type(*fail)
        self.assertIn("urgent", self.type(dead_letters))
        self.type(redrive)
        self.assertNotIn("urgent", self.type(dead_letters))

    def test_a_window(self) -> None:
        self.assertIn("order-1", self.type(*commands("docs/use/queues.md", 2)))

    def test_an_exchange_routes_into_a_topic(self) -> None:
        *publish, consume = commands("docs/use/queues.md", 3)
        self.type(*publish)
        self.assertIn("hello", self.type(consume))

    def test_looking_at_a_queue(self) -> None:
        self.type("strand queue create mail", "strand queue send mail hello")
        self.assertIn("hello", self.type(*commands("docs/use/queues.md", 4)))

    def test_the_reference(self) -> None:
        self.type(*commands("docs/reference/queues.md"), *commands("docs/reference/queues.md", 1))
        self.assertIn("shard-1", self.type("strand exchange route shards --key any"))
        self.type(*commands("docs/reference/queues.md", 2))
