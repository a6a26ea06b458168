"""Runs a closed broker and manages it as its operator does, with `strand` through the admin socket."""

import itertools
import json
import os
import pathlib
import shlex
import ssl
import tempfile

from broker import Broker, metric, run_strand, strand
from issuers import IdentityProvider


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
        self.cluster_key = files.write(cluster_key or run_strand("security", "key"))
        jwt = ["--jwt-issuer", self.provider.ISSUER, "--jwt-audience", self.provider.AUDIENCE]
        super().__init__("--cluster-key", self.cluster_key, "--jwt-keys", files.write(self.provider.keys()), *jwt, *flags)
        try:
            self.ca = ca or files.write(self.run("security ca"))
        except AssertionError:
            self.close()
            raise

    def run(self, line, stdin=""):
        """Runs a command line of `strand` as the admin."""
        return strand(os.path.join(self.home.name, "data", "admin.sock"), *shlex.split(line), stdin=stdin)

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
        """Anonymous clients must be allowed to describe the cluster."""
        return metric(f"https://{self.http}", series, ssl.create_default_context(cafile=self.ca))
