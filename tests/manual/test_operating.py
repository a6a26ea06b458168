"""The examples for operators: a cluster, its recovery, upgrades, sizing, backups and repair."""

import json
import os
import shutil
import signal

from terminal import Job, Reader, commands, wait_until

IDS = range(3)


def stop(broker: Job) -> None:
    os.killpg(broker.process.pid, signal.SIGTERM)
    broker.ends()


class ThreeMachines(Reader):
    """Each machine is a directory, and has 127.0.0.N in place of 10.0.0.N."""

    def setUp(self) -> None:
        super().setUp()
        self.type(*commands("docs/operate/cluster.md"))
        for number in IDS:
            (self.home / f"machine-{number}").mkdir()
            shutil.copy(self.home / "cluster.pem", self.home / f"machine-{number}")
        self.brokers = [self.start_on_machine(number) for number in IDS]
        for broker in self.brokers:
            broker.shows(" ready: ")
        self.type(*(f"cd machine-1 && {command}" for command in commands("docs/operate/cluster.md", 2)))
        self.environment["STRAND_PROFILE"] = str(self.home / "machine-1/admin.toml")
        self.type("echo hello | strand produce orders")

    def start_on_machine(self, number: int) -> Job:
        (command,) = commands("docs/operate/cluster.md", 1)
        own, flag, peers = command.partition("--cluster-peers")
        own = own.replace("--id 0", f"--id {number}").replace("--http 0.0.0.0", "--http 10.0.0.1")
        own = own.replace("10.0.0.1", f"10.0.0.{number + 1}")
        return self.start(f"cd machine-{number} && exec {own}{flag}{peers}".replace("10.0.0.", "127.0.0."))

    def wait_for_all_replicas(self) -> None:
        (describe,) = commands("docs/operate/upgrades.md")

        def is_whole() -> bool:
            described = json.loads(self.type(f"{describe} --json"))
            return bool(described["under_replicated"] == 0 and all(broker["version"] for broker in described["brokers"]))

        wait_until(lambda: f"all replicas in:\n{self.type(describe)}", is_whole)

    def assert_has_the_record(self) -> None:
        self.assertIn("hello\n", self.type("strand consume orders --from-beginning --until-end"))

    def test_brokers_restart_one_at_a_time(self) -> None:
        for number in IDS:
            stop(self.brokers[number])
            self.assert_has_the_record()
            self.start_on_machine(number).shows(" ready: ")
            self.wait_for_all_replicas()

    def test_a_disk_is_replaced(self) -> None:
        stop(self.brokers[0])
        shutil.rmtree(self.home / "machine-0/strandline-data")
        self.start_on_machine(0).shows(" ready: ")
        self.wait_for_all_replicas()
        health, *others = commands("docs/operate/failures.md")
        wait_until(lambda: self.type(f"{health} || true"), lambda: self.start(health).process.wait() == 0)
        self.type(*others)
        # Every quorum that is left includes the new disk.
        stop(self.brokers[1])
        self.assert_has_the_record()


class OneBroker(Reader):
    def test_a_second_kafka_listener(self) -> None:
        self.type("strand security key --to cluster.pem")
        self.start_broker(*commands("docs/reference/brokers.md"))
        self.type("strand security open --yes")
        self.assertRegex(self.type("kcat -b 127.0.0.1:29092 -L"), r"broker 0 at \S+:29092")

    def test_sizing(self) -> None:
        self.start_broker()
        settings, bench, disks, delete = commands("docs/operate/sizing.md")
        self.assertIn("replicas_max", self.type(settings))
        self.type(bench)
        self.assertIn("FREE", self.type(disks))
        self.type(delete)

    def test_a_backup_is_restored_and_a_topic_exported(self) -> None:
        back_up, restore, export = (commands("docs/operate/backup.md", block)[0] for block in range(3))
        broker = self.start_broker("strand broker --data data")
        self.type("echo hello | strand produce orders")
        stop(broker)
        self.type(
            back_up.replace("/var/lib/strandline", "data"), "mkdir restored", restore.replace("/var/lib/strandline", "restored")
        )
        self.start_broker("strand broker --data restored")
        self.type(export)
        self.assertEqual(json.loads((self.home / "orders.jsonl").read_text())["value"], "hello")

    def test_repair(self) -> None:
        broker = self.start_broker("strand broker --data data")
        self.type("echo hello | strand produce greetings")
        stop(broker)
        shutil.move(self.home / "data/votes", self.home)
        dry_run, repair = (line.replace("/var/lib/strandline", "data") for line in commands("docs/reference/repair.md"))
        self.assertIn("votes", self.type(dry_run))
        self.assertFalse((self.home / "data/votes").exists())
        self.type(repair)
        self.start_broker("strand broker --data data")
        self.assertIn("hello\n", self.type("strand consume greetings --from-beginning --until-end"))
