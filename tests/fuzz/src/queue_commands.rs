//! Queue commands, each after its length in one byte. They are applied to an engine that keeps its invariants.

use model::Offset;
use queues::{QueueAction, QueueCommand, QueueEngine};

/// One input.
pub fn run(mut data: &[u8]) {
    let mut engine = QueueEngine::default();
    let mut end = Offset::ZERO;
    while let Some((&length, rest)) = data.split_first() {
        let (bytes, rest) = rest.split_at(rest.len().min(length.into()));
        data = rest;
        let Ok(command) = QueueCommand::decode(bytes) else {
            continue;
        };
        assert_eq!(
            QueueCommand::decode(&command.encode()).as_ref(),
            Ok(&command)
        );
        let claim = match &command.action {
            QueueAction::Round(round) => round.batch,
            QueueAction::Moved { batch, .. } => Some(*batch),
            _ => None,
        };
        if let Some(claim) = claim {
            let start = end;
            end = start.plus(claim.records.into());
            engine.batch(claim.crc, start..end);
        }
        let mut twin = QueueEngine::decode(&engine.encode()).expect("what was written can be read");
        assert_eq!(engine.apply(&command, end), twin.apply(&command, end));
        engine.check().expect("applying keeps the invariants");
        assert_eq!(engine.encode(), twin.encode());
    }
}
