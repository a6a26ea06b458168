"""A disk that fills up. This affects all clients, so the script runs alone."""

import os
import subprocess

from .client import ANSWER_SECONDS, Play, script


def resize(mount: str, size: int) -> None:
    subprocess.run(["mount", "-o", f"remount,size={size}", mount], check=True)


@script
def full_disk_blocks_publishers(play: Play) -> None:
    assert play.disk
    publisher, consumer = play.connect(), play.connect()
    publisher.declare("~q", b"before")
    usage = os.statvfs(play.disk)
    resize(play.disk, (usage.f_blocks - usage.f_bfree) * usage.f_frsize + (6 << 20))
    try:
        # Both servers look at the disk from time to time.
        for _ in range(5 * ANSWER_SECONDS):
            publisher.publish("~nowhere")
            if publisher.hears_within(0.2):
                break
        publisher.receive()
        publisher.publish("~q", b"while blocked")
        consumer.drain("~q", 1)
    finally:
        resize(play.disk, usage.f_blocks * usage.f_frsize)
    publisher.receive()
    consumer.drain("~q", 1)
