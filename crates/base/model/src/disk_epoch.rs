//! Disk epochs, which distinguish a disk from an older copy of it.

/// A start of a disk as registered with the cluster. The number increases only after the cluster has accepted the
/// previous one, so an older copy presents an already registered number however often it restarts. The nonce
/// distinguishes it from the original.
///
/// One case is undetectable: a copy taken during the last registered start that replaces the disk at the very next
/// start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskEpoch {
    /// Counts the disk's registered starts from 1. 0 comes from versions without epochs.
    pub number: u64,
    /// Random; generated with each number.
    pub nonce: u64,
}

impl DiskEpoch {
    /// Whether this epoch equals the registered epoch `known` or is later. Only the original disk can reach a later
    /// one.
    pub const fn may_follow(self, known: Self) -> bool {
        self.number > known.number || (self.number == known.number && self.nonce == known.nonce)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_follows_itself_and_a_copy_of_it_does_not() {
        let epoch = |number, nonce| DiskEpoch { number, nonce };
        let known = epoch(5, 50);
        assert!(known.may_follow(known), "the same start, once more");
        assert!(epoch(6, 60).may_follow(known), "the next one");
        assert!(epoch(9, 90).may_follow(known), "what is known may be old");
        assert!(!epoch(5, 51).may_follow(known), "a copy of the one before");
        assert!(!epoch(4, 40).may_follow(known), "an older copy");
        assert!(
            epoch(1, 10).may_follow(DiskEpoch::default()),
            "a version that did not count"
        );
    }
}
