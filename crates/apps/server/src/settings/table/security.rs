//! The settings of the console, keys, TLS, logins and the admin socket. They name files and hold no secret themselves.

use std::time::Duration;

use web_console::ConsoleAudience;

use crate::settings::kind::{FilePath, HostNames, Interval, Name, Switch, Words};
use crate::settings::setting::{Default, SWITCH, Setting};

const CLAIM: Name = Name { bytes_max: 2048 };

pub(crate) static CONSOLE: Setting<Words<Option<ConsoleAudience>>> = Setting {
    name: "console",
    placeholder: "local|everyone|off",
    kind: Words(&[
        ("local", Some(ConsoleAudience::Local)),
        ("everyone", Some(ConsoleAudience::Everyone)),
        ("off", None),
    ]),
    default: Default::Is("local"),
    help: "Who gets the browser console on the HTTP port while the cluster is open: this machine, or every client, which \
           may then read and delete everything. In a closed cluster its users sign in from anywhere, unless it is off.",
};

pub(crate) static CONSOLE_HOSTS: Setting<HostNames> = Setting {
    name: "console_hosts",
    placeholder: "HOST,..",
    kind: HostNames,
    default: Default::Unset("none"),
    help: "More host names for the console, the registry and the management API, such as a load balancer's. They already accept IP \
           addresses, localhost, the host's name, the advertised hosts and tls_names.",
};

pub(crate) static CLUSTER_KEY: Setting<FilePath> = Setting {
    name: "cluster_key",
    placeholder: "FILE",
    kind: FilePath::FILE,
    default: Default::Unset("none"),
    help: "The file made by `strand security key`, the same on all brokers. Brokers authenticate each other with it \
           and issue their own TLS certificates. A new cluster with a key forms closed; an existing one stays open \
           until `strand security close`.",
};

pub(crate) static INSECURE: Setting<Switch> = Setting {
    name: "insecure",
    placeholder: SWITCH,
    kind: Switch,
    default: Default::Is("false"),
    help: "Lets an open data directory start beyond loopback, and a new one start open with a cluster key: every client \
           may do everything. It never opens a closed cluster.",
};

pub(crate) static TLS_CERTIFICATE: Setting<FilePath> = Setting {
    name: "tls_certificate",
    placeholder: "FILE",
    kind: FilePath::FILE,
    default: Default::Unset("a certificate of the cluster key"),
    help: "Your own certificate chain in PEM, shown to clients. Brokers still use the cluster key with each other.",
};

pub(crate) static TLS_KEY: Setting<FilePath> = Setting {
    name: "tls_key",
    placeholder: "FILE",
    kind: FilePath::FILE,
    default: Default::Unset("none"),
    help: "The unencrypted private key of tls_certificate, in PEM.",
};

pub(crate) static TLS_CLIENT_CA: Setting<FilePath> = Setting {
    name: "tls_client_ca",
    placeholder: "FILE",
    kind: FilePath::FILE,
    default: Default::Unset("none"),
    help: "Your own CA certificates in PEM. A client certificate that they sign logs in as the existing user that \
           its common name names.",
};

pub(crate) static TLS_NAMES: Setting<HostNames> = Setting {
    name: "tls_names",
    placeholder: "HOST,..",
    kind: HostNames,
    default: Default::Unset("none"),
    help: "More names for the broker's own certificate, such as a load balancer's. It already has the advertised \
           hosts, those listened on, the host's name and localhost.",
};

pub(crate) static REQUIRE_TLS: Setting<Switch> = Setting {
    name: "require_tls",
    placeholder: SWITCH,
    kind: Switch,
    default: Default::Is("false"),
    help: "Whether the gRPC, Kafka, AMQP, management and registry ports refuse plaintext, except for health checks. \
           Otherwise each serves both TLS and plaintext. Set it only once all clients use TLS and all brokers have the cluster key.",
};

pub(crate) static ALLOW_PLAINTEXT_PASSWORDS: Setting<Switch> = Setting {
    name: "allow_plaintext_passwords",
    placeholder: SWITCH,
    kind: Switch,
    default: Default::Is("false"),
    help: "Whether a closed cluster accepts passwords and tokens without TLS, on every port. Anyone on the network path \
           can read them, so set it only behind a proxy that ends TLS, or on a network that you trust.",
};

