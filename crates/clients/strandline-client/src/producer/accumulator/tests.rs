//! Tests of batching: by size, by time, by partition.

use std::num::NonZeroU32;

use bytes::Bytes;
use futures_util::FutureExt;
use model::batch::Records;
use model::limits::DECOMPRESSED_BYTES_MAX;
use model::partitioner::partition_for_key;

use super::super::memory::ProducerMemory;
use super::*;

const LINGER: Duration = Duration::from_millis(5);
const BATCH_BYTES: usize = 1000;

/// An accumulator with one topic and a fake clock.
struct Bench {
    accumulator: Accumulator,
    placement: StickyPartitioner,
    now: Instant,
}

impl Bench {
    fn new(partitions: u32) -> Self {
        let partitions = NonZeroU32::new(partitions).unwrap();
        Self {
            accumulator: Accumulator::new(Codec::None, LINGER),
            placement: StickyPartitioner::new(partitions, BATCH_BYTES, 0),
            now: Instant::now(),
        }
    }

    /// Starts with a batch in flight to an unrelated partition.
    fn busy(partitions: u32) -> Self {
        let mut bench = Self::new(partitions);
        let elsewhere = of_topic(&topic(), PartitionIndex::new(99));
        bench.accumulator.under_way.insert(elsewhere, 1);
        bench
    }

    fn push(&mut self, record: OutgoingRecord) {
        let room = ProducerMemory::new(1).reserve(1).now_or_never().unwrap();
        let accepted = AcceptedRecord {
            record,
            timestamp: Timestamp::from_millis(1),
            deadline: self.now,
            undelivered: Undelivered::new(room).0,
        };
        self.accumulator
            .push(accepted, &mut self.placement, self.now);
    }

    /// The partition and record values of each ready batch.
    fn ready(&mut self) -> Vec<(u32, Vec<String>)> {
        let ready = self.accumulator.take_ready(self.now, false);
        ready.into_iter().map(read).collect()
    }
}

fn read(batch: Accumulated) -> (u32, Vec<String>) {
    let promised = batch.records.len();
    let encoded = batch.builder.build().unwrap();
    let records = Records::of(&encoded, DECOMPRESSED_BYTES_MAX).unwrap();
    let value = |bytes: Bytes| String::from_utf8(bytes.to_vec()).unwrap();
    let values: Vec<_> = records
        .map(|record| value(record.unwrap().value.unwrap()))
        .collect();
    assert_eq!(values.len(), promised);
    (batch.partition.partition.get(), values)
}

fn topic() -> TopicName {
    TopicName::new("t").unwrap()
}

fn record(value: impl Into<Bytes>) -> OutgoingRecord {
    OutgoingRecord::new(topic()).value(value)
}

fn to(partition: u32, value: impl Into<Bytes>) -> OutgoingRecord {
    record(value).partition(PartitionIndex::new(partition))
}

fn strings(values: &[&str]) -> Vec<String> {
    values.iter().map(|value| (*value).to_owned()).collect()
}

#[test]
fn a_batch_lingers_while_another_is_in_flight_and_no_longer_than_it_may() {
    let mut bench = Bench::busy(1);
    bench.push(to(0, "a"));
    bench.now += LINGER / 2;
    bench.push(to(0, "b"));
    assert_eq!(bench.ready(), []);
    assert_eq!(bench.accumulator.next_due(), Some(bench.now + LINGER / 2));
    bench.now += LINGER / 2;
    assert_eq!(bench.ready(), [(0, strings(&["a", "b"]))]);
    assert_eq!(bench.accumulator.next_due(), None);
}

#[test]
fn nothing_lingers_while_nothing_is_in_flight() {
    let mut bench = Bench::new(2);
    bench.push(to(0, "a"));
    bench.push(to(1, "b"));
    let ready = bench.ready();
    assert_eq!(ready, [(0, strings(&["a"])), (1, strings(&["b"]))]);
    bench.push(to(1, "c"));
    assert_eq!(bench.ready(), []);
    for partition in 0..2 {
        let partition = of_topic(&topic(), PartitionIndex::new(partition));
        bench.accumulator.settle(&partition);
    }
    assert_eq!(bench.ready(), [(1, strings(&["c"]))]);
}

