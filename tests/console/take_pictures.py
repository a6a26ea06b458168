"""Runs a made-up shop on three brokers, and takes the pictures in deploy/console."""

import argparse
import os
import re
import time
from pathlib import Path

from brokers import cluster
from chromium import Chromium, chromium
from crawler import Crawler, kind_of
from plain_http import ask
from processes import PATIENCE_SECONDS, wait_until
from shop import MAIN_TOPIC, STUCK_GROUP, shop
from tab import DESKTOP_WIDTH, PHONE_WIDTH, Tab, element
from visitors import MouseVisitor

MANUAL = Path(__file__).parents[2] / "deploy/console"
# Those of `strand dev`.
PORTS = [{"grpc": 7700 + step, "peer": 7701 + step, "http": 7702 + step, "kafka": 9092 + step} for step in (0, 10, 20)]
PREVIEWS = [
    "/create-topic?name=returns&partitions=3",
    f"/group/reset?name={STUCK_GROUP}&to=shift&shift=1",
    "/exchange?name=events",
    "/queue?name=mail",
    "/queue?name=packing",
    "/bind?source=events&to=mail&key=order.*",
    f"/topics/{MAIN_TOPIC}",
    f"/group?name={STUCK_GROUP}",
    "/undrain?broker=0",
    "/find?text=s",
]


def main() -> None:
    parser = argparse.ArgumentParser(prog="pictures", description=__doc__)
    parser.add_argument("--minutes", type=float, default=6, help="how long the charts' history is (default: 6)")
    parser.add_argument("--all", type=Path, metavar="DIR", help="also every kind of page, at 1280 and 390 px")
    arguments = parser.parse_args()
    has_own_network = "STRAND_TEST_OUTSIDE" in os.environ
    ports = PORTS if has_own_network else None
    # The browser starts first: on a small machine its start delays the brokers enough for elections.
    with chromium() as browser, cluster(3, "--cluster-name=shop", ports=ports) as brokers, shop(brokers) as get_stuck:
        origin = brokers.console()
        print(f"collecting {arguments.minutes:g} minutes of history", flush=True)
        time.sleep(arguments.minutes * 30)
        get_stuck()
        time.sleep(arguments.minutes * 30)
        group_page = f"/group?name={STUCK_GROUP}"
        wait_until("a group is stuck", lambda: b"Skip it" in ask(origin, group_page).body, 60 + PATIENCE_SECONDS)
        take_for_the_manual(browser, origin)
        if arguments.all:
            take_all(browser, origin, arguments.all)


def take_for_the_manual(browser: Chromium, origin: str) -> None:
    tab = Tab(browser)
    tab.open(origin)
    save(tab, MANUAL / "overview.png", 1600)
    tab.open(f"{origin}/topics/{MAIN_TOPIC}")
    MouseVisitor(tab).activate(element(".record:nth-of-type(3) summary"))
    tab.call("Input.dispatchMouseEvent", type="mouseMoved", x=0, y=0)
    tab.evaluate("scrollTo(0, 0)")
    save(tab, MANUAL / "topic.png", 900)
    tab.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark"}])
    tab.open(f"{origin}/group?name={STUCK_GROUP}")
    save(tab, MANUAL / "group.png", 1000)
    assert not tab.problems, tab.problems
    tab.close()


def take_all(browser: Chromium, origin: str, directory: Path) -> None:
    crawler = Crawler(lambda address: ask(origin, address))
    crawler.crawl()
    first_of_kind = {kind_of(address): address for address in reversed(crawler.pages)}
    for width in (DESKTOP_WIDTH, PHONE_WIDTH):
        tab = Tab(browser, width)
        for address in dict.fromkeys([*first_of_kind.values(), *PREVIEWS]):
            try:
                tab.open(origin + address)
            except AssertionError as error:
                print(f"{address}: {str(error).splitlines()[0]}")
            name = "-".join(re.findall(r"\w+", address)) or "overview"
            save(tab, directory / f"{name[:80]}-{width}.png", 2400)
        tab.close()


def save(tab: Tab, path: Path, height_max: int) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(tab.picture(height_max))
    print(path, flush=True)


if __name__ == "__main__":
    main()
