//! What the tests of every package share.
//!
//! The manifest enables every feature that any test of the workspace enables in another project's crate, so
//! `cargo test -p NAME` and `cargo test --workspace` share one build. `tests/layering/features.rs` names what is missing
//! there after a change of dependencies.

#![allow(clippy::expect_used)]

use std::hash::{BuildHasher, RandomState};

/// The seed of a random test: `STRAND_TEST_SEED`, or else a new one. A failing test shows it.
pub fn seed() -> u64 {
    let seed = match std::env::var("STRAND_TEST_SEED") {
        Ok(text) => text.parse().expect("STRAND_TEST_SEED is a number"),
        Err(_) => RandomState::new().hash_one(()),
    };
    println!("STRAND_TEST_SEED={seed}");
    seed
}
