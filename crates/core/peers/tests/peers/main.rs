//! Tests of the peer transport and of cluster bootstrap, with brokers on loopback.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::indexing_slicing)]

mod admission;
mod authentication;
mod cluster;
mod conformance;
mod forming;
