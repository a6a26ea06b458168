//! Security settings and the constraints between them.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use credentials::JwtSettings;

use super::error::SettingsError;
use super::kind::FilePath;
use super::setting::Setting;
use super::sources::Sources;
use super::table;
use crate::security::ProviderUrl;

/// The admin socket's default name in the data directory.
const ADMIN_SOCKET_FILE: &str = "admin.sock";

/// The validated security settings. `strand broker --help` describes each one.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServerSecurity {
    pub cluster_key: Option<PathBuf>,
    pub insecure: bool,
    pub tls_certificate: Option<PathBuf>,
    pub tls_key: Option<PathBuf>,
    pub tls_client_ca: Option<PathBuf>,
    pub tls_names: Vec<String>,
    pub require_tls: bool,
    pub allow_plaintext_passwords: bool,
    pub key_reload_interval: Duration,
    pub jwt: Option<JwtProvider>,
    pub session_lifetime_max: Option<Duration>,
    /// `None` for the default in the data directory.
    pub admin_socket: Option<PathBuf>,
}

/// The identity provider whose JWTs are accepted.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JwtProvider {
    pub(crate) keys: JwtKeySource,
    pub claims: JwtSettings,
    pub ca: Option<PathBuf>,
    pub refresh_interval: Duration,
}

/// Where an identity provider's public keys come from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum JwtKeySource {
    /// A file with the keys.
    File(PathBuf),
    /// A URL with the keys.
    Url(ProviderUrl),
    /// The issuer's OpenID configuration, which names their URL.
    Discovery(ProviderUrl),
}

impl ServerSecurity {
    pub(super) fn resolve(
        sources: &Sources<'_>,
        is_standalone: bool,
    ) -> Result<Self, SettingsError> {
        let security = Self {
            cluster_key: key_file(sources, &table::CLUSTER_KEY)?,
            insecure: sources.value(&table::INSECURE)?,
            tls_certificate: key_file(sources, &table::TLS_CERTIFICATE)?,
            tls_key: key_file(sources, &table::TLS_KEY)?,
            tls_client_ca: key_file(sources, &table::TLS_CLIENT_CA)?,
            tls_names: sources.optional(&table::TLS_NAMES)?.unwrap_or_default(),
            require_tls: sources.value(&table::REQUIRE_TLS)?,
            allow_plaintext_passwords: sources.value(&table::ALLOW_PLAINTEXT_PASSWORDS)?,
            key_reload_interval: sources.value(&table::KEY_RELOAD_INTERVAL)?,
            jwt: jwt_provider(sources)?,
            session_lifetime_max: sources.optional(&table::SESSION_LIFETIME_MAX)?,
            admin_socket: sources.optional(&table::ADMIN_SOCKET)?,
        };
        security.check_together(is_standalone)?;
        Ok(security)
    }

    /// The admin socket's path for a broker with this data directory.
    pub(crate) fn admin_socket_path(&self, data: &Path) -> PathBuf {
        let given = self.admin_socket.clone();
        given.unwrap_or_else(|| data.join(ADMIN_SOCKET_FILE))
    }

    fn check_together(&self, is_standalone: bool) -> Result<(), SettingsError> {
        const TLS: &str = "TLS; set cluster_key, or tls_certificate and tls_key";
        let has_key = self.cluster_key.is_some();
        let (has_certificate, has_tls_key) =
            (self.tls_certificate.is_some(), self.tls_key.is_some());
        let lacks_tls = !has_key && !has_certificate;
        let (setting, needs) = if has_certificate && !has_tls_key {
            (table::TLS_CERTIFICATE.name, "tls_key, its private key")
        } else if has_tls_key && !has_certificate {
            (table::TLS_KEY.name, "tls_certificate, its certificate")
        } else if self.tls_client_ca.is_some() && lacks_tls {
            (table::TLS_CLIENT_CA.name, TLS)
        } else if self.jwt.is_some() && lacks_tls && !self.allow_plaintext_passwords {
            (table::JWT_ISSUER.name, TLS)
        } else if self.require_tls && lacks_tls {
            (table::REQUIRE_TLS.name, TLS)
        } else if self.require_tls && !has_key && !is_standalone {
            let needs =
                "cluster_key: without it brokers forward requests to each other in plaintext";
            (table::REQUIRE_TLS.name, needs)
        } else if !self.tls_names.is_empty() && !has_key {
            let needs = "cluster_key, which signs the certificate with these names";
            (table::TLS_NAMES.name, needs)
        } else {
            return Ok(());
        };
        Err(SettingsError::Needs { setting, needs })
    }
}

