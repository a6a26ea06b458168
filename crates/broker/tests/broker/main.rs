//! The use cases of a broker, over real groups, on a real directory and on the simulated disk.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a test ends where it fails"
)]

mod cluster;
mod faults;
mod fetch;
mod groups;
mod mixed_groups;
mod offsets;
mod produce;
mod restart;
mod retention;
mod security;
mod topics;
