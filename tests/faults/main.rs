//! Three brokers under load while processes, disks and networks fail and operators change them; the checker judges what
//! clients saw.
//!
//! `STRAND_FAULT_CYCLES` sets how often each test injects a fault (unless set: once; the mixed test and those with queues or transactions twice),
//! `STRAND_TEST_SEED` repeats a run's choices, `STRAND_FAULTS` names those that the mixed test is to choose from (all unless set).
//! Producers rest less between batches if `STRAND_TEST_BINARY` and `STRAND_SHIPPED_BINARY` name the same optimised binary.

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod fault;
mod fixture;
mod injection;
mod mixed;
mod one_by_one;
mod page_cache;
mod queues;
mod replicas;
mod scenario;
mod together;
mod transactions;
