//! The state machine of a group: either a partition's, or a state group's machine that is fed with commands. No I/O.

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use model::batch::{BatchHeader, TransactionMarker};
use model::{Offset, SpaceDebt};
use parking_lot::RwLock;

use super::proposal::LogStartChange;
use crate::attached::{self, AttachedFactory, AttachedMachine};
use crate::producers::Producers;
use crate::state_group::StateMachine;
use crate::{CleaningOrder, CleaningState, ProducerOverview};

/// Precedes the state of an attached machine.
const ATTACHED: u8 = 1;

/// Begins the section with the producers' transactions.
const TRANSACTIONS: u8 = 1;
/// Begins the section with the orders to clean.
const CLEANING: u8 = 2;

/// The part of a group's state that differs between partitions and state groups.
pub(crate) enum Machine {
    Partition {
        state: PartitionMachine,
        factory: AttachedFactory,
        /// `None` until the first command. The outer box shrinks the field to one word, for the many partitions without
        /// commands.
        attached: Option<Box<Box<dyn AttachedMachine>>>,
    },
    Commands(Arc<dyn SharedMachine>),
}

impl Machine {
    /// An empty partition that takes no commands.
    pub(crate) fn partition() -> Self {
        Self::partition_with(attached::refuse)
    }

    /// An empty partition that gets an attached machine at its first command.
    pub(crate) fn partition_with(factory: AttachedFactory) -> Self {
        Self::Partition {
            state: PartitionMachine::default(),
            factory,
            attached: None,
        }
    }

    /// A state group's machine. The caller may keep a typed handle for reads.
    pub(crate) fn commands(machine: Arc<RwLock<impl StateMachine>>) -> Self {
        Self::Commands(machine)
    }

    pub(crate) fn attached(&self) -> Option<&dyn AttachedMachine> {
        match self {
            Self::Partition { attached, .. } => attached.as_deref().map(Box::as_ref),
            Self::Commands(_) => None,
        }
    }

    /// The attached machine's debt; `None` without an attached machine.
    pub(crate) fn debt(&self) -> Option<SpaceDebt> {
        self.attached().map(AttachedMachine::debt)
    }

    /// Applies a committed record batch or marker. Returns the number of producers that it evicted.
    pub(crate) fn batch(
        &mut self,
        header: &BatchHeader,
        marker: Option<TransactionMarker>,
    ) -> usize {
        let Self::Partition {
            state, attached, ..
        } = self
        else {
            return 0;
        };
        let evicted = match marker {
            Some(marker) => state.producers.record_marker(&marker, header.base_offset()),
            None => state.producers.record(header),
        };
        if let Some(attached) = attached {
            let end = state.producers.last_stable(header.end_offset());
            attached.batch(header, header.base_offset().min(end)..end);
        }
        evicted
    }

    /// Applies a committed log start change, given the high watermark at its entry. Returns the resulting log start.
    pub(crate) fn log_start(&mut self, start: LogStartChange, high_watermark: Offset) -> Offset {
        if let Self::Partition {
            state, attached, ..
        } = self
        {
            state.producers.expire(start.producers_below);
            // The attached machine never sees `state.log_start`, which `purged_below` raises on this replica alone.
            let wanted = start.to.min(high_watermark);
            let allowed = attached.as_mut().map_or(wanted, |it| it.log_start(wanted));
            state.log_start = state.log_start.max(allowed.min(wanted));
        }
        self.first_offset()
    }

    /// Applies a committed cleaning order, and returns the order's number.
    pub(crate) fn clean(&mut self, order: CleaningOrder, high_watermark: Offset) -> u64 {
        if let Self::Partition { state, .. } = self {
            state
                .cleaning
                .get_or_insert_default()
                .apply(order, high_watermark);
        }
        self.cleaning().map_or(0, |it| it.number)
    }

    pub(crate) fn cleaning(&self) -> Option<CleaningState> {
        match self {
            Self::Partition { state, .. } => state.cleaning.as_deref().copied(),
            Self::Commands(_) => None,
        }
    }

    pub(crate) fn barrier(&self) -> Offset {
        self.cleaning().map_or(Offset::ZERO, |it| it.order.barrier)
    }

    /// Applies a committed command and returns its result. Fails if it cannot be decoded. In a partition, an empty
    /// command only attaches the machine.
    pub(crate) fn command(
        &mut self,
        command: &[u8],
        high_watermark: Offset,
    ) -> Result<Bytes, String> {
        match self {
            Self::Partition {
                state,
                factory,
                attached,
            } => {
                let attached = match attached {
                    Some(attached) => attached,
                    None => attached.insert(Box::new(factory()?)),
                };
                match command {
                    [] => Ok(Bytes::new()),
                    command => {
                        attached.command(command, state.producers.last_stable(high_watermark))
                    }
                }
            }
            Self::Commands(machine) => machine.apply(command),
        }
    }

