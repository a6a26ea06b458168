//! Profiles: TOML files with a cluster's addresses, its CA and one user's credentials.

mod parse;

use std::env;
use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use model::access::Secret;
use thiserror::Error;
use toml::{Table, Value};

use crate::security::{ClientSecurity, SecretSource, read_text};

/// The address that is used if a profile names none.
pub const DEFAULT_SERVER: &str = model::ports::GRPC_ON_LOOPBACK;

/// How to connect to a cluster. `strand security user add NAME --profile-to FILE` writes one.
///
/// Each field is the file's key of the same name. A [`SecretSource`] is either that key with the text, or the key with
/// `_file` appended and a path relative to the profile.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Profile {
    /// Bootstrap addresses, or the admin socket. In the file, a list or a text with commas.
    pub server: Vec<String>,
    /// Whether to use TLS even without a CA and credentials.
    pub tls: bool,
    /// The CA certificates to trust instead of the system's.
    pub ca: Option<SecretSource>,
    /// The user whose password it is.
    pub user: Option<String>,
    /// The password.
    pub password: Option<SecretSource>,
    /// A cluster token or a JWT.
    pub token: Option<SecretSource>,
    /// The client certificate.
    pub certificate: Option<SecretSource>,
    /// The certificate's key, unless `certificate` contains it.
    pub key: Option<SecretSource>,
    /// The application's name, for quotas.
    pub client_id: Option<String>,
}

/// Why a profile cannot be used. The message never contains a secret.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ProfileError {
    /// The file cannot be read.
    #[error("cannot read the profile {}: {cause}", .path.display())]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        cause: io::Error,
    },
    /// The file's content is invalid.
    #[error("the profile {} is invalid: {problem}", .path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        problem: String,
    },
    /// No profile has this name.
    #[error(
        "there is no [profiles.{name}] in {}; use one of [{}], or a path such as ./{name}",
        .path.display(),
        .known.join(", ")
    )]
    Unknown {
        /// The user's configuration file.
        path: PathBuf,
        /// The requested name.
        name: String,
        /// The names in the file.
        known: Vec<String>,
    },
}

impl Profile {
    /// Reads the profile at the top level of a file.
    pub fn read(path: impl AsRef<Path>) -> Result<Self, ProfileError> {
        read_file(path.as_ref()).map(|file| file.top)
    }

    /// Finds a profile as `strand --profile` does.
    ///
    /// A text that has a `/` or ends in `.toml` is a path. Any other names a table `[profiles.NAME]` in
    /// `$XDG_CONFIG_HOME/strand/config.toml`, by default under `~/.config`. `None` selects the top level of that file,
    /// or an empty profile if it does not exist.
    pub fn find(name: Option<&str>) -> Result<Self, ProfileError> {
        let directory = |name| env::var_os(name).filter(|path| !path.is_empty());
        let home = || directory("HOME").map(|home| Path::new(&home).join(".config"));
        let base = directory("XDG_CONFIG_HOME")
            .map(PathBuf::from)
            .or_else(home);
        let base = base.unwrap_or_else(|| PathBuf::from("~/.config"));
        Self::find_in(&base.join("strand/config.toml"), name)
    }

    fn find_in(config: &Path, name: Option<&str>) -> Result<Self, ProfileError> {
        if let Some(path) = name.filter(|name| name.contains('/') || name.ends_with(".toml")) {
            return Self::read(path);
        }
        // Also if HOME belongs to another user, as after `sudo -u`.
        let mut file = match config.exists() {
            true => read_file(config)?,
            false => parse::ProfileFile::default(),
        };
        let Some(name) = name else {
            return Ok(file.top);
        };
        let found = file.named.remove(name);
        found.ok_or_else(|| ProfileError::Unknown {
            path: config.to_owned(),
            name: name.to_owned(),
            known: file.named.into_keys().collect(),
        })
    }

    /// The settings for [`Client::connect_secure`](crate::Client::connect_secure).
    pub fn security(&self) -> ClientSecurity {
        let user = Some(self.user.clone().unwrap_or_default());
        let password = self.password.clone().map(|password| (user, password));
        let with_key = |chain: &SecretSource| {
            let key = self.key.as_ref().unwrap_or(chain);
            (chain.clone(), key.clone())
        };
        ClientSecurity {
            wants_tls: self.tls,
            ca: self.ca.clone(),
            login: password.or_else(|| self.token.clone().map(|token| (None, token))),
            identity: self.certificate.as_ref().map(with_key),
            client_id: self.client_id.clone(),
        }
    }

    /// The text of a profile file.
    pub fn to_toml(&self) -> Secret {
        let mut text = String::new();
        let mut line = |key: &str, value: Value| {
            let table = Table::from_iter([(key.to_owned(), value)]);
            text.push_str(&table.to_string());
        };
        if !self.server.is_empty() {
            line("server", self.server.clone().into());
        }
        if self.tls {
            line("tls", true.into());
        }
        for (key, value) in [("client_id", &self.client_id), ("user", &self.user)] {
            if let Some(value) = value {
                line(key, value.as_str().into());
            }
        }
        for (key, source) in [
            ("password", &self.password),
            ("token", &self.token),
            ("certificate", &self.certificate),
            ("key", &self.key),
            ("ca", &self.ca),
        ] {
            match source {
                Some(SecretSource::Text(secret)) => line(key, secret.expose().into()),
                Some(SecretSource::File(path)) => {
                    line(&format!("{key}_file"), path.display().to_string().into());
                }
                None => {}
            }
        }
        Secret::new(text)
    }

    /// Writes the profile to a new file that only its owner may read.
    ///
    /// # Errors
    /// Fails with [`io::ErrorKind::AlreadyExists`] if the file exists.
    pub fn write(&self, path: impl AsRef<Path>) -> io::Result<()> {
        let mut options = OpenOptions::new();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let mut file = options.write(true).create_new(true).open(path)?;
        file.write_all(self.to_toml().expose().as_bytes())
    }
}

fn read_file(path: &Path) -> Result<parse::ProfileFile, ProfileError> {
    let unreadable = |cause| ProfileError::Unreadable {
        path: path.to_owned(),
        cause,
    };
    let text = read_text(path).map_err(unreadable)?;
    // The files that it names are read again later, possibly from another working directory.
    let absolute = std::path::absolute(path).map_err(unreadable)?;
    let directory = absolute.parent().unwrap_or(&absolute);
    parse::file(&text, directory).map_err(|problem| ProfileError::Invalid {
        path: path.to_owned(),
        problem,
    })
}

#[cfg(test)]
mod tests;
