//! Sets up closed brokers: the cluster key, and through the admin socket rules and one user.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use model::access::{Grantee, PatternType, Principal, Secret, UserName};
use rustls::ClientConfig;
use strandline_client::{Admin, Client};

use crate::broker::Broker;
use crate::load::block_on;
use crate::rules::{allow_all, numbered_rule};
use crate::wire::client_config;

/// [`add_rules`] allows everything on the topics with this prefix.
pub(crate) const ALLOWED_PREFIX: &str = "bench-";

const USER: &str = "bench";
const PASSWORD: &str = "only for benchmarks";

const RULES_PER_CALL: usize = 10_000;

/// The ways to connect to a closed broker over TLS.
pub(crate) struct Logins {
    pub(crate) user: Principal,
    /// Without a client certificate.
    pub(crate) tls: Arc<ClientConfig>,
    /// With the user's certificate.
    pub(crate) certified: Arc<ClientConfig>,
    /// The `authorization` header with the user's password.
    pub(crate) basic: String,
}

/// Starts a broker with a cluster key, stored next to the data directory. A new cluster forms closed.
pub(crate) fn start_closed(program: &Path, data: &Path) -> Result<Broker> {
    let flags = key_flags(program, &data.with_extension("pem"))?;
    Broker::start_with(program, data, &flags)
}

/// The flags for the cluster key in `file`, which is generated if it is missing.
pub(crate) fn key_flags(program: &Path, file: &Path) -> Result<[String; 2]> {
    if !file.exists() {
        let mut command = Command::new(program);
        command.args(["security", "key", "--to"]).arg(file);
        let output = command.output().context("running `strand security key`")?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "no cluster key: {said}");
    }
    Ok(["--cluster-key".to_owned(), file.display().to_string()])
}

/// Adds `count` rules, at least two, alternately for anonymous clients and for the user of [`add_user`]. The first two
/// are for [`ALLOWED_PREFIX`]; the others match no topic in use.
pub(crate) fn add_rules(broker: &Broker, count: usize) -> Result<()> {
    let grantees = [Grantee::Anonymous, Grantee::User(UserName::new(USER)?)];
    let grant = |grantee| allow_all(grantee, PatternType::Prefixed, ALLOWED_PREFIX.to_owned());
    let mut rules = Vec::from(grantees.clone().map(grant));
    rules.extend((2..count).map(|number| numbered_rule(number, grantees[number % 2].clone())));
    as_admin(broker, async |admin| {
        for some in rules.chunks(RULES_PER_CALL) {
            admin.update_rules(some, &[]).await?;
        }
        Ok(())
    })
}

/// Creates the user, with a password and a certificate.
pub(crate) fn add_user(broker: &Broker) -> Result<Logins> {
    let (user, password) = (UserName::new(USER)?, Secret::new(PASSWORD));
    let (status, (certificate, key)) = as_admin(broker, async |admin| {
        admin.create_user(&user, Some(&password), &[]).await?;
        let status = admin.who_am_i().await?;
        Ok((status, admin.create_certificate(&user, None).await?))
    })?;
    ensure!(status.is_closed, "the broker is open");
    let authority = status.certificate_authority.context("no CA")?;
    Ok(Logins {
        user: Principal::User(user),
        tls: client_config(&authority, None)?,
        certified: client_config(&authority, Some((certificate.as_str(), &key)))?,
        basic: format!("Basic {}", STANDARD.encode(format!("{USER}:{PASSWORD}"))),
    })
}

fn as_admin<T>(broker: &Broker, ask: impl AsyncFnOnce(Admin) -> Result<T>) -> Result<T> {
    let address = format!("unix:{}", broker.admin_socket().display());
    block_on(async { ask(Client::connect(&address)?.admin()).await })
}
