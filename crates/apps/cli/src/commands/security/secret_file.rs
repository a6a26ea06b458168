//! Writes files that only their owner may read.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::fd::AsFd;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use cli_records::failure::CliError;
use cli_records::output::notice;

const OWNER_ONLY: u32 = 0o600;

/// A file that is opened before its secret exists, so that no secret is created and then lost.
///
/// An existing file is replaced by a rename: it stays intact until then, and passes on neither mode nor readers.
#[derive(Debug)]
pub(super) struct SecretFile {
    path: PathBuf,
    file: File,
    /// `None` for stdout, a pipe or a device, which are written directly.
    temporary: Option<PathBuf>,
}

impl SecretFile {
    /// `-` is stdout.
    pub(super) fn prepare(path: &Path) -> Result<Self, CliError> {
        Self::open(path).map_err(|error| match error.kind() {
            ErrorKind::AlreadyExists => unwritable(path, &"it is named twice"),
            _ => unwritable(path, &error),
        })
    }

    fn open(path: &Path) -> io::Result<Self> {
        let direct = |file| Self {
            path: path.to_owned(),
            file,
            temporary: None,
        };
        if is_stdout(path) {
            return private_stdout().map(direct);
        }
        let path = match fs::metadata(path) {
            Ok(found) if found.is_file() => fs::canonicalize(path)?,
            Ok(_) => return OpenOptions::new().write(true).open(path).map(direct),
            Err(error) if error.kind() == ErrorKind::NotFound => std::path::absolute(path)?,
            Err(error) => return Err(error),
        };
        let temporary = with_suffix(&path, &format!(".{}.tmp", std::process::id()));
        Ok(Self {
            file: create_private(&temporary)?,
            path,
            temporary: Some(temporary),
        })
    }

    /// The absolute path, for a regular file.
    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Writes the file and says so on stderr, if `is_reported`.
    pub(super) fn write(mut self, text: &str, is_reported: bool) -> Result<(), CliError> {
        let verb = if self.path.exists() {
            "replaced"
        } else {
            "wrote"
        };
        let written = self.file.write_all(text.as_bytes());
        let written = written.and_then(|()| match &self.temporary {
            Some(temporary) => {
                self.file.sync_all()?;
                fs::rename(temporary, &self.path)
            }
            None => Ok(()),
        });
        written.map_err(|error| unwritable(&self.path, &error))?;
        if self.temporary.take().is_some() && is_reported {
            notice(&format!("{verb} {}", self.path.display()));
        }
        Ok(())
    }
}

impl Drop for SecretFile {
    fn drop(&mut self) {
        if let Some(temporary) = &self.temporary {
            // The command is failing for another reason already.
            let _ = fs::remove_file(temporary);
        }
    }
}

pub(super) fn is_stdout(path: &Path) -> bool {
    path == Path::new("-")
}

pub(super) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

/// Fails if the file exists.
pub(super) fn create_private(path: &Path) -> io::Result<File> {
    let mut options = OpenOptions::new();
    options.write(true).create_new(true).mode(OWNER_ONLY);
    options.open(path)
}

/// Call this before a secret is printed: if stdout is redirected to a file, only its owner may then read it.
pub(super) fn restrict_stdout() -> Result<(), CliError> {
    let restricted = private_stdout().map(drop);
    restricted.map_err(|error| unwritable(Path::new("stdout"), &error))
}

fn private_stdout() -> io::Result<File> {
    let file = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    if file.metadata()?.is_file()
        && let Err(error) = file.set_permissions(Permissions::from_mode(OWNER_ONLY))
    {
        // The file belongs to another user, as after `sudo -u`.
        notice(&format!(
            "warning: cannot restrict the file on stdout ({error}); run chmod 600 on it"
        ));
    }
    Ok(file)
}

pub(super) fn unwritable(path: &Path, cause: &dyn std::fmt::Display) -> CliError {
    let message = format!("cannot write {}: {cause}", path.display());
    CliError::failed("OUTPUT", message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_readable_file_stays_intact_until_a_private_one_replaces_it() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("app.toml");
        fs::write(&path, "old").unwrap();
        fs::set_permissions(&path, Permissions::from_mode(0o644)).unwrap();
        drop(SecretFile::prepare(&path).unwrap());
        assert_eq!(fs::read_to_string(&path).unwrap(), "old");
        let file = SecretFile::prepare(&path).unwrap();
        assert!(SecretFile::prepare(&path).is_err(), "named twice");
        file.write("new", false).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "new");
        assert_eq!(
            fs::metadata(&path).unwrap().permissions().mode() & 0o777,
            0o600
        );
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    }

    #[test]
    fn a_directory_and_a_path_in_a_missing_one_are_refused_beforehand() {
        let directory = tempfile::tempdir().unwrap();
        assert!(SecretFile::prepare(directory.path()).is_err());
        assert!(SecretFile::prepare(&directory.path().join("a/b")).is_err());
    }
}
