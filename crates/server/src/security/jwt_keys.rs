//! Loads the identity provider's public keys, and reloads them periodically.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use credentials::{JwtKeysError, JwtSettings, JwtVerifier};
use thiserror::Error;

use crate::settings::JwtProvider;

const FILE_BYTES_MAX: u64 = 1 << 20;

/// Why the file of `jwt_keys` cannot be used.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum JwtKeyFileError {
    #[error("jwt_keys = {} cannot be read: {source}", path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    #[error("jwt_keys = {}: {source}", path.display())]
    Invalid { path: PathBuf, source: JwtKeysError },
}

/// The keys in force, and the file that they come from.
#[derive(Clone)]
pub(crate) struct JwtKeyFile {
    provider: JwtProvider,
    content: Vec<u8>,
    verifier: Arc<JwtVerifier>,
    /// The error of the last reload, which has been logged.
    last_error: Option<String>,
}

impl JwtKeyFile {
    pub(crate) fn load(provider: &JwtProvider) -> Result<Self, JwtKeyFileError> {
        let content = read(&provider.keys)?;
        Ok(Self {
            verifier: parse(provider, &content)?,
            provider: provider.clone(),
            content,
            last_error: None,
        })
    }

    pub(crate) fn verifier(&self) -> Arc<JwtVerifier> {
        self.verifier.clone()
    }

    /// Reloads the file on a blocking thread and gives new keys to the broker, until dropped.
    pub(crate) async fn follow(mut self, broker: Arc<Broker>, interval: Duration) {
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
                tracing::info!(file = %self.provider.keys.display(), "reloaded the JWT keys");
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
        let content = read(&self.provider.keys)?;
        if content == self.content {
            return Ok(false);
        }
        self.verifier = parse(&self.provider, &content)?;
        self.content = content;
        Ok(true)
    }
}

fn read(path: &Path) -> Result<Vec<u8>, JwtKeyFileError> {
    let read = || {
        let mut content = Vec::new();
        let file = std::fs::File::open(path)?;
        file.take(FILE_BYTES_MAX + 1).read_to_end(&mut content)?;
        if content.len() as u64 > FILE_BYTES_MAX {
            let text = format!("it has more than {FILE_BYTES_MAX} bytes");
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, text));
        }
        Ok(content)
    };
    read().map_err(|source| JwtKeyFileError::Unreadable {
        path: path.to_owned(),
        source,
    })
}

fn parse(provider: &JwtProvider, content: &[u8]) -> Result<Arc<JwtVerifier>, JwtKeyFileError> {
    let settings = JwtSettings {
        issuer: provider.issuer.clone(),
        audience: provider.audience.clone(),
        user_claim: provider.user_claim.clone(),
    };
    match JwtVerifier::new(content, settings) {
        Ok(verifier) => Ok(Arc::new(verifier)),
        Err(source) => Err(JwtKeyFileError::Invalid {
            path: provider.keys.clone(),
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
        let provider = JwtProvider {
            keys: directory.path().join("keys.json"),
            issuer: "issuer".to_owned(),
            audience: "audience".to_owned(),
            user_claim: "sub".to_owned(),
        };
        let write = |content: &str| std::fs::write(&provider.keys, content).unwrap();
        let refusal = JwtKeyFile::load(&provider).err().unwrap().to_string();
        assert!(refusal.contains("keys.json cannot be read"), "{refusal}");
        write(&key_set("first"));
        let mut file = JwtKeyFile::load(&provider).unwrap();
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
