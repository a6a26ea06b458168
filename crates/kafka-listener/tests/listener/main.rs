//! The listener over a real broker and real connections, seen by a client that says whatever it likes.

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
