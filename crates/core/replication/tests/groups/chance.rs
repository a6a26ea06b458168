//! A seeded random number generator. Tests print their seeds.

/// SplitMix64.
pub(crate) struct Chance(pub(crate) u64);

impl Chance {
    pub(crate) fn below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % end.max(1)
    }
}

/// The seeds to run: the one from `STRAND_TEST_SEED`, or `count` of them.
pub(crate) fn seeds(count: u64) -> Vec<u64> {
    match std::env::var("STRAND_TEST_SEED") {
        Ok(seed) => vec![seed.parse().expect("STRAND_TEST_SEED is a number")],
        Err(_) => (1..=count).collect(),
    }
}
