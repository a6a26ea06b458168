//! How fast followers are fed from the disk.

use std::time::Duration;

use openraft::storage::{RaftLogReader, RaftLogStorage};
use segment_log::LogSettings;
use segment_log::disk::SimulatedDisk;
use tokio::time::Instant;

use super::harness::open_at_pace;

const BYTES_PER_SECOND: u64 = 1_000;

#[tokio::test(start_paused = true)]
async fn who_is_far_behind_is_held_back_and_who_lacks_but_the_newest_segment_is_not() {
    let settings = LogSettings {
        segment_bytes: 600,
        tail_cache_bytes: 0,
        ..LogSettings::default()
    };
    let disk = SimulatedDisk::new(1).mount();
    let mut store = open_at_pace(disk, 0, settings, BYTES_PER_SECOND);
    store.append(1, 0..60).await;
    store.shared.log.sync().unwrap();
    let newest = store.shared.log.last_base().unwrap().get();
    let mut reader = store.log.get_log_reader().await;

    let began = Instant::now();
    for _ in 0..20 {
        let read = reader.limited_get_log_entries(newest, 60).await.unwrap();
        assert_eq!(read.first().unwrap().log_id.index, newest);
    }
    assert_eq!(began.elapsed(), Duration::ZERO);

    let mut next = 0;
    while next < newest {
        let read = reader.limited_get_log_entries(next, newest).await.unwrap();
        next = read.last().unwrap().log_id.index + 1;
    }
    let old = store.shared.log.segments().into_iter();
    let old = old.filter(|segment| segment.base_index.get() < newest);
    let bytes: u64 = old.map(|segment| segment.bytes).sum();
    let took = began.elapsed();
    let least = bytes / BYTES_PER_SECOND;
    assert!(least >= 3, "{bytes}");
    // A little may be read at once after a rest.
    assert!(
        took + Duration::from_secs(1) >= Duration::from_secs(least),
        "{took:?}"
    );
}
