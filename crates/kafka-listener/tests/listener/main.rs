//! The listener on a real broker, tested with a raw protocol client.

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod bad_input;
mod fetching;
mod groups;
mod large_requests;
mod offsets;
mod producing;
mod stage;
mod topics;
mod waiting_joins;
