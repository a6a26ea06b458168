//! The same code on real files, with its own threads.

use std::io::IoSlice;
use std::path::Path;
use std::sync::{Arc, mpsc};

use model::clock::SystemClock;
use model::{FilePosition, LogIndex, Offset};
use segment_log::disk::{Disk, RealDisk};
use segment_log::{LogDirectory, LogDirectorySettings, LogSettings, dump};

use crate::harness::{entries, ignore, path, records};

fn open(root: &Path) -> Arc<LogDirectory> {
    let disk = Arc::new(RealDisk::new(root));
    LogDirectory::open(disk, Arc::new(SystemClock), LogDirectorySettings::default()).unwrap()
}

#[test]
fn entries_appended_on_a_real_disk_are_acknowledged_in_order_and_found_again() {
    let root = tempfile::tempdir().unwrap();
    let directory = open(root.path());
    let settings = LogSettings {
        segment_bytes: 64 << 10,
        ..LogSettings::default()
    };
    let log = directory.open_log(path(), settings.clone()).unwrap();
    let (sender, answers) = mpsc::channel();
    let count = 500;
    for index in 0..count {
        let sender = sender.clone();
        let done =
            Box::new(move |outcome: Result<(), _>| sender.send((index, outcome.is_ok())).unwrap());
        let batch = records(index, 1, 1, 500, 0);
        log.append(LogIndex::new(index), vec![batch], done).unwrap();
    }
    let answered: Vec<_> = answers.iter().take(count as usize).collect();
    assert_eq!(
        answered,
        (0..count).map(|index| (index, true)).collect::<Vec<_>>()
    );
    let whole = entries(&log);
    let fetched = log
        .read_from(Offset::new(3), Offset::new(count), 10_000)
        .unwrap();
    assert_eq!(fetched.batches[0][..100], whole[3].to_bytes()[..100]);
    directory.close().unwrap();
    drop((log, directory));

    let directory = open(root.path());
    let log = directory.open_log(path(), settings).unwrap();
    assert_eq!(entries(&log), whole);
    assert!(log.segments().len() > 3);
    let first = root.path().join(path()).join("00000000000000000000.0.log");
    let dumped: Vec<_> = dump(&first).unwrap().collect::<Result<_, _>>().unwrap();
    assert!(dumped.iter().all(|batch| batch.problem.is_none()));
    assert_eq!(dumped.len() as u64, log.segments()[0].end_index.get());
    assert!(
        directory.open_log(path(), LogSettings::default()).is_err(),
        "it is open already"
    );
    directory.remove_log(path()).unwrap();
    assert!(!root.path().join(path()).exists());
}

/// The bytes that a file takes on the disk.
#[cfg(target_os = "linux")]
fn allocated(path: &Path) -> u64 {
    use std::os::unix::fs::MetadataExt;
    std::fs::metadata(path).unwrap().blocks() * 512
}

#[test]
#[cfg(target_os = "linux")]
fn a_busy_log_finds_its_next_segment_made_and_keeps_no_block_that_it_does_not_use() {
    const SEGMENT_BYTES: u64 = 1 << 20;
    let root = tempfile::tempdir().unwrap();
    let directory = open(root.path());
    let settings = LogSettings {
        segment_bytes: SEGMENT_BYTES,
        durability: model::Durability::PageCache,
        ..LogSettings::default()
    };
    let log = directory.open_log(path(), settings).unwrap();
    let spare = root.path().join(path()).join("spare");
    let append = |count: u64| {
        for _ in 0..count {
            let index = log.ends().end_index;
            let batch = records(index.get(), 1, 1, 64 << 10, 0);
            log.append(index, vec![batch], ignore()).unwrap();
        }
        log.sync().unwrap();
    };
    append(10);
    assert!(!spare.exists(), "it has never filled a segment");
    append(15);
    assert!(spare.exists());
    if allocated(&spare) == 0 {
        crate::skip::skip(
            "spare segments",
            "this filesystem allocates no blocks ahead",
        );
        return;
    }
    append(7);
    assert_eq!(log.segments().len(), 3);
    assert!(!spare.exists(), "a segment has begun in it");
    append(10);
    assert!(spare.exists());
    directory.close().unwrap();
    assert!(!spare.exists());
    for segment in log.segments().iter().filter(|segment| segment.sealed) {
        let name = format!(
            "{:020}.{}.log",
            segment.base_offset.get(),
            segment.base_index
        );
        let taken = allocated(&root.path().join(path()).join(name));
        assert!(
            taken <= segment.bytes + (64 << 10),
            "{taken} of {}",
            segment.bytes
        );
    }
}

