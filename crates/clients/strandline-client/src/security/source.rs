//! Secrets and certificates, given as text or read from files that may be renewed.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use model::access::Secret;
use model::text::decode;

use super::ConnectError;

const FILE_BYTES_MAX: u64 = 4 << 20;

/// A password, token, certificate or key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SecretSource {
    /// The text itself.
    Text(Secret),
    /// A file with the text.
    File(PathBuf),
}

impl SecretSource {
    /// Returns the text. A file's byte order mark and final line breaks are not part of it.
    ///
    /// # Errors
    /// Fails if the file is unreadable, empty, not text or larger than 4 MiB.
    pub fn read(&self) -> Result<Secret, ConnectError> {
        match self {
            Self::Text(text) => Ok(text.clone()),
            Self::File(path) => read_secret(path),
        }
    }
}

/// The latest text of a [`SecretSource`].
#[derive(Debug)]
pub(super) struct RenewedSecret {
    /// Only a regular file: a pipe can be read once.
    path: Option<PathBuf>,
    last: Mutex<Secret>,
}

impl RenewedSecret {
    pub(super) fn open(source: &SecretSource) -> Result<Self, ConnectError> {
        let path = match source {
            SecretSource::File(path) if path.is_file() => Some(path.clone()),
            _ => None,
        };
        let last = Mutex::new(source.read()?);
        Ok(Self { path, last })
    }

    /// Reads the file again. While it is missing or empty, as during its replacement, the last text stays in use.
    pub(super) fn current(&self) -> Secret {
        match self.path.as_deref().map(read_secret) {
            Some(Ok(text)) => *self.locked() = text,
            Some(Err(error)) => tracing::debug!(%error, "using the file's previous content"),
            None => {}
        }
        self.locked().clone()
    }

    /// The text that was last read; `None` if it cannot change.
    pub(super) fn last_of_file(&self) -> Option<Secret> {
        self.path.as_ref().map(|_| self.locked().clone())
    }

    fn locked(&self) -> MutexGuard<'_, Secret> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read_secret(path: &Path) -> Result<Secret, ConnectError> {
    let unreadable = |cause: String| ConnectError::Unreadable {
        path: path.to_owned(),
        cause,
    };
    let text = read_text(path).map_err(|error| unreadable(error.to_string()))?;
    match text.trim_end_matches(['\r', '\n']) {
        "" => Err(unreadable("it is empty".to_owned())),
        text => Ok(Secret::new(text)),
    }
}

/// Reads a small text file.
pub(crate) fn read_text(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    let mut file = File::open(path)?.take(FILE_BYTES_MAX + 1);
    if file.read_to_end(&mut bytes)? as u64 > FILE_BYTES_MAX {
        return Err(io::Error::other("it is larger than 4 MiB"));
    }
    decode(&bytes).map_err(io::Error::other)
}
