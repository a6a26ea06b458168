//! Black-box tests of the batch format: golden bytes, an oracle and malformed input.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    reason = "a test ends where it fails"
)]

mod codecs;
mod control;
mod craft;
mod golden;
mod headers;
mod oracle;
mod produced;
mod records;
mod seed;
