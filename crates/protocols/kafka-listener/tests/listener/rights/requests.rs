//! One request of each API, with the fields of all its versions.

mod cluster;
mod groups;
mod share_groups;
mod topics;
mod transactions;

/// Kinds of resources with configs.
pub(super) const TOPIC_CONFIGS: i8 = 2;
pub(super) const BROKER_CONFIGS: i8 = 4;
pub(super) const GROUP_CONFIGS: i8 = 32;

/// What a request names.
pub(super) struct Names {
    pub(super) topic: &'static str,
    pub(super) id: [u8; 16],
    /// Also serves as a transactional id and as a user's name.
    pub(super) group: &'static str,
}
