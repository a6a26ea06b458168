//! Loads the identity provider's public keys from a file, and reloads them periodically.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use credentials::{JwtKeysError, JwtSettings, JwtVerifier};
use thiserror::Error;
use tls::{HttpsDialer, TlsError};
use tokio::task::JoinSet;

use super::jwt_fetch::JwtKeyFetcher;
use crate::settings::{JwtKeySource, JwtProvider, read_bounded};

/// Why the file of `jwt_keys` or `jwt_ca` cannot be used.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum JwtKeyFileError {
    #[error("jwt_keys = {} cannot be read: {source}", path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    #[error("jwt_keys = {}: {source}", path.display())]
    Invalid { path: PathBuf, source: JwtKeysError },
    #[error("jwt_ca: {0}")]
    Ca(#[from] TlsError),
}

/// The provider's keys, wherever they come from.
#[derive(Clone)]
pub(crate) enum JwtKeys {
    File(JwtKeyFile),
    Fetched(Box<JwtKeyFetcher>),
}

impl JwtKeys {
    /// Reads the files that the settings name. It fetches nothing: a broker must start while its provider is down.
    pub(crate) fn load(provider: &JwtProvider) -> Result<Self, JwtKeyFileError> {
        if let Some(ca) = &provider.ca {
            HttpsDialer::load(Some(ca))?;
        }
        let fetched = |url, is_discovery| {
            Self::Fetched(Box::new(JwtKeyFetcher::new(provider, url, is_discovery)))
        };
        Ok(match &provider.keys {
            JwtKeySource::File(path) => Self::File(JwtKeyFile::load(path, &provider.claims)?),
            JwtKeySource::Url(url) => fetched(url, false),
            JwtKeySource::Discovery(url) => fetched(url, true),
        })
    }

    /// Gives the broker its keys, and spawns the task that keeps them current. `interval` is `key_reload_interval`.
    pub(crate) fn start(self, broker: &Arc<Broker>, interval: Duration, tasks: &mut JoinSet<()>) {
        let broker = broker.clone();
        match self {
            Self::File(file) => {
                broker.set_jwt_verifier(file.verifier());
                tasks.spawn(file.follow(broker, interval));
            }
            Self::Fetched(fetcher) => {
                let requests = broker.jwt_key_requests();
                let install = move |verifier| broker.set_jwt_verifier(Arc::new(verifier));
                tasks.spawn(fetcher.follow(requests, interval, install));
            }
        }
    }
}

/// The keys in force, and the file that they come from.
#[derive(Clone)]
pub(crate) struct JwtKeyFile {
    path: PathBuf,
    claims: JwtSettings,
    content: Vec<u8>,
    verifier: Arc<JwtVerifier>,
    /// The error of the last reload, which has been logged.
    last_error: Option<String>,
}

impl JwtKeyFile {
    fn load(path: &Path, claims: &JwtSettings) -> Result<Self, JwtKeyFileError> {
        let content = read(path)?;
        Ok(Self {
            verifier: parse(path, claims, &content)?,
            path: path.to_owned(),
            claims: claims.clone(),
            content,
            last_error: None,
        })
    }

    fn verifier(&self) -> Arc<JwtVerifier> {
        self.verifier.clone()
    }

    /// Reloads the file on a blocking thread and gives new keys to the broker, until dropped.
    async fn follow(mut self, broker: Arc<Broker>, interval: Duration) {
        loop {
            tokio::time::sleep(interval).await;
            let reload = tokio::task::spawn_blocking(move || {
                let is_changed = self.reload();
                (self, is_changed)
            });
            // The runtime is stopping, or the panic hook has logged a panic.
            let Ok((file, is_changed)) = reload.await else {
                return;
            };
            self = file;
            if is_changed {
                broker.set_jwt_verifier(self.verifier());
                tracing::info!(file = %self.path.display(), "reloaded the JWT keys");
            }
        }
    }

    /// Returns whether the keys have changed. Logs an error unless the previous reload had the same.
    fn reload(&mut self) -> bool {
        let reloaded = self.try_reload();
        let error = reloaded.as_ref().err().map(ToString::to_string);
        metrics::gauge!("strandline_jwt_keys_invalid").set(f64::from(u8::from(error.is_some())));
        if error.is_some() && error != self.last_error {
            tracing::error!(
                error = error.as_deref(),
                "cannot reload the JWT keys, the previous ones stay in force"
            );
        }
        self.last_error = error;
        reloaded.unwrap_or(false)
    }

    fn try_reload(&mut self) -> Result<bool, JwtKeyFileError> {
        let content = read(&self.path)?;
        if content == self.content {
            return Ok(false);
        }
        self.verifier = parse(&self.path, &self.claims, &content)?;
        self.content = content;
        Ok(true)
    }
}

fn read(path: &Path) -> Result<Vec<u8>, JwtKeyFileError> {
    read_bounded(path).map_err(|source| JwtKeyFileError::Unreadable {
        path: path.to_owned(),
        source,
    })
}

fn parse(
    path: &Path,
    claims: &JwtSettings,
    content: &[u8],
) -> Result<Arc<JwtVerifier>, JwtKeyFileError> {
    match JwtVerifier::new(content, claims.clone()) {
        Ok(verifier) => Ok(Arc::new(verifier)),
        Err(source) => Err(JwtKeyFileError::Invalid {
            path: path.to_owned(),
            source,
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The P-256 key of RFC 7517, appendix A.1, under the given id.
    fn key_set(id: &str) -> String {
        let x = "MKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4";
        let y = "4Etl6SRW2YiLUrN5vfvVHuhp7x8PxltmWWlbbM4IFyM";
        format!(r#"{{"keys":[{{"kty":"EC","crv":"P-256","kid":"{id}","x":"{x}","y":"{y}"}}]}}"#)
    }

    #[test]
    fn an_invalid_file_is_refused_at_first_and_later_leaves_the_previous_keys_in_force() {
        let directory = tempfile::TempDir::new().unwrap();
        let path = directory.path().join("keys.json");
        let claims = JwtSettings {
            issuer: "issuer".to_owned(),
            audience: "audience".to_owned(),
            audience_claim: "aud".to_owned(),
            user_claim: "sub".to_owned(),
        };
        let write = |content: &str| std::fs::write(&path, content).unwrap();
        let refusal = JwtKeyFile::load(&path, &claims).err().unwrap().to_string();
        assert!(refusal.contains("keys.json cannot be read"), "{refusal}");
        write(&key_set("first"));
        let mut file = JwtKeyFile::load(&path, &claims).unwrap();
        let first = file.verifier();
        assert!(!file.reload());
        write("{");
        assert!(!file.reload() && file.last_error.is_some());
        assert!(Arc::ptr_eq(&first, &file.verifier()));
        write(&key_set("second"));
        assert!(file.reload() && file.last_error.is_none());
        assert!(!Arc::ptr_eq(&first, &file.verifier()));
    }
}