#[test]
fn a_full_batch_goes_at_once_and_none_is_larger_than_it_may_be() {
    let mut bench = Bench::busy(1);
    let values: Vec<_> = (0..100).map(|number| format!("{number:0100}")).collect();
    for value in &values {
        bench.push(to(0, value.clone()));
    }
    let mut ready = bench.accumulator.take_ready(bench.now, false);
    assert!(ready.len() > 10, "{}", ready.len());
    ready.extend(bench.accumulator.open.pop_first().map(|(_, last)| last));
    let sizes: Vec<_> = ready
        .iter()
        .map(|batch| batch.builder.plain_bytes())
        .collect();
    assert!(sizes.iter().all(|bytes| *bytes <= BATCH_BYTES), "{sizes:?}");
    let read: Vec<_> = ready.into_iter().flat_map(|batch| read(batch).1).collect();
    assert_eq!(read, values);
}

#[test]
fn a_record_that_is_too_large_is_sent_alone_and_in_order() {
    let mut bench = Bench::busy(1);
    let large = "x".repeat(2 * BATCH_BYTES);
    for value in ["a", &large, "b"] {
        bench.push(to(0, value.to_owned()));
    }
    let ready = bench.ready();
    assert_eq!(ready, [(0, strings(&["a"])), (0, strings(&[&large]))]);
    bench.now += LINGER;
    assert_eq!(bench.ready(), [(0, strings(&["b"]))]);
}

#[test]
fn records_go_where_their_key_says_unless_a_partition_is_named() {
    let mut bench = Bench::new(7);
    let expected = partition_for_key(b"foobar", NonZeroU32::new(7).unwrap()).get();
    let named = (expected + 1) % 7;
    bench.push(record("by key").key("foobar"));
    bench.push(to(named, "by name").key("foobar"));
    let mut ready = bench.ready();
    ready.sort_by_key(|(partition, _)| *partition != expected);
    let wanted = [
        (expected, strings(&["by key"])),
        (named, strings(&["by name"])),
    ];
    assert_eq!(ready, wanted);
}

#[test]
fn records_without_a_key_share_a_batch_and_each_partition_has_its_turn() {
    let mut bench = Bench::busy(3);
    let mut partitions = Vec::new();
    for _ in 0..6 {
        bench.push(record("a"));
        bench.push(record("b"));
        bench.now += LINGER;
        let ready = bench.ready();
        assert_eq!(ready.len(), 1, "{ready:?}");
        assert_eq!(ready[0].1, strings(&["a", "b"]));
        partitions.push(ready[0].0);
    }
    assert_eq!(partitions, [1, 2, 0, 1, 2, 0]);
}

#[test]
fn a_full_batch_sends_records_without_a_key_on_to_the_next_partition() {
    let mut bench = Bench::busy(2);
    for _ in 0..3 {
        bench.push(record("x".repeat(BATCH_BYTES / 2)));
    }
    bench.now += LINGER;
    let partitions: Vec<_> = bench.ready().iter().map(|(at, _)| *at).collect();
    assert_eq!(partitions, [1, 0, 1]);
}

#[test]
fn a_partition_with_many_batches_in_flight_fills_its_next_one_and_blocks_no_other() {
    let mut bench = Bench::new(2);
    for _ in 0..IN_FLIGHT_MAX {
        bench.push(to(1, "a"));
        bench.now += LINGER;
        assert_eq!(bench.ready().len(), 1);
    }
    bench.push(to(1, "b"));
    bench.now += LINGER;
    assert_eq!(bench.ready(), []);
    assert_eq!(bench.accumulator.next_due(), None);
    bench.push(to(1, "c"));
    // Partition 1, which is slow, is next.
    bench.placement.advance();
    bench.push(record("d"));
    bench.now += LINGER;
    assert_eq!(bench.ready(), [(0, strings(&["d"]))]);
    let slow = of_topic(&topic(), PartitionIndex::new(1));
    bench.accumulator.settle(&slow);
    assert_eq!(bench.ready(), [(1, strings(&["b", "c"]))]);
}

#[test]
fn a_batch_may_linger_for_the_longest_duration() {
    let mut bench = Bench::new(1);
    bench.accumulator = Accumulator::new(Codec::None, Duration::MAX);
    bench.push(to(0, "a"));
    assert_eq!(bench.ready(), [(0, strings(&["a"]))]);
}
