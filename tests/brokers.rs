//! The suites that start broker processes. They share one program, so that their waits overlap.
//!
//! To run one suite, name it: `cargo test -p strandline-tests --test brokers cluster::`.

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod cluster;
mod deploy;
mod end_to_end;
mod transforms;
