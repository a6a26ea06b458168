//! Reproducible random tests: the seed is printed and can be set with STRAND_TEST_SEED.

use proptest::test_runner::{Config, RngSeed};
use rand::SeedableRng;
use rand::rngs::StdRng;
use test_features::seed;

/// A generator whose seed a failing test shows.
pub(crate) fn seeded() -> StdRng {
    StdRng::seed_from_u64(seed())
}

/// A seeded proptest config. The seed replaces the regression file.
pub(crate) fn seeded_properties() -> Config {
    Config {
        rng_seed: RngSeed::Fixed(seed()),
        failure_persistence: None,
        ..Config::default()
    }
}
