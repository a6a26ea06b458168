//! The keys of a range of offsets, and which of its records a later one supersedes. No I/O.
//!
//! A slot has 96 bits of a key's SipHash and the 32-bit distance of its last offset from the range's start. The hash has a
//! random key, so producers cannot aim at a collision. Each run of slots is ordered, so a search ends at the first smaller
//! hash (Amble and Knuth, "Ordered hash tables").

use std::ops::Range;

use model::Offset;
use model::batch::{BatchHeader, KeyedBatch, KeyedRecord};
use replication::process::random_u64;
use siphasher::sip128::SipHasher13;

/// They take 64 MiB.
pub(crate) const KEYS_MAX: usize = (4 << 20) / 8 * 7;
/// They take 8 MiB, a bit each.
const OFFSETS_MAX: u64 = 1 << 26;
/// The keys whose slots are fetched from memory together.
const GROUP: usize = 32;
const DISTANCE: u128 = u32::MAX as u128;

pub(crate) struct KeyMap {
    hasher: SipHasher13,
    start: Offset,
    /// Zero is a free slot. There is always one.
    slots: Vec<u128>,
    keys: usize,
    keys_max: usize,
    /// A bit for each offset from `start` on.
    superseded: Vec<u64>,
}

impl KeyMap {
    pub(crate) fn new(offsets: Range<Offset>, keys_max: usize) -> Self {
        Self {
            hasher: SipHasher13::new_with_keys(random_u64(), random_u64()),
            start: offsets.start,
            slots: Vec::new(),
            keys: 0,
            keys_max: offsets.end.since(offsets.start).min(keys_max as u64) as usize,
            superseded: Vec::new(),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.keys == 0
    }

    /// Adds the next batch, unless it might not fit. One that holds the first offset always fits.
    pub(crate) fn add(&mut self, header: &BatchHeader, batch: &KeyedBatch<'_>) -> bool {
        let (count, start) = (header.record_count() as usize, self.start);
        let offsets = header.end_offset().since(start);
        if header.base_offset() <= start {
            self.keys_max = self.keys_max.max(count);
        } else if self.keys + count > self.keys_max || offsets > OFFSETS_MAX {
            return false;
        }
        if self.slots.is_empty() {
            self.slots = vec![0; self.keys_max + self.keys_max / 7 + 1];
        }
        let mut records = batch
            .records()
            .filter(|it| it.offset >= start)
            .filter_map(|it| Some((it.key?, it.offset)));
        loop {
            let (mut group, mut length) = ([0; GROUP], 0);
            for (slot, (key, offset)) in group.iter_mut().zip(&mut records) {
                *slot = self.hash(key) | u128::from(offset.since(start));
                length += 1;
            }
            // Without a branch between them, the processor overlaps the cache misses.
            let homes = group[..length].iter().map(|it| self.slots[self.home(*it)]);
            std::hint::black_box(homes.fold(0, |all, slot| all | slot));
            group[..length].iter().for_each(|slot| self.insert(*slot));
            if length < GROUP {
                return true;
            }
        }
    }

    /// Whether an added record has the same key and a higher offset.
    pub(crate) fn supersedes(&self, record: &KeyedRecord<'_>) -> bool {
        if record.offset >= self.start {
            return self.is_superseded(record.offset.since(self.start));
        }
        let Some(hash) = record
            .key
            .filter(|_| !self.is_empty())
            .map(|key| self.hash(key))
        else {
            return false;
        };
        let mut at = self.home(hash);
        while self.slots[at] & !DISTANCE > hash {
            at = self.after(at);
        }
        self.slots[at] & !DISTANCE == hash
    }

    /// Whether that is known of all records of a batch, without reading them.
    pub(crate) fn supersedes_all(&self, header: &BatchHeader) -> bool {
        let mut distances =
            header.base_offset().since(self.start)..header.end_offset().since(self.start);
        header.base_offset() >= self.start && distances.all(|it| self.is_superseded(it))
    }

    fn insert(&mut self, mut slot: u128) {
        let mut at = self.home(slot);
        while slot != 0 {
            let old = self.slots[at];
            self.slots[at] = old.max(slot);
            if old & !DISTANCE == slot & !DISTANCE {
                let (word, bit) = ((old & DISTANCE) as usize / 64, old % 64);
                self.superseded
                    .resize(self.superseded.len().max(word + 1), 0);
                self.superseded[word] |= 1 << bit;
                return;
            }
            (slot, at) = (old.min(slot), self.after(at));
        }
        self.keys += 1;
    }

    fn is_superseded(&self, distance: u64) -> bool {
        let word = self.superseded.get((distance / 64) as usize);
        word.is_some_and(|word| word >> (distance % 64) & 1 == 1)
    }

    fn hash(&self, key: &[u8]) -> u128 {
        (self.hasher.hash(key).as_u128() & !DISTANCE).max(DISTANCE + 1)
    }

    /// From the lowest bits of the hash, which have no part in the order.
    fn home(&self, slot: u128) -> usize {
        ((u64::from((slot >> 32) as u32) * self.slots.len() as u64) >> 32) as usize
    }

    fn after(&self, at: usize) -> usize {
        if at + 1 == self.slots.len() {
            0
        } else {
            at + 1
        }
    }
}
