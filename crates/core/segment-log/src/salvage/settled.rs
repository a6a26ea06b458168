//! Salvages settled files: rewrites a damaged one without its lost batches, and rebuilds a lost manifest from the
//! footers.

use std::io::ErrorKind;
use std::ops::Range;

use bytes::Bytes;
use model::batch::{Batch, OFFSETS_PER_BATCH_MAX};
use model::{Clock, Offset, SystemClock, Timestamp};

use super::source::SegmentSource;
use super::{FileFault, LogSalvage, SalvageError};
use crate::settled::file::{SettledEncoder, SettledFooter, TRAILER_BYTES};
use crate::settled::is_settled_name;
use crate::settled::manifest::{MANIFEST_FILE, SettledManifest, file_id, file_name};
use crate::{SettledEnd, SettledEntry};

/// The result of [`LogSalvage::salvage_settled`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SalvagedSettledFiles {
    /// The settled offsets.
    pub offsets: Range<Offset>,
    /// The ranges within `offsets` whose records are lost.
    pub lost: Vec<Range<Offset>>,
}

impl LogSalvage {
    /// Whether the log's directory has settled files or their manifest.
    pub fn has_settled(&self) -> bool {
        self.files.iter().any(|name| is_settled_name(name))
    }

    /// Verifies the settled files, on which the snapshot relies up to `required`. Blocks.
    pub fn salvage_settled(
        &mut self,
        required: SettledEnd,
    ) -> Result<SalvagedSettledFiles, SalvageError> {
        let file = self.path.join(MANIFEST_FILE);
        let faults = self.faults.len();
        let stored =
            SettledManifest::read(&*self.disk, &self.path).map_err(SalvageError::at(&file))?;
        let mut lost = Vec::new();
        let mut manifest = match stored.unwrap_or_else(|| Ok(SettledManifest::default())) {
            Ok(manifest) if manifest.end() >= required.offset => manifest,
            stored => {
                let reason = stored
                    .err()
                    .unwrap_or_else(|| "it is missing or outdated".to_owned());
                self.faults.push(FileFault::new(file, reason));
                self.rebuild_manifest(required, &mut lost)?
            }
        };
        for entry in &mut manifest.files {
            if !self.states.contains_key(&file_name(entry.id)) {
                self.salvage_file(entry, &mut lost)?;
            }
        }
        self.settled = manifest.files.iter().map(|it| file_name(it.id)).collect();
        self.settled.push(MANIFEST_FILE.to_owned());
        if self.faults.len() > faults {
            self.states
                .insert(MANIFEST_FILE.to_owned(), manifest.encode());
        }
        if self.end.offset < manifest.end() {
            self.add_fault("its segments end before its settled files");
        }
        // Pad the log up to the settled end, because new records at settled offsets would never be read.
        while let lacking @ 1.. = manifest.end().since(self.end.offset) {
            let offsets = u32::try_from(lacking).unwrap_or(OFFSETS_PER_BATCH_MAX);
            self.append_segment(Batch::without_records(offsets), None);
        }
        Ok(SalvagedSettledFiles {
            offsets: manifest.start..manifest.end(),
            lost,
        })
    }

    /// Rebuilds the manifest from the files' footers. Among overlapping files the newest wins, because a complete file
    /// is valid even before it is committed.
    fn rebuild_manifest(
        &mut self,
        required: SettledEnd,
        lost: &mut Vec<Range<Offset>>,
    ) -> Result<SettledManifest, SalvageError> {
        let ids: Vec<_> = self.files.iter().filter_map(|name| file_id(name)).collect();
        let mut found: Vec<SettledEntry> = Vec::new();
        for id in ids.iter().rev() {
            let Some(footer) = footer_of(&self.read_settled(*id)?) else {
                continue;
            };
            let new = footer.entry(*id, SystemClock.now());
            if found
                .iter()
                .all(|it| it.end.offset <= new.first_offset || new.end.offset <= it.first_offset)
            {
                found.push(new);
            }
        }
        found.sort_unstable_by_key(|it| it.first_offset);
        let mut manifest = SettledManifest::default();
        let mut id = ids.last().copied().unwrap_or(0);
        for next in found.into_iter().map(Some).chain([None]) {
            let end = next.map_or(required, |it| SettledEnd {
                offset: it.first_offset,
                ..it.end
            });
            if manifest.end() < end.offset {
                id += 1;
                lost.push(manifest.end()..end.offset);
                let empty = SettledEncoder::new(manifest.end());
                manifest
                    .files
                    .push(self.replace_settled(id, empty, end, Timestamp::default()));
            }
            manifest.files.extend(next);
        }
        Ok(manifest)
    }

