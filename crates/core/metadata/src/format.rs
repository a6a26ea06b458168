//! The encoding of commands, answers and snapshots.
//!
//! Self-describing and made to be read in a hex dump: every item begins with a letter for its type.
//! Numbers are little-endian.
//!
//! ```text
//! message   "SM"  kind  version  item          kind: 'C' command, 'A' answer, 'S' snapshot
//!            2     1       1                   version: 6 to 15
//!
//! item      'n'  number (8)                    every number, id of a broker, replica, partition …;
//!                                              signed ones in two's complement
//!           'b'  length (4)  bytes             ids of 16 bytes, IP addresses, salts, keys, digests
//!           't'  length (4)  UTF-8 text        names, addresses, config values
//!           'l'  count (4)   items             lists, and all below
//!           '-'                                an absent option
//!
//! record    'l'  fields in the order of the struct
//! variant   'l'  'n' code, then its fields     the codes are in `variants`
//! map       'l'  one record (key, value) each, keys ascending without repetition
//! ```
//!
//! Each value has exactly one encoding. A reader rejects anything unknown: a field or variant of a newer
//! version skipped by one replica and applied by another would make them diverge. So each message is
//! written in the oldest version that can express it, and a command of a newer one is proposed only once
//! every broker reads it. Version 7 adds the configs of brokers, version 8 access control, version 9 queues,
//! version 10 sessions, version 11 paced commands in the logs of queues, version 12 transactions, version 13 the
//! passwords, tags and permissions of RabbitMQ, and the second format of the topology, version 14 the topics of
//! services and the configs `schema.validation.*`. Version 15 is that of new clusters; an older one is raised to it
//! at the first use of a feature that its version lacks.
//!
//! Counts are not trusted: a list is read item by item, each of at least one byte, so what is allocated is
//! bounded by the input size. The format has no checksum; the storage layer adds one.

mod access;
mod decode_error;
mod reader;
mod stored;
mod structs;
mod variants;
mod writer;

use bytes::Bytes;
use model::ServiceTopic;
use thiserror::Error;

pub use decode_error::DecodeError;

use crate::access::{AccessChange, AccessState};
use crate::command::Command;
use crate::outcome::CommandReply;
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;
use reader::ItemReader;
use stored::Encodable;
use writer::ItemWriter;

/// The newest version read.
pub const FORMAT_VERSION: u8 = 15;

/// The oldest version read: that of the first release.
pub const FORMAT_VERSION_OLDEST: u8 = 6;

/// The newest version that the last release reads. A broker that reads less is refused.
pub const FORMAT_VERSION_RELEASED: u8 = 14;

/// The version that added broker configs.
const BROKER_CONFIGS_SINCE: u8 = 7;

/// The version that added access control.
pub const ACCESS_SINCE: u8 = 8;

/// The version that added queues.
pub const QUEUES_SINCE: u8 = 9;

/// The version that added session tokens.
pub const SESSIONS_SINCE: u8 = 10;

/// The version that added paced commands in the logs of queues.
pub const PACED_QUEUES_SINCE: u8 = 11;

/// The version that added transactions, and [`Command::RaiseFormat`].
pub const TRANSACTIONS_SINCE: u8 = 12;

/// The version that added orders to clean, and settled files.
pub const COMPACTION_SINCE: u8 = TRANSACTIONS_SINCE;

/// The version that added the passwords, tags and permissions of RabbitMQ, hash exchanges and the settings of vhosts.
pub const RABBITMQ_SINCE: u8 = 13;

/// The version that added schemas, their validation, transforms and the intakes of lists.
pub const CATALOG_SINCE: u8 = 14;

/// The first version that 0.3.0 does not read. It keeps from those brokers every step whose outcome they would not share.
pub const SAFE_DEFAULTS_SINCE: u8 = 15;

const COMMAND: u8 = b'C';
const ANSWER: u8 = b'A';
const SNAPSHOT: u8 = b'S';

