//! The services over a real connection, onto a real broker on a temporary directory.

#![allow(clippy::unwrap_used, reason = "a test ends where it fails")]
#![allow(clippy::indexing_slicing, reason = "a test ends where it fails")]

mod cluster;
mod consume;
mod decoded_memory;
mod exchanges;
mod monitor;
mod monitor_groups;
mod produce;
mod produce_stream;
mod queues;
mod refused_batches;
mod rights;
mod several;
mod stage;
mod subscribe;
mod topics;
mod transactions;
