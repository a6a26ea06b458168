//! When each follower last acknowledged this leader: the basis of its lease and of confirmed reads.
//!
//! openraft's own acknowledgement times can be later than the truth. It mistakes [replayed](super::replay) responses
//! for real ones, and it credits a response to every request that ends at the same entry, including empty ones made
//! long after that response.

use model::ReplicaId;
use parking_lot::Mutex;
use tokio::time::Instant;

/// One group's record, for the newest term in which this replica was acknowledged.
#[derive(Default)]
pub(crate) struct Acknowledgements(Mutex<TermAcknowledgements>);

#[derive(Default)]
struct TermAcknowledgements {
    term: u64,
    sent: Vec<(ReplicaId, Instant)>,
}

impl Acknowledgements {
    /// Records that `follower` has accepted this leader's vote, in a request that was sent at `sent`.
    pub(super) fn record(&self, follower: ReplicaId, term: u64, sent: Instant) {
        let known = &mut *self.0.lock();
        if term < known.term {
            return;
        }
        if term > known.term {
            known.term = term;
            known.sent.clear();
        }
        match known.sent.iter_mut().find(|(id, _)| *id == follower) {
            Some((_, newest)) => *newest = sent.max(*newest),
            None => known.sent.push((follower, sent)),
        }
    }

    /// Send time of the newest request of `term` that `follower` has acknowledged.
    pub(crate) fn newest(&self, follower: ReplicaId, term: u64) -> Option<Instant> {
        let known = self.0.lock();
        let (_, sent) = known.sent.iter().find(|(id, _)| *id == follower)?;
        (known.term == term).then_some(*sent)
    }
}