    /// The producers as of the last committed entry.
    pub(crate) fn producers(&self) -> Option<&Producers> {
        match self {
            Self::Partition { state, .. } => Some(&state.producers),
            Self::Commands(_) => None,
        }
    }

    /// All producers, by id.
    pub(crate) fn producer_overviews(&self) -> Vec<ProducerOverview> {
        self.producers()
            .map(Producers::overviews)
            .unwrap_or_default()
    }

    /// Whether there is a producer whose last batch is below this offset.
    pub(crate) fn producers_below(&self, offset: Offset) -> bool {
        matches!(self, Self::Partition { state, .. } if state.producers.any_below(offset))
    }

    /// The first offset that clients may read.
    pub(crate) fn first_offset(&self) -> Offset {
        self.keeps_log_from().unwrap_or(Offset::ZERO)
    }

    /// Raises the log start to the purged offset.
    pub(crate) fn purged_below(&mut self, offset: Offset) {
        if let Self::Partition { state, .. } = self {
            state.log_start = state.log_start.max(offset);
        }
    }

    /// The offset from which records must be retained; `None` if only entries after the newest checkpoint are needed.
    pub(crate) fn keeps_log_from(&self) -> Option<Offset> {
        match self {
            Self::Partition { state, .. } => Some(state.log_start),
            Self::Commands(_) => None,
        }
    }

    /// Encodes the state. An attached machine's bytes must follow, from [`AttachedMachine::freeze`].
    pub(crate) fn encode(&self, bytes: &mut BytesMut) {
        match self {
            Self::Partition {
                state, attached, ..
            } => {
                state.encode(bytes);
                if attached.is_some() {
                    bytes.put_u8(ATTACHED);
                }
            }
            Self::Commands(machine) => append_in_place(bytes, machine.snapshot()),
        }
    }

    /// Replaces the state by an encoded one. On an error, a partition's state is unchanged.
    pub(crate) fn restore(&mut self, bytes: &[u8]) -> Result<(), String> {
        match self {
            Self::Partition {
                state,
                factory,
                attached,
            } => {
                let (restored, rest) = PartitionMachine::decode(bytes)?;
                *attached = match rest {
                    Some(bytes) => {
                        let mut machine = factory()?;
                        machine.restore(bytes)?;
                        Some(Box::new(machine))
                    }
                    None => None,
                };
                *state = restored;
                Ok(())
            }
            Self::Commands(machine) => machine.restore(bytes),
        }
    }

    /// Fails on an encoded state that is malformed.
    pub(crate) fn check(&self, bytes: &[u8]) -> Result<(), String> {
        match self {
            Self::Partition { .. } => self.blank().restore(bytes),
            Self::Commands(machine) => machine.check(bytes),
        }
    }

    /// An empty machine of the same kind, for validating input.
    pub(crate) fn blank(&self) -> Self {
        match self {
            Self::Partition { factory, .. } => Self::partition_with(*factory),
            Self::Commands(machine) => machine.blank(),
        }
    }
}

/// Appends a machine's bytes to a short `head`. The result takes over their buffer, so a large state is not held twice.
pub(super) fn append_in_place(head: &mut BytesMut, state: Bytes) {
    let mut whole = Vec::from(state);
    whole.reserve_exact(head.len());
    whole.splice(..0, head.iter().copied());
    whole.shrink_to_fit();
    *head = Bytes::from(whole).into();
}

/// A partition's replicated state.
///
/// It is encoded as `u64 log start`, then the producers, then `u32 count` sections, each a `u8 kind` and its bytes. The
/// oldest form ends before the count. With an attached machine, `u8 1` and that machine's bytes follow. Older versions
/// refuse sections that they do not know.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PartitionMachine {
    log_start: Offset,
    producers: Producers,
    cleaning: Option<Box<CleaningState>>,
}

impl PartitionMachine {
    fn encode(&self, bytes: &mut BytesMut) {
        bytes.put_u64(self.log_start.get());
        self.producers.encode(bytes);
        let has_transactions = self.producers.has_transactions();
        bytes.put_u32(u32::from(has_transactions) + u32::from(self.cleaning.is_some()));
        if has_transactions {
            bytes.put_u8(TRANSACTIONS);
            self.producers.encode_transactions(bytes);
        }
        if let Some(cleaning) = &self.cleaning {
            bytes.put_u8(CLEANING);
            cleaning.encode(bytes);
        }
    }

