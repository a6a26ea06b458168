//! Random logs and random damage.

use super::*;

/// A log of random entries in some segments, closed.
pub(super) fn random(seed: u64, chance: &mut Chance) -> Original {
    let disk = SimulatedDisk::new(seed);
    let directory = directory(disk.mount());
    let settings = LogSettings {
        segment_bytes: [700, 1500, 6000, 1 << 20][chance.below(4) as usize],
        ..small_segments()
    };
    let log = directory.open_log(path(), settings).unwrap();
    let count = 20 + chance.below(60);
    let mut term = 1;
    let mut noted = 0;
    for index in 0..count {
        if chance.below(12) == 0 {
            term += 1 + chance.below(2);
        }
        let offset = log.ends().end_offset.get();
        let batch = match chance.below(4) {
            // Identical bytes every time.
            0 => internal(offset, term, b""),
            1 => internal(offset, term, &chance.next().to_be_bytes()),
            _ => {
                let bytes = [10, 100, 100, 700][chance.below(4) as usize];
                records(
                    offset,
                    term,
                    1 + chance.below(3),
                    bytes,
                    chance.below(500) as i64,
                )
            }
        };
        log.append(LogIndex::new(index), vec![batch], ignore())
            .unwrap();
        if chance.below(5) == 0 {
            log.sync().unwrap();
        }
        if index == count.saturating_sub(chance.below(4)) {
            log.sync().unwrap();
            directory.record_ends();
            noted = log.ends().durable_index.get();
        }
    }
    log.sync().unwrap();
    if chance.below(3) == 0 {
        let index = LogIndex::new(chance.below(count - 1));
        let header = log
            .read_headers(index.next()..index.next().next(), 1)
            .unwrap();
        let term = log.term_at(index).unwrap();
        let offset = header[0].header.base_offset();
        log.purge(LogId { term, index }, offset).unwrap();
    }
    if chance.below(4) > 0 {
        directory.record_ends();
        noted = count;
    }
    let original = Original::of(disk.clone(), &log, noted);
    drop(log);
    drop(directory);
    original.disk.crash();
    original
}

/// Damages the disk, and returns a description for the test's failure message.
pub(super) fn damage(original: &Original, chance: &mut Chance) -> String {
    let disk = original.disk.mount();
    let listed = disk.list(path()).unwrap();
    let logs: Vec<_> = listed
        .iter()
        .filter(|e| e.name.ends_with(".log") && e.length > 0)
        .collect();
    if logs.is_empty() {
        return "nothing is left to damage".to_owned();
    }
    let target = logs[chance.below(logs.len() as u64) as usize];
    let file = path().join(&target.name);
    let at = chance.below(target.length);
    match chance.below(10) {
        0..=2 => original
            .disk
            .flip_bit(&file, at, chance.below(8) as u32)
            .unwrap(),
        3 => {
            let start = at / 512 * 512;
            let garbage: Vec<u8> = (0..512.min(target.length - start))
                .map(|_| chance.next() as u8)
                .collect();
            overwrite(&original.disk, &file, start, &garbage);
        }
        4 => {
            let length = (1 + chance.below(2_000)).min(target.length - at);
            overwrite(&original.disk, &file, at, &vec![0; length as usize]);
        }
        5 => {
            // A misdirected write.
            let source = logs[chance.below(logs.len() as u64) as usize];
            let stored = durable::read_small_file(&*disk, &path().join(&source.name), 1 << 24);
            let Ok(Some(bytes)) = stored else {
                return "an unreadable source".to_owned();
            };
            let from = chance.below(bytes.len() as u64) as usize;
            let length = 512
                .min(bytes.len() - from)
                .min((target.length - at) as usize);
            overwrite(&original.disk, &file, at, &bytes[from..from + length]);
        }
        6 => {
            let opened = disk.open(&file).unwrap();
            opened.set_length(at).unwrap();
            opened.sync().unwrap();
        }
        7 => {
            disk.remove_file(&file).unwrap();
            disk.sync_directory(path()).unwrap();
        }
        8 => original.disk.fail_reads(&file, at..at + 512).unwrap(),
        _ => {
            let small: Vec<_> = listed
                .iter()
                .filter(|entry| !entry.name.ends_with(".log") && entry.length > 0)
                .collect();
            if small.is_empty() {
                return "no small file to damage".to_owned();
            }
            let target = small[chance.below(small.len() as u64) as usize];
            let file = path().join(&target.name);
            let at = chance.below(target.length);
            if chance.below(4) == 0 {
                original.disk.fail_reads(&file, 0..target.length).unwrap();
                return format!("{} cannot be read", target.name);
            }
            original
                .disk
                .flip_bit(&file, at, chance.below(8) as u32)
                .unwrap();
            return format!("bit in {} at {at}", target.name);
        }
    }
    format!("{} at {at} of {}", target.name, target.length)
}