    fn salvage_file(
        &mut self,
        entry: &mut SettledEntry,
        lost: &mut Vec<Range<Offset>>,
    ) -> Result<(), SalvageError> {
        let bytes = self.read_settled(entry.id)?;
        let footer =
            footer_of(&bytes).filter(|it| crc32fast::hash(&it.encode()) == entry.footer_crc);
        let mut encoder = SettledEncoder::new(entry.first_offset);
        let mut reason = None;
        if footer.is_none() {
            reason = Some("it is missing, cut short, or damaged at its end".to_owned());
            keep_valid(
                &mut encoder,
                bytes.clone(),
                entry.first_offset..entry.end.offset,
                lost,
            );
        }
        for block in footer.into_iter().flat_map(|it| it.blocks) {
            let span = bytes.slice(block.bytes.start as usize..block.bytes.end as usize);
            if crc32fast::hash(&span) != block.crc {
                reason.get_or_insert(format!(
                    "damaged in the block at byte {}",
                    block.bytes.start
                ));
                let valid = Batch::split_all(span.clone()).filter(|it| it.check_crc().is_ok());
                if valid.map(|it| it.total_bytes()).sum::<usize>() == span.len() {
                    // Every batch matches its own checksum, so an offset or term is wrong, and no batch can be trusted.
                    lost.push(block.offsets);
                    continue;
                }
            }
            keep_valid(&mut encoder, span, block.offsets, lost);
        }
        if let Some(reason) = reason {
            self.faults
                .push(FileFault::new(self.path.join(file_name(entry.id)), reason));
            *entry = self.replace_settled(entry.id, encoder, entry.end, entry.last_append);
        }
        Ok(())
    }

    fn replace_settled(
        &mut self,
        id: u64,
        encoder: SettledEncoder,
        end: SettledEnd,
        last_append: Timestamp,
    ) -> SettledEntry {
        let (footer, bytes) = encoder.finish(end, last_append);
        self.states.insert(file_name(id), bytes);
        footer.entry(id, last_append)
    }

    /// Reads a whole settled file. A missing file reads as empty, and a bad sector as damage.
    fn read_settled(&self, id: u64) -> Result<Bytes, SalvageError> {
        let file = self.path.join(file_name(id));
        match SegmentSource::open(&*self.disk, &file, Default::default()) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Bytes::new()),
            opened => opened
                .and_then(|mut it| it.get(0, u64::MAX))
                .map_err(SalvageError::at(&file)),
        }
    }
}

fn footer_of(file: &[u8]) -> Option<SettledFooter> {
    let trailer = file.last_chunk::<{ TRAILER_BYTES as usize }>()?;
    let at = SettledFooter::locate(file.len() as u64, trailer)?;
    let footer = SettledFooter::decode(file.get(at.start as usize..at.end as usize)?).ok()?;
    (footer.blocks.last()?.bytes.end == at.start).then_some(footer)
}

/// Passes the valid record batches in `span` to `encoder`, and adds the offsets of the damaged ones to `lost`. `span`
/// originally covered `offsets`.
fn keep_valid(
    encoder: &mut SettledEncoder,
    span: Bytes,
    mut offsets: Range<Offset>,
    lost: &mut Vec<Range<Offset>>,
) {
    let mut follows_damage = false;
    for batch in Batch::split_all(span) {
        let header = batch.header();
        if batch.check_crc().is_err()
            || !encoder.accepts(&batch)
            || header.end_offset() > offsets.end
        {
            follows_damage = true;
            continue;
        }
        if std::mem::take(&mut follows_damage) {
            lost.push(offsets.start..header.base_offset());
        }
        offsets.start = header.end_offset();
        if !header.is_control() {
            encoder.push(&batch);
        }
    }
    lost.extend(Some(offsets).filter(|it| !it.is_empty()));
}
