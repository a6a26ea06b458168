"""The transaction tests of franz-go and Sarama."""

import json
import pathlib
import re
import socket
import subprocess
import time
import unittest

from apache.server import is_listening
from broker import READY_S, Cluster, free_addresses
from suites.program import NO_ELECTIONS, RECORDS, check, installed

# Sarama's tests know no others.
PROXIES = [f"127.0.0.1:{port}" for port in range(29091, 29096)]


class GoSuites(unittest.TestCase):
    def test_franz_go(self):
        program = installed("franz-go")
        cluster = Cluster(*NO_ELECTIONS)
        self.addCleanup(cluster.close)
        variables = {"KGO_SEEDS": cluster.kafka, "KGO_TEST_RF": "3", "KGO_TEST_RECORDS": RECORDS}
        arguments = ["-test.v", "-test.run=^TestTxnEtl$"]
        self.assertIn("--- PASS: TestTxnEtl ", check("franz-go", program, arguments, variables))

    def test_sarama(self):
        program = installed("sarama")
        for address in PROXIES:
            # The tests delete topics, so they must not meet another cluster there.
            socket.create_server(("127.0.0.1", int(address.split(":")[1]))).close()
        cluster = Cluster(*NO_ELECTIONS, size=len(PROXIES), advertised_kafka=PROXIES)
        self.addCleanup(cluster.close)
        variables = {"TOXIPROXY_ADDR": f"http://{self.start_toxiproxy(cluster)}", "KAFKA_VERSION": "4.4.0"}
        # That one stops a broker with `docker compose`.
        output = check("sarama", program, ["-test.v", "-test.run=^TestFuncTxn", "-test.skip=WithBrokerFailure"], variables)
        self.assertEqual(re.findall(r"(?m)^--- (\w+)", output), ["PASS"] * 7)

    def start_toxiproxy(self, cluster):
        routes = enumerate(zip(PROXIES, cluster.kafka.split(","), strict=True), 1)
        config = pathlib.Path(cluster.home.name, "proxies.json")
        config.write_text(json.dumps([{"name": f"kafka{id}", "listen": proxy, "upstream": broker} for id, (proxy, broker) in routes]))
        [address] = free_addresses(1)
        host, port = address.split(":")
        command = [installed("toxiproxy/server"), "-host", host, "-port", port, "-config", config]
        self.addCleanup(self.enterContext(subprocess.Popen(command, stdout=subprocess.DEVNULL)).kill)
        deadline = time.monotonic() + READY_S
        # The tests would replace a missing proxy with one to a host of their Docker network.
        while not all(map(is_listening, [address, *PROXIES])):
            self.assertLess(time.monotonic(), deadline, "Toxiproxy does not listen")
            time.sleep(0.05)
        return address
