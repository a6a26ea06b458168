//! The program's version and formats.

use crate::data_directory::DIRECTORY_FORMAT;

/// The version, then one line for each kind of format, with the newest that this program reads.
pub fn version_and_formats() -> String {
    format!(
        "{}\nreads metadata formats up to {}\nreads peer formats up to {}\nreads data directory formats up to {DIRECTORY_FORMAT}",
        env!("CARGO_PKG_VERSION"),
        metadata::format::FORMAT_VERSION,
        peers::PEER_FORMAT,
    )
}
