"""Runs a closed broker and manages it as its operator does, with `strand` through the admin socket."""

import itertools
import json
import os
import pathlib
import re
import shlex
import ssl
import subprocess
import tempfile
import urllib.request

from broker import Broker, without_settings
from issuers import IdentityProvider

COMMAND_S = 60


def strand(*arguments, stdin=""):
    """Runs the program, which must succeed, and returns what it printed."""
    command = [os.environ["STRAND"], *arguments]
    done = subprocess.run(
        command, input=stdin, capture_output=True, text=True, timeout=COMMAND_S, env=without_settings(), check=False
    )
    if done.returncode:
        raise AssertionError(f"`strand {shlex.join(arguments)}` ended with {done.returncode}: {done.stderr}")
    return done.stdout


def security_of(ca, certificate=None, key=None, mechanism=None, user=None, secret=None):
    """The arguments of the drivers' command `secure`."""
    return {"ca": ca, "certificate": certificate, "key": key, "mechanism": mechanism, "user": user, "secret": secret}


class Files:
    """A temporary directory; use it as a context manager."""

    def __init__(self):
        self.home = tempfile.TemporaryDirectory(prefix="strandline-secrets-")
        self.numbers = itertools.count()

    def new_path(self, suffix=""):
        return os.path.join(self.home.name, f"{next(self.numbers)}{suffix}")

    def write(self, text):
        """Returns the path of a new file that only its owner can read."""
        path = pathlib.Path(self.new_path())
        path.touch(0o600)
        path.write_text(text)
        return str(path)

    def replace(self, path, text):
        """Atomically, as an operator must."""
        os.replace(self.write(text), path)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.home.cleanup()


class ClosedBroker(Broker):
    """A new broker with a cluster key, which also accepts the JWTs of `provider`.

    `ca` is the path of what clients trust: the cluster key's certificates, unless the caller names another file."""

    def __init__(self, files, *flags, cluster_key=None, ca=None):
        self.files, self.provider, self.passwords = files, IdentityProvider(), {}
        self.cluster_key = files.write(cluster_key or strand("security", "key"))
        jwt = ["--jwt-issuer", self.provider.ISSUER, "--jwt-audience", self.provider.AUDIENCE]
        super().__init__("--cluster-key", self.cluster_key, "--jwt-keys", files.write(self.provider.keys()), *jwt, *flags)
        try:
            self.ca = ca or files.write(self.run("security ca"))
        except AssertionError:
            self.close()
            raise

    def run(self, line, stdin=""):
        """Runs a command line of `strand` as the admin."""
        return strand("--server", os.path.join(self.home.name, "data", "admin.sock"), *shlex.split(line), stdin=stdin)

    def json(self, line):
        """The same with `--json`. Returns what it printed, parsed."""
        return json.loads(self.run(f"{line} --json"))

    def add_user(self, user, *rights):
        """Creates a user with a generated password. A right reads like `write topic orders`."""
        self.passwords[user] = self.json(f"security user add {user}")["password"]
        self.allow(user, *rights)

    def allow(self, who, *rights):
        for right in rights:
            self.run(f"security allow {who} {right}")

    def certificate(self, user):
        """The paths of a new client certificate and its key."""
        prefix = self.files.new_path()
        self.run(f"security cert {user} --to {prefix}")
        return f"{prefix}.crt", f"{prefix}.key"

    def security(self, method, user):
        """The right credentials of a user. The method `TLS` is anonymous, `mTLS` a certificate, others are SASL's."""
        if method == "TLS":
            return security_of(self.ca)
        if method == "mTLS":
            return security_of(self.ca, *self.certificate(user))
        secret = self.provider.token(user) if method == "OAUTHBEARER" else self.passwords[user]
        return security_of(self.ca, mechanism=method, user=user, secret=secret)

    def metric(self, series):
        """The value of a series such as `name{label="x"}`. Anonymous clients must be allowed to describe the cluster."""
        direct = urllib.request.ProxyHandler({})
        trusting = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=self.ca))
        with urllib.request.build_opener(direct, trusting).open(f"https://{self.http}/metrics", timeout=COMMAND_S) as response:
            return float(re.search(rf"^{re.escape(series)} (\S+)$", response.read().decode(), re.MULTILINE)[1])