pub(crate) static KEY_RELOAD_INTERVAL: Setting<Interval> = Setting {
    name: "key_reload_interval",
    placeholder: "DURATION",
    kind: Interval {
        least: Duration::from_millis(10),
        // The broker's certificate is renewed at a reload, in its last ten days.
        most: Duration::from_secs(24 * 3600),
    },
    default: Default::Is("10s"),
    help: "How often the files of keys and certificates are read again. An invalid file is logged, and the previous \
           content stays in force. Also the pause after a fetch of the JWT keys that has failed, or that an unknown key \
           has caused.",
};

pub(crate) static JWT_KEYS: Setting<FilePath> = Setting {
    name: "jwt_keys",
    placeholder: "FILE|URL",
    kind: FilePath::FILE,
    default: Default::Unset("those that jwt_issuer publishes"),
    help: "An identity provider's public keys, as JWKS or PEM: a file, or an https URL. Needs jwt_issuer and \
           jwt_audience.",
};

pub(crate) static JWT_CA: Setting<FilePath> = Setting {
    name: "jwt_ca",
    placeholder: "FILE",
    kind: FilePath::FILE,
    default: Default::Unset("the system's root certificates"),
    help: "The CA certificates, in PEM, of the server from which the JWT keys are fetched.",
};

pub(crate) static JWT_REFRESH_INTERVAL: Setting<Interval> = Setting {
    name: "jwt_refresh_interval",
    placeholder: "DURATION",
    kind: Interval::within(Duration::from_millis(10)..=Duration::from_secs(24 * 3600)),
    default: Default::Is("5m"),
    help: "How often the JWT keys are fetched from a URL, and so how long a key that the provider has withdrawn stays \
           valid. A JWT of an unknown key has them fetched at once.",
};

pub(crate) static JWT_ISSUER: Setting<Name> = Setting {
    name: "jwt_issuer",
    placeholder: "ISSUER",
    kind: CLAIM,
    default: Default::Unset("none: no JWT is accepted"),
    help: "The value that a JWT's `iss` claim must have. Existing users may log in with a JWT that this issuer signs. \
           Without jwt_keys it must be an https URL, whose OpenID configuration names the keys. Needs jwt_audience.",
};

pub(crate) static JWT_AUDIENCE: Setting<Name> = Setting {
    name: "jwt_audience",
    placeholder: "AUDIENCE",
    kind: CLAIM,
    default: Default::Unset("none"),
    help: "The value that a JWT's audience claim must include.",
};

pub(crate) static JWT_AUDIENCE_CLAIM: Setting<Name> = Setting {
    name: "jwt_audience_claim",
    placeholder: "CLAIM",
    kind: CLAIM,
    default: Default::Is("aud"),
    help: "The claim of a JWT that holds the audience, such as client_id for tokens that have no `aud`.",
};

pub(crate) static JWT_USER_CLAIM: Setting<Name> = Setting {
    name: "jwt_user_claim",
    placeholder: "CLAIM",
    kind: CLAIM,
    default: Default::Is("sub"),
    help: "The claim of a JWT that names the user.",
};

pub(crate) static SESSION_LIFETIME_MAX: Setting<Interval> = Setting {
    name: "session_lifetime_max",
    placeholder: "DURATION",
    kind: Interval::within(Duration::from_secs(1)..=Duration::from_secs(366 * 24 * 3600)),
    default: Default::Unset("unlimited"),
    help: "How long a SASL login lasts before the client must log in again; Kafka's connections.max.reauth.ms. \
           Deleting a user or changing its password ends its sessions without this.",
};

pub(crate) static ADMIN_SOCKET: Setting<FilePath> = Setting {
    name: "admin_socket",
    placeholder: "PATH",
    kind: FilePath::FILE,
    default: Default::Unset("admin.sock in the data directory"),
    help: "A Unix socket on which the broker's own user and root may do everything, without a login. Its path may \
           have about 100 bytes.",
};
