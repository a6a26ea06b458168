//! A queue engine's snapshot. One that is accepted encodes the same again, and survives the end of all it holds.

use model::{Offset, Timestamp};
use queues::{MessageId, QueueAction, QueueCommand, QueueEngine};

/// One input.
pub fn run(data: &[u8]) {
    let Ok(mut engine) = QueueEngine::decode(data) else {
        return;
    };
    let again = QueueEngine::decode(&engine.encode()).expect("what was written can be read");
    assert_eq!(again.encode(), engine.encode());
    for (queue, _) in engine.queues() {
        let counts = engine.counts(queue).expect("a listed queue has counts");
        assert_eq!(
            engine.dead(queue, MessageId(0), 1).is_empty(),
            counts.dead == 0
        );
    }
    let ends = engine.sessions().into_iter().map(QueueAction::End);
    for action in ends.chain([QueueAction::Tick]) {
        let command = QueueCommand {
            is_paced: false,
            now: engine.next_timer().unwrap_or(Timestamp::from_millis(0)),
            log_start: Offset::ZERO,
            action,
        };
        engine.apply(&command, Offset::ZERO);
        engine.check().expect("applying keeps the invariants");
    }
    engine.advance_log_start(Offset::new(u64::MAX));
    engine.check().expect("retention keeps the invariants");
}
