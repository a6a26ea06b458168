//! Brokers with many partitions or consumers. These tests run one at a time.
//!
//! `STRAND_FAULT_CYCLES` multiplies the faults that the consumers meet.

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod groups;
mod many;
