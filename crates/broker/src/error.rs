//! One error enum per operation, free of protocol codes.

mod at;
mod group;
mod missing_topic;
mod not_joined;
mod partition;
mod produce;
mod queue;
mod read;
mod records;
mod start;
mod topic;
mod transfer;

pub use at::{At, Explain};
pub use group::{CommitError, DeleteOffsetError, GroupError};
pub use missing_topic::MissingTopicError;
pub use not_joined::NotJoined;
pub use partition::PartitionError;
pub(crate) use partition::SHUTTING_DOWN;
pub use produce::ProduceBatchError;
pub use queue::QueueError;
pub use read::{FetchError, ListOffsetsError};
pub use records::DeleteRecordsError;
pub use start::{RegistrationError, StartError};
pub use topic::{ChangeError, InitProducerError};
pub use transfer::TransferLeadershipError;
