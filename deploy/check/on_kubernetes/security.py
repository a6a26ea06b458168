"""Creates users as the README says, and checks what anonymous clients and Prometheus get from a closed cluster."""

import json
import socket
import ssl
import urllib.error
import urllib.request

from .deployment import INPUT_REFUSED, Deployment, Pod
from .steps import Failure, NotYet, eventually, expect, run

HTTP_SECONDS_MAX = 10


def log_in_as_new_admin(deployment: Deployment) -> None:
    """Creates a user through the admin socket. Later commands of the deployment use its profile, and so TLS."""
    add_user(deployment, "admin", "--admin")
    password = json.loads(deployment.in_pod("security", "user", "password", "admin", "--json"))["password"]
    keys = {"server": deployment.server, "ca": deployment.in_pod("security", "ca"), "user": "admin", "password": password}
    profile = deployment.directory / "admin.toml"
    profile.touch(mode=0o600)
    profile.write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in keys.items()))
    deployment.login = [f"--profile={profile}"]
    deployment.strand("security", "status")


def check_anonymous_clients_are_refused(deployment: Deployment, *reasons: str) -> None:
    """Each broker passes its probes, and gives a plaintext client without credentials an error of `reasons`."""
    for pod in deployment.settled():
        # First, because this waits until the broker has learned that the cluster is closed.
        for path, status in (("/healthz", 200), ("/startedz", 200), ("/readyz", 200), ("/metrics", 401)):
            wait_for_status(urllib.request.Request(f"http://{deployment.host_of(pod)}:7702{path}"), status)
        server = f"--server={deployment.host_of(pod)}:7700"
        ran = run([deployment.program, server, "topic", "create", "anonymous", "--json"])
        expect(f"the exit code of an anonymous client of {pod.name}", ran.returncode, INPUT_REFUSED)
        if not any(reason in ran.stdout + ran.stderr for reason in reasons):
            raise Failure(f"{pod.name} does not refuse an anonymous client with {reasons}: {ran.stdout}{ran.stderr}")


def check_scrape(deployment: Deployment) -> None:
    """A token with Describe on the cluster reads the metrics over TLS."""
    add_user(deployment, "prometheus")
    deployment.in_pod("security", "allow", "prometheus", "describe", "cluster")
    token = json.loads(deployment.in_pod("security", "token", "create", "prometheus", "--json"))["token"]
    context = ssl.create_default_context(cadata=deployment.in_pod("security", "ca"))
    for pod in deployment.settled():
        url = f"https://{deployment.host_of(pod)}:7702/metrics"
        page = wait_for_status(urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"}), 200, context)
        expect(f"{pod.name} reports a closed cluster", "strandline_cluster_closed 1" in page.splitlines(), True)
        check_certificate_name(deployment, pod, context)


def check_certificate_name(deployment: Deployment, pod: Pod, context: ssl.SSLContext) -> None:
    # The `serverName` of the ServiceMonitor.
    name = f"{deployment.name}-brokers"
    try:
        with (
            socket.create_connection((deployment.host_of(pod), 7702), HTTP_SECONDS_MAX) as connection,
            context.wrap_socket(connection, server_hostname=name),
        ):
            pass
    except OSError as error:
        raise Failure(f"{pod.name} has no certificate for {name}: {error}") from error


def add_user(deployment: Deployment, name: str, *options: str) -> None:
    # An attempt that timed out may have created it.
    deployment.in_pod("security", "user", "add", name, "--no-password", *options, good_statuses=(0, INPUT_REFUSED))


def wait_for_status(request: urllib.request.Request, wanted: int, context: ssl.SSLContext | None = None) -> str:
    """Repeats the request until it gets this status, and returns the body."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))

    def attempt() -> str:
        try:
            with opener.open(request, timeout=HTTP_SECONDS_MAX) as response:
                status, body = response.status, response.read()
        except urllib.error.HTTPError as error:
            status, body = error.code, error.read()
        except OSError as error:
            raise NotYet(f"no response from {request.full_url}: {error}") from error
        if status != wanted:
            raise NotYet(f"{request.full_url} responds with {status}, not {wanted}: {body[:200]!r}")
        return str(body, "utf-8")

    return eventually(attempt)