/// A command that replicas could not read back.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("the command cannot be stored: {0}")]
pub struct EncodeError(#[from] DecodeError);

impl Command {
    /// The oldest format version that can encode this command and its answer.
    pub fn least_version(&self) -> u8 {
        let is_validation =
            |name: &String| matches!(&**name, "schema.validation.key" | "schema.validation.value");
        match self {
            Self::CreateTopic(topic)
                if ServiceTopic::of(topic.id).is_some()
                    || topic.configs.keys().any(is_validation) =>
            {
                CATALOG_SINCE
            }
            Self::UpdateTopicConfigs(update)
                if update.set.keys().chain(&update.remove).any(is_validation) =>
            {
                CATALOG_SINCE
            }
            Self::UpdateBrokerConfigs(_) => BROKER_CONFIGS_SINCE,
            Self::ChangeAccess(AccessChange::CreateSession { .. }) => SESSIONS_SINCE,
            Self::ChangeAccess(AccessChange::PutAmqpUser(_) | AccessChange::AddScram { .. }) => {
                RABBITMQ_SINCE
            }
            Self::FormClosedCluster(_) | Self::ChangeAccess(_) => ACCESS_SINCE,
            Self::EditTopicConfigs(_) => SAFE_DEFAULTS_SINCE,
            Self::EnableQueues(_) => QUEUES_SINCE,
            Self::PaceQueues => PACED_QUEUES_SINCE,
            Self::RaiseFormat(version) if version.0 > TRANSACTIONS_SINCE => version.0,
            Self::RaiseFormat(_) => TRANSACTIONS_SINCE,
            _ => FORMAT_VERSION_OLDEST,
        }
    }

    /// Encodes the command.
    ///
    /// # Errors
    /// It exceeds a decoder limit (such as 64 KiB per string). No replica could apply it, so it must not be proposed.
    pub fn encode(&self) -> Result<Bytes, EncodeError> {
        let bytes = encode(COMMAND, self.least_version(), self);
        Self::decode(&bytes)?;
        Ok(bytes)
    }

    /// Decodes a command.
    ///
    /// # Errors
    /// The bytes are not exactly one command of a supported version. For a committed entry, the replica must stop
    /// rather than skip it.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let command: Self = decode(COMMAND, bytes)?;
        // An older broker would accept the version byte but not the command.
        let version = bytes.get(3).copied().unwrap_or_default();
        match command.least_version() > version {
            true => Err(DecodeError::Inconsistent {
                invariant: "a command exists in its format version",
            }),
            false => Ok(command),
        }
    }
}

impl ClusterState {
    /// The format version that every broker must support. Never decreases: the log holds the commands that raised it.
    pub const fn least_version(&self) -> u8 {
        if let Some(version) = self.raised_format {
            return version;
        }
        if let Some(AccessState { sessions, .. }) = &self.access
            && sessions.is_some()
        {
            return SESSIONS_SINCE;
        }
        match (self.access.is_some(), self.broker_configs.is_some()) {
            _ if self.queues.is_some() => QUEUES_SINCE,
            (true, _) => ACCESS_SINCE,
            (false, true) => BROKER_CONFIGS_SINCE,
            (false, false) => FORMAT_VERSION_OLDEST,
        }
    }

    /// The state as a snapshot.
    pub fn encode_snapshot(&self) -> Bytes {
        encode(SNAPSHOT, self.least_version(), self)
    }

    /// Decodes a snapshot and checks its invariants.
    pub fn decode_snapshot(bytes: &[u8]) -> Result<Self, DecodeError> {
        let state: Self = decode(SNAPSHOT, bytes)?;
        match state.broken_invariant() {
            Some(invariant) => Err(DecodeError::Inconsistent { invariant }),
            None => Ok(state),
        }
    }
}

/// Encodes the result of a command for its proposer.
pub fn encode_answer(answer: &Result<CommandReply, MetadataRefusal>) -> Bytes {
    let version = match answer {
        Ok(CommandReply::ConfigsDiffer) => SAFE_DEFAULTS_SINCE,
        Ok(CommandReply::FormatRaised) => TRANSACTIONS_SINCE,
        Ok(CommandReply::QueuesPaced) => PACED_QUEUES_SINCE,
        Ok(CommandReply::BrokerConfigsUpdated) => BROKER_CONFIGS_SINCE,
        Ok(CommandReply::AccessChanged { .. }) | Err(MetadataRefusal::Access(_)) => ACCESS_SINCE,
        Err(
            MetadataRefusal::QueueLogsNameTaken { .. }
            | MetadataRefusal::InternalTopic { .. }
            | MetadataRefusal::QueuesMisplanned,
        ) => QUEUES_SINCE,
        _ => FORMAT_VERSION_OLDEST,
    };
    encode(ANSWER, version, answer)
}

/// Decodes the result of a command.
pub fn decode_answer(bytes: &[u8]) -> Result<Result<CommandReply, MetadataRefusal>, DecodeError> {
    decode(ANSWER, bytes)
}

fn encode<T: Encodable>(kind: u8, version: u8, value: &T) -> Bytes {
    let mut writer = ItemWriter::new([b'S', b'M', kind, version]);
    value.write(&mut writer);
    writer.finish()
}

fn decode<T: Encodable>(kind: u8, bytes: &[u8]) -> Result<T, DecodeError> {
    let mut reader = ItemReader::new(bytes);
    let [first, second, found, version] = reader.header()?;
    if [first, second, found] != [b'S', b'M', kind] {
        return Err(DecodeError::NotThisKind {
            wanted: kind.into(),
        });
    }
    if !(FORMAT_VERSION_OLDEST..=FORMAT_VERSION).contains(&version) {
        return Err(DecodeError::OtherVersion {
            found: version,
            known: FORMAT_VERSION,
        });
    }
    let value = T::read(&mut reader)?;
    reader.finish()?;
    Ok(value)
}

#[cfg(test)]
mod tests;