/// The admin socket of a broker started here without flags: by the environment, the config file and the defaults. It
/// need not exist. `None` if those settings are invalid.
pub fn default_admin_socket() -> Option<PathBuf> {
    admin_socket_by(&|name| std::env::var_os(name))
}

pub(super) fn admin_socket_by(environment: &dyn Fn(&str) -> Option<OsString>) -> Option<PathBuf> {
    let flags = BTreeMap::new();
    let sources = Sources::gather(&flags, environment).ok()?;
    match sources.optional(&table::ADMIN_SOCKET).ok()? {
        Some(path) => Some(path),
        None => Some(sources.value(&table::DATA).ok()?.join(ADMIN_SOCKET_FILE)),
    }
}

/// Parses the path of a key file. Refuses a file's content in its place without repeating it, as other errors would.
fn key_file(
    sources: &Sources<'_>,
    setting: &Setting<FilePath>,
) -> Result<Option<PathBuf>, SettingsError> {
    // `LS0tLS1CRUdJT` is `-----BEGIN` in base64, as a Kubernetes Secret holds it.
    let is_content = |text: &str| text.contains("-----BEGIN") || text.starts_with("LS0tLS1CRUdJT");
    match sources.given(setting)? {
        Some(given) if is_content(&given.text) => Err(SettingsError::NotAPath {
            setting: setting.name,
            source_name: given.source,
        }),
        _ => sources.optional(setting),
    }
}

fn jwt_provider(sources: &Sources<'_>) -> Result<Option<JwtProvider>, SettingsError> {
    const FETCHED: &str = "JWT keys that are fetched from a URL";
    let needs = |setting, needs| Err(SettingsError::Needs { setting, needs });
    let keys = key_file(sources, &table::JWT_KEYS)?;
    let ca = key_file(sources, &table::JWT_CA)?;
    let refresh_interval = sources.value(&table::JWT_REFRESH_INTERVAL)?;
    let audience_claim = sources.value(&table::JWT_AUDIENCE_CLAIM)?;
    let user_claim = sources.value(&table::JWT_USER_CLAIM)?;
    let issuer = sources.optional(&table::JWT_ISSUER)?;
    let (issuer, audience) = match (issuer, sources.optional(&table::JWT_AUDIENCE)?) {
        (Some(issuer), Some(audience)) => (issuer, audience),
        _ if keys.is_some() => {
            let both =
                "jwt_issuer and jwt_audience, or tokens meant for other services would be accepted";
            return needs(table::JWT_KEYS.name, both);
        }
        (Some(_), None) => return needs(table::JWT_ISSUER.name, table::JWT_AUDIENCE.name),
        (None, Some(_)) => return needs(table::JWT_AUDIENCE.name, table::JWT_ISSUER.name),
        (None, None) if ca.is_some() => return needs(table::JWT_CA.name, FETCHED),
        (None, None) => return Ok(None),
    };
    let keys = jwt_key_source(keys, &issuer)?;
    if ca.is_some() && matches!(keys, JwtKeySource::File(_)) {
        return needs(table::JWT_CA.name, FETCHED);
    }
    let claims = JwtSettings {
        issuer,
        audience,
        audience_claim,
        user_claim,
    };
    Ok(Some(JwtProvider {
        keys,
        claims,
        ca,
        refresh_interval,
    }))
}

fn jwt_key_source(keys: Option<PathBuf>, issuer: &str) -> Result<JwtKeySource, SettingsError> {
    let Some(keys) = keys else {
        // OpenID Connect Discovery 1.0 §4.
        let issuer = issuer.trim_end_matches('/');
        let url = ProviderUrl::parse(&format!("{issuer}/.well-known/openid-configuration"));
        return url
            .map(JwtKeySource::Discovery)
            .ok_or(SettingsError::Needs {
                setting: table::JWT_ISSUER.name,
                needs: "jwt_keys, unless it is an https URL",
            });
    };
    let Some(url) = keys.to_str().filter(|text| text.contains("://")) else {
        return Ok(JwtKeySource::File(keys));
    };
    ProviderUrl::parse(url).map(JwtKeySource::Url).ok_or(SettingsError::Needs {
        setting: table::JWT_KEYS.name,
        needs: "a file, or an https URL without a user and password; only loopback may use http",
    })
}