#[test]
fn a_deleted_file_is_truncated_only_once_it_has_no_reader() {
    const BYTES: usize = 40 << 20;
    let root = tempfile::tempdir().unwrap();
    let disk = RealDisk::new(root.path());
    let name = Path::new("file");
    let moved = Path::new("moved");
    for is_mapped in [false, true] {
        let file = disk.create(name).unwrap();
        let whole = vec![b'x'; BYTES];
        let at = FilePosition::ZERO;
        file.write_at(at, &[IoSlice::new(&whole)]).unwrap();
        let slice = file.slice(0..BYTES as u64).unwrap();
        // A Kafka response that is being sent holds the file, a gRPC response the slice alone.
        let (file, slice) = match is_mapped {
            true => (None, Some(slice)),
            false => (Some(file), None),
        };
        disk.rename(name, moved).unwrap();
        disk.remove_large_file(moved).unwrap();
        assert!(!disk.exists(moved).unwrap());
        assert!(slice.is_none_or(|slice| slice == whole));
        let mut end = [0];
        let at = FilePosition::new(BYTES as u64 - 1);
        assert!(file.is_none_or(|file| file.read_at(at, &mut end).is_ok()));
    }
    // An untracked handle shows that a file without readers is truncated.
    drop(disk.create(name).unwrap());
    let seen = std::fs::OpenOptions::new()
        .write(true)
        .open(root.path().join(name))
        .unwrap();
    seen.set_len(BYTES as u64).unwrap();
    disk.remove_large_file(name).unwrap();
    assert!(seen.metadata().unwrap().len() <= 16 << 20);
}

#[cfg(target_os = "linux")]
#[test]
fn a_bit_that_flips_on_the_disk_is_found_though_its_batch_was_served_before() {
    use std::os::unix::fs::FileExt;
    // Not in /tmp, which may be in memory: there nothing leaves the page cache.
    let root = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let directory = open(root.path());
    let log = directory.open_log(path(), LogSettings::default()).unwrap();
    let (done, written) = mpsc::channel();
    let done = Box::new(move |outcome: Result<(), _>| done.send(outcome.is_ok()).unwrap());
    let batch = records(0, 1, 1, 100_000, 0);
    log.append(LogIndex::new(0), vec![batch], done).unwrap();
    assert!(written.recv().unwrap());
    let from = Offset::ZERO;
    let to = Offset::new(1);
    assert!(log.read_to_send(from, to, 1).is_some());

    let file = root.path().join(path()).join("00000000000000000000.0.log");
    let file = std::fs::File::options()
        .read(true)
        .write(true)
        .open(file)
        .unwrap();
    let mut byte = [0];
    file.read_exact_at(&mut byte, 50_000).unwrap();
    file.write_all_at(&[byte[0] ^ 1], 50_000).unwrap();
    file.sync_all().unwrap();
    rustix::fs::fadvise(&file, 0, None, rustix::fs::Advice::DontNeed).unwrap();

    // The first attempt has the kernel read the file in again.
    for _ in 0..3 {
        assert!(log.read_to_send(from, to, 1).is_none());
        let error = log.read_from(from, to, 1).unwrap_err().to_string();
        assert!(error.contains("00000000000000000000.0.log"), "{error}");
    }
}
