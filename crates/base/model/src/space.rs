//! Which writes may use the last of a disk's space.

/// The rank of a write on a filling disk, lowest first. Each leaves space that only the higher ones may use.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum SpacePriority {
    /// Records and messages from clients.
    #[default]
    Producing,
    /// Copies of dead letters.
    Forwarding,
    /// Committed offsets, and other changes of a state group.
    Committing,
    /// Copies that let old segments be deleted.
    Moving,
    /// Deliveries and settlements.
    Consuming,
    /// Deletions, purges and a broker's registration. Small ones pass even if no space is free.
    Freeing,
}

impl SpacePriority {
    /// Ascending. Brokers exchange a priority as its position here.
    pub const ALL: [Self; 6] = [
        Self::Producing,
        Self::Forwarding,
        Self::Committing,
        Self::Moving,
        Self::Consuming,
        Self::Freeing,
    ];
}

/// The bytes that each priority below [`SpacePriority::Freeing`] may still write to one disk, lowest priority first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskHeadroom(pub [u64; 5]);

impl DiskHeadroom {
    /// The bytes that this priority may still write.
    pub fn of(self, priority: SpacePriority) -> u64 {
        self.0.get(priority as usize).copied().unwrap_or(u64::MAX)
    }
}

/// The bytes that a log must still write before all of its messages are consumed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SpaceDebt {
    /// For deliveries and settlements.
    pub consuming: u64,
    /// For what dead letters add to their messages.
    pub forwarding: u64,
}
