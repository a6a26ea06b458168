//! Exposes this crate's private decoders to the fuzz targets.

use std::path::Path;

use crate::journal;
use crate::segment::{SegmentName, SparseIndex};
use crate::settled::file::SettledFooter;
use crate::settled::manifest::SettledManifest;
use crate::small_file;
use crate::start_file::StoredLogStart;
use crate::term_table::TermTable;

/// The magics of the small files and the journal.
pub const MAGICS: [[u8; 4]; 8] = [
    *b"SLs1", *b"SLt1", *b"SLi1", *b"SLi2", *b"SLc1", *b"SLj1", *b"SLm1", *b"SLf1",
];

/// Wraps a payload in a valid frame, because a fuzzer rarely guesses a checksum.
pub fn framed(magic: [u8; 4], payload: &[u8]) -> Vec<u8> {
    small_file::encode(magic, payload)
}

/// Decodes the bytes as each kind of small file and returns how many succeeded. Panics if a round trip differs.
pub fn small_files(bytes: &[u8]) -> usize {
    let mut sound = 0;
    if let Ok(start) = StoredLogStart::decode(bytes) {
        assert_eq!(StoredLogStart::decode(&start.encode()), Ok(start));
        sound += 1;
    }
    if let Ok(terms) = TermTable::decode(bytes) {
        assert_eq!(terms.encode(), bytes);
        sound += 1;
    }
    if let Ok((summary, index)) = SparseIndex::decode(bytes) {
        let again = SparseIndex::decode(&index.encode(&summary));
        assert_eq!(again, Ok((summary, index)));
        sound += 1;
    }
    if let Ok(manifest) = SettledManifest::decode(bytes) {
        assert_eq!(SettledManifest::decode(&manifest.encode()), Ok(manifest));
        sound += 1;
    }
    if let Ok(footer) = SettledFooter::decode(bytes) {
        assert_eq!(footer.encode(), bytes);
        sound += 1;
    }
    sound
}

/// Replays the bytes as a journal; `None` if they are damaged.
pub fn journal(bytes: &[u8]) -> Option<journal::Values> {
    let replayed = journal::replay(Path::new("journal"), bytes);
    replayed.ok().map(|replayed| replayed.latest)
}

/// Returns whether `name` is a segment name. Panics if a round trip differs.
pub fn segment_name(name: &str) -> bool {
    let parsed = SegmentName::parse(name);
    if let Some(parsed) = parsed {
        assert_eq!(parsed.log_file(), name);
    }
    parsed.is_some()
}
