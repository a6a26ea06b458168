"""A typical consumer group member."""

import concurrent.futures
import threading

from driver import ClientError

POLL_MS = 200


class Member:
    """Polls, processes and commits in a thread until `leave`."""

    def __init__(self, client, topic, group, protocol="classic"):
        self.client = client
        self.processed = []
        self.leaving = threading.Event()
        client.do("open_consumer", topic=topic, group=group, reset="earliest", protocol=protocol)
        self.thread = concurrent.futures.ThreadPoolExecutor(1)
        self.running = self.thread.submit(self.run)

    def run(self):
        while not self.leaving.is_set():
            records = self.client.do("poll", max_wait_ms=POLL_MS)["records"]
            self.processed.extend(records)
            if records:
                self.commit()
        self.client.do("close_consumer")

    def commit(self):
        try:
            self.client.do("commit")
        except ClientError:
            # During a rebalance, the next owner reads uncommitted records again. kcat also ends up here: it commits by
            # itself.
            pass

    def leave(self):
        """Leaves the group and re-raises the thread's error."""
        self.leaving.set()
        self.thread.shutdown()
        self.running.result()

    def values(self):
        return {record["value"] for record in self.processed}
