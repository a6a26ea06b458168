"""Starts a cluster, loads the images, runs the scenarios inside its network, and removes it.

The cluster tool is called as `TOOL DIRECTORY ACTION`, with these actions:

    up NODES                  start a cluster, with a default storage class whose volumes lie below DIRECTORY
    load-image ARCHIVE        give all nodes the image in that OCI archive
    load-strand PROGRAM TAG   give all nodes the image strandline:TAG, made of that program
    run COMMAND...            run a command that has `kubectl`, and sees the cluster's names, addresses and processes
    down                      end all processes of the cluster, those of `run` included, and delete DIRECTORY
"""

import contextlib
import lzma
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from skips import list_skip

from .deployment import CHECKOUT, IMAGE, LAST_RELEASE
from .steps import Failure, say, step

BESIDE_CHECKOUT = CHECKOUT.parent / "shared"
TOOL = Path(os.environ.get("STRAND_TEST_KUBERNETES", BESIDE_CHECKOUT / "tools/kubernetes-here")).absolute()
RELEASES = Path(os.environ.get("STRAND_TEST_RELEASES", BESIDE_CHECKOUT / "released"))
STRAND = Path(os.environ.get("STRAND", CHECKOUT / "target/static/strand")).absolute()

TOOL_SECONDS_MAX = 8 * 60
SCENARIOS_SECONDS_MAX = 40 * 60
STOP_SIGNALS = (signal.SIGTERM, signal.SIGINT, signal.SIGHUP)


class Skipped(Exception):
    """This machine cannot run the test."""


class Unavailable(Skipped):
    """It has root and a cluster tool, but cannot all the same. With STRAND_TEST_NO_SKIPS=1 that is a failure."""


def main() -> int:
    for stop in STOP_SIGNALS:
        signal.signal(stop, lambda number, _frame: sys.exit(128 + number))
    try:
        with step("all"), tempfile.TemporaryDirectory(prefix="strandline-kubernetes-") as directory:
            test(Path(directory))
    except Skipped as why:
        if isinstance(why, Unavailable) and os.environ.get("STRAND_TEST_NO_SKIPS") == "1":
            say(f"FAILED: {why}")
            return 1
        list_skip("the test on Kubernetes", str(why))
    except Failure as failure:
        say(f"FAILED: {failure}")
        return 1
    return 0


def test(directory: Path) -> None:
    if os.geteuid() != 0:
        raise Skipped("a cluster needs root")
    if not os.access(TOOL, os.X_OK):
        raise Skipped(f"there is no cluster tool {TOOL} (STRAND_TEST_KUBERNETES)")
    if not shutil.which("helm"):
        raise Unavailable("helm cannot be installed")
    released = unpack_release(LAST_RELEASE, directory)
    if not os.access(STRAND, os.X_OK):
        raise Failure(f"there is no program {STRAND}: build it with deploy/image/build-static, or name another with STRAND")
    build = [str(CHECKOUT / "deploy/packages/build"), str(directory), f"--binary={STRAND}", f"--image={IMAGE}", "--only=image"]
    subprocess.run(build, check=True)
    (image,) = directory.glob("*-image-*.tar")
    # The tool deletes this directory. It shares a filesystem with `directory`, which the scenarios inspect in its place.
    cluster = Path(tempfile.mkdtemp(prefix="strandline-nodes-"))
    try:
        try:
            with step("start Kubernetes"):
                call_tool(cluster, "up", "3")
                call_tool(cluster, "load-strand", str(released), LAST_RELEASE)
        except Failure as failure:
            raise Unavailable(f"Kubernetes does not come up here: {failure}") from failure
        call_tool(cluster, "load-image", str(image))
        scenarios = [sys.executable, "-u", "-m", "on_kubernetes.scenarios", str(STRAND), str(directory), *sys.argv[1:]]
        call_tool(cluster, "run", *scenarios, seconds_max=SCENARIOS_SECONDS_MAX)
    finally:
        take_down(cluster)


def take_down(cluster: Path) -> None:
    """No signal interrupts this, and its failure does not change the test's outcome."""
    for stop in STOP_SIGNALS:
        signal.signal(stop, lambda _number, _frame: None)
    try:
        call_tool(cluster, "down")
    except Failure as failure:
        say(f"THE CLUSTER IN {cluster} MAY STILL RUN: {failure}")


def unpack_release(commit: str, directory: Path) -> Path:
    packed = RELEASES / commit / "strand.xz"
    if not packed.exists():
        raise Skipped(f"there is no released program {packed} (STRAND_TEST_RELEASES)")
    program = directory / f"strand-{commit}"
    program.write_bytes(lzma.decompress(packed.read_bytes()))
    program.chmod(0o755)
    try:
        subprocess.run([program, "--version"], check=True, capture_output=True, timeout=TOOL_SECONDS_MAX)
    except (OSError, subprocess.SubprocessError) as error:
        raise Skipped(f"the released program does not run here: {error}") from error
    return program


def call_tool(cluster: Path, action: str, *arguments: str, seconds_max: int = TOOL_SECONDS_MAX) -> None:
    """Runs the tool in a process group of its own, which is killed after `seconds_max` or on a signal."""
    process = subprocess.Popen([TOOL, cluster, action, *arguments], stdin=subprocess.DEVNULL, start_new_session=True)
    try:
        status = process.wait(seconds_max)
    except subprocess.TimeoutExpired as expired:
        raise Failure(f"`{TOOL.name} {action}` took more than {seconds_max} s") from expired
    finally:
        if process.returncode is None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
    if status != 0:
        raise Failure(f"`{TOOL.name} {action}` exited with {status}")


if __name__ == "__main__":
    sys.exit(main())