    /// Decodes the state. Also returns the bytes of the attached machine, if there is one.
    fn decode(mut bytes: &[u8]) -> Result<(Self, Option<&[u8]>), String> {
        let decode = |bytes: &mut &[u8]| {
            Some(Self {
                log_start: Offset::new(bytes.try_get_u64().ok()?),
                producers: Producers::decode(bytes)?,
                cleaning: None,
            })
        };
        let malformed = "malformed producer state";
        let mut restored = decode(&mut bytes).ok_or(malformed)?;
        let mut sections = if bytes.is_empty() {
            0
        } else {
            bytes.try_get_u32().map_err(|_| malformed)?
        };
        if let (1.., [TRANSACTIONS, rest @ ..]) = (sections, bytes) {
            sections -= 1;
            bytes = rest;
            restored
                .producers
                .decode_transactions(&mut bytes)
                .ok_or(malformed)?;
        }
        if let (1.., [CLEANING, rest @ ..]) = (sections, bytes) {
            sections -= 1;
            bytes = rest;
            let cleaning = CleaningState::decode(&mut bytes).ok_or("malformed cleaning state")?;
            restored.cleaning = Some(Box::new(cleaning));
        }
        if sections > 0 {
            return Err("it has sections that this version cannot read".to_owned());
        }
        match bytes {
            [] => Ok((restored, None)),
            [ATTACHED, attached @ ..] => Ok((restored, Some(attached))),
            _ => Err(malformed.to_owned()),
        }
    }
}

/// A type-erased state machine, so that the large group code is compiled only once.
pub(crate) trait SharedMachine: Send + Sync {
    fn apply(&self, command: &[u8]) -> Result<Bytes, String>;
    fn snapshot(&self) -> Bytes;
    fn restore(&self, bytes: &[u8]) -> Result<(), String>;
    fn check(&self, bytes: &[u8]) -> Result<(), String>;
    fn blank(&self) -> Machine;
}

impl<M: StateMachine> SharedMachine for RwLock<M> {
    fn apply(&self, command: &[u8]) -> Result<Bytes, String> {
        self.write().apply(command)
    }

    fn snapshot(&self) -> Bytes {
        self.read().snapshot()
    }

    fn restore(&self, bytes: &[u8]) -> Result<(), String> {
        self.write().restore(bytes)
    }

    fn check(&self, bytes: &[u8]) -> Result<(), String> {
        M::check(bytes)
    }

    fn blank(&self) -> Machine {
        Machine::commands(Arc::new(Self::new(M::default())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tag_the_factory_and_an_absent_machine_take_two_words() {
        assert!(size_of::<Machine>() <= size_of::<PartitionMachine>() + 2 * size_of::<usize>());
    }

    #[test]
    fn orders_to_clean_only_advance_and_are_stored_as_section_2() {
        let order = |target, barrier, time, horizon| CleaningOrder {
            target: Offset::new(target),
            barrier: Offset::new(barrier),
            barrier_time: model::Timestamp::from_millis(time),
            horizon: Offset::new(horizon),
        };
        let mut machine = Machine::partition();
        let mut bytes = BytesMut::new();
        machine.clean(order(u64::MAX, 4, 1, 0), Offset::new(8));
        machine.clean(order(9, 6, 2, 6), Offset::new(20));
        machine.clean(order(1, 5, 7, 0), Offset::new(20));
        machine.encode(&mut bytes);
        assert_eq!(bytes[12..17], [0, 0, 0, 1, 2]);
        assert_eq!(
            bytes[17..],
            [9, 6, 2, 4, 8, 3].map(u64::to_be_bytes).concat()
        );
        let mut restored = Machine::partition();
        assert!((17..bytes.len()).all(|cut| restored.restore(&bytes[..cut]).is_err()));
        restored.restore(&bytes).unwrap();
        assert_eq!(restored.cleaning(), machine.cleaning());
    }

    #[test]
    fn a_partition_reads_back_with_and_without_a_count_of_sections_and_no_cut_of_it_panics() {
        let partition = PartitionMachine {
            log_start: Offset::new(7),
            producers: Producers::default(),
            cleaning: None,
        };
        let mut bytes = BytesMut::new();
        partition.encode(&mut bytes);
        assert_eq!(bytes[..], [0, 0, 0, 0, 0, 0, 0, 7, 0, 0, 0, 0, 0, 0, 0, 0]);
        for (kept, reads) in [(16, true), (12, true), (15, false), (11, false), (0, false)] {
            let found = PartitionMachine::decode(&bytes[..kept]).ok();
            assert_eq!(found, reads.then(|| (partition.clone(), None)), "{kept}");
        }
        let with_machine = [&bytes[..], &[1, 9, 9]].concat();
        let found = PartitionMachine::decode(&with_machine);
        assert_eq!(found, Ok((partition, Some(&[9, 9][..]))));
        let refused = Machine::partition().restore(&with_machine).unwrap_err();
        assert!(refused.contains("no state machine"), "{refused}");
        bytes[15] = 1;
        let newer = PartitionMachine::decode(&bytes).unwrap_err();
        assert!(newer.contains("sections"), "{newer}");
    }
}
