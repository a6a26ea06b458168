//! One error enum per operation, free of protocol codes.

mod at;
mod init_producer;
mod missing_topic;
mod not_joined;
mod partition;
mod produce;
mod propose_for_another;
mod read;
mod records;
mod start;
mod transfer;

pub use at::{At, Explain};
pub use groups::{CommitError, DeleteOffsetError, GroupError};
pub use init_producer::InitProducerError;
pub use metadata::ChangeError;
pub use missing_topic::MissingTopicError;
pub use not_joined::NotJoined;
pub use partition::PartitionError;
pub(crate) use partition::SHUTTING_DOWN;
pub use produce::ProduceBatchError;
pub use propose_for_another::ProposeForAnotherError;
pub use read::{FetchError, ListOffsetsError};
pub use records::DeleteRecordsError;
pub use start::{RegistrationError, StartError};
pub use transfer::TransferLeadershipError;

fn of_service(topic: &model::TopicName) -> String {
    format!("topic `{topic}` is internal; use `strand schema` and `strand transform` instead")
}
