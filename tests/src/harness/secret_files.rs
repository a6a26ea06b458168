//! A temporary directory for keys, certificates and profiles.

use std::fs;
use std::io::Write;

use tempfile::{NamedTempFile, TempDir};

use super::ran::strand;

/// Files that only their owner may read. Paths are text, since they go into command lines.
#[derive(Debug)]
pub struct SecretFiles(TempDir);

impl Default for SecretFiles {
    fn default() -> Self {
        Self(tempfile::tempdir().expect("a temporary directory"))
    }
}

impl SecretFiles {
    /// The path of a file, which need not exist.
    pub fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    /// Creates or replaces a file atomically, and returns its path.
    pub fn write(&self, name: &str, text: &str) -> String {
        let mut file = NamedTempFile::new_in(&self.0).expect("a temporary file");
        file.write_all(text.as_bytes()).expect("it is written");
        let path = self.path(name);
        file.persist(&path).expect("it is renamed");
        path
    }

    /// A file's text.
    #[track_caller]
    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).expect("the file exists")
    }
}

/// The text of a new cluster key.
#[track_caller]
pub fn new_cluster_key() -> String {
    strand(&["security", "key"], b"").ok().text()
}
