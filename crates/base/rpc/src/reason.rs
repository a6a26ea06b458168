//! Every error reason, with its wire name, gRPC code, exit class and retry policy.
//!
//! Names are part of the API and never change.

use tonic::Code;

/// What kind of failure it is, for the exit code of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitClass {
    /// Any other failure: exit code 1.
    Failed,
    /// The resource does not exist: exit code 3.
    NotFound,
    /// The input was refused: exit code 4.
    Refused,
    /// Unavailable or timed out: exit code 5.
    Unavailable,
    /// No space, or over a limit: exit code 6.
    OverLimit,
}

impl ExitClass {
    /// The exit code.
    pub const fn exit_code(self) -> u8 {
        match self {
            Self::Failed => 1,
            Self::NotFound => 3,
            Self::Refused => 4,
            Self::Unavailable => 5,
            Self::OverLimit => 6,
        }
    }

    /// The class of a failure of which only the gRPC code is known.
    pub const fn of_code(code: Code) -> Self {
        match code {
            Code::NotFound => Self::NotFound,
            Code::InvalidArgument | Code::OutOfRange | Code::AlreadyExists => Self::Refused,
            Code::Unavailable | Code::DeadlineExceeded | Code::Cancelled | Code::Aborted => {
                Self::Unavailable
            }
            Code::ResourceExhausted => Self::OverLimit,
            _ => Self::Failed,
        }
    }
}

/// Whether a failed request may be retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retry {
    /// No: it would fail again.
    Never,
    /// Yes, after a backoff: the request had no effect.
    Safe,
    /// The request may have taken effect: retry only if it is idempotent or carries a producer sequence.
    OnlyIfIdempotent,
}

macro_rules! reasons {
    (
        $(#[$attribute:meta])* pub enum $Reason:ident;
        $($(#[$doc:meta])* $variant:ident = $name:literal: $code:ident, $class:ident, $retry:ident;)*
    ) => {
        $(#[$attribute])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum $Reason {
            $($(#[$doc])* $variant,)*
        }

        impl $Reason {
            /// Every reason.
            pub const ALL: &[Self] = &[$(Self::$variant,)*];

            /// Looks up a reason by wire name; `None` if unknown, for example from a newer broker.
            pub fn of_name(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|reason| reason.as_str() == name)
            }

            /// The name on the wire, in UPPER_SNAKE_CASE.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $name,)*
                }
            }

            /// The gRPC status code.
            pub const fn code(self) -> Code {
                match self {
                    $(Self::$variant => Code::$code,)*
                }
            }

            /// The class that determines the CLI's exit code.
            pub const fn exit_class(self) -> ExitClass {
                match self {
                    $(Self::$variant => ExitClass::$class,)*
                }
            }

            /// Whether a client may retry.
            pub const fn retry(self) -> Retry {
                match self {
                    $(Self::$variant => Retry::$retry,)*
                }
            }
        }
    };
}

reasons! {
    /// Why a request failed. A client that does not know a reason goes by its gRPC code.
    #[non_exhaustive]
    pub enum Reason;

    /// The cluster is closed and the call has no credentials, or wrong, expired or revoked ones.
    NotProven = "NOT_PROVEN": Unauthenticated, Refused, Never;
    /// No rule allows the call; `principal`, `operation`, `resource` and `remedy` say which would.
    NotAllowed = "NOT_ALLOWED": PermissionDenied, Refused, Never;
    /// The call carries or returns a secret, and the connection is not encrypted.
    TlsRequired = "TLS_REQUIRED": FailedPrecondition, Refused, Never;
    /// No user has this name.
    UnknownUser = "UNKNOWN_USER": NotFound, NotFound, Never;
    /// There is a user of this name already.
    UserExists = "USER_EXISTS": AlreadyExists, Refused, Never;
    /// No token has this id.
    UnknownToken = "UNKNOWN_TOKEN": NotFound, NotFound, Never;
    /// The cluster has reached its limit of users, rules, tokens or quotas, or a user its limit of roles.
    AccessLimit = "ACCESS_LIMIT": ResourceExhausted, OverLimit, Never;
    /// A broker lacks the cluster key or is down, so the cluster cannot close or sign.
    ClusterKeyNeeded = "CLUSTER_KEY_NEEDED": FailedPrecondition, Refused, Never;

    /// A field is negative, missing, out of bounds or not understood; `field` and `value` name it.
    InvalidField = "INVALID_FIELD": InvalidArgument, Refused, Never;
    /// A message is not valid protobuf for its type.
    MalformedMessage = "MALFORMED_MESSAGE": InvalidArgument, Refused, Never;
    /// A topic name is empty, too long or has an illegal character.
    InvalidTopicName = "INVALID_TOPIC_NAME": InvalidArgument, Refused, Never;
    /// No topic has this name.
    UnknownTopic = "UNKNOWN_TOPIC": NotFound, NotFound, Never;
    /// The topic has no such partition.
    UnknownPartition = "UNKNOWN_PARTITION": NotFound, NotFound, Never;
    /// There is a topic of this name already.
    TopicExists = "TOPIC_EXISTS": AlreadyExists, Refused, Never;
    /// No topic config has this name.
    UnknownConfig = "UNKNOWN_CONFIG": InvalidArgument, Refused, Never;
    /// The value of a topic config is not allowed; the message names the bounds.
    InvalidConfig = "INVALID_CONFIG": InvalidArgument, Refused, Never;
    /// The partition count is out of range, or not above the topic's current count.
    InvalidPartitionCount = "INVALID_PARTITION_COUNT": InvalidArgument, Refused, Never;
    /// A topic cannot have that many replicas.
    InvalidReplicationFactor = "INVALID_REPLICATION_FACTOR": InvalidArgument, Refused, Never;
    /// The cluster has reached its topic limit.
    TooManyTopics = "TOO_MANY_TOPICS": ResourceExhausted, OverLimit, Never;
    /// The cluster has reached its partition limit.
    TooManyPartitions = "TOO_MANY_PARTITIONS": ResourceExhausted, OverLimit, Never;
    /// No broker has this id.
    UnknownBroker = "UNKNOWN_BROKER": NotFound, NotFound, Never;
    /// The replica list has the wrong length, a duplicate, or an unknown or decommissioning broker. Or no replica can
    /// take over leadership.
    InvalidReplicas = "INVALID_REPLICAS": InvalidArgument, Refused, Never;
    /// A broker cannot leave: too few would remain.
    TooFewBrokers = "TOO_FEW_BROKERS": FailedPrecondition, Refused, Never;
    /// Leadership was not transferred: no other replica is in sync, or the target did not take over.
    NotTransferred = "NOT_TRANSFERRED": Unavailable, Unavailable, Safe;
    /// A broker is down or too old for the request; `broker` names it.
    UpgradeFirst = "UPGRADE_FIRST": FailedPrecondition, Refused, Never;
    /// Another client changed the topic concurrently, or a transaction has yet to end.
    Conflict = "CONFLICT": Aborted, Unavailable, Safe;

    /// A batch is truncated, or has trailing bytes, an invalid length, an old format or a wrong CRC.
    CorruptBatch = "CORRUPT_BATCH": InvalidArgument, Refused, Never;
    /// A batch's record count is not positive or differs from its number of offsets.
    WrongRecordCount = "WRONG_RECORD_COUNT": InvalidArgument, Refused, Never;
    /// A batch is compressed by a codec that does not exist.
    UnknownCodec = "UNKNOWN_CODEC": InvalidArgument, Refused, Never;
    /// A batch is marked as a control batch: only brokers write those.
    ControlBatch = "CONTROL_BATCH": InvalidArgument, Refused, Never;
    /// A batch's transactional bit and its transactional id disagree, or it is not part of its producer's open transaction.
    TransactionalBatch = "TRANSACTIONAL_BATCH": InvalidArgument, Refused, Never;
    /// A batch has unknown attribute bits.
    UnknownAttributes = "UNKNOWN_ATTRIBUTES": InvalidArgument, Refused, Never;
    /// A batch has a producer id, and a negative epoch or sequence.
    NegativeSequence = "NEGATIVE_SEQUENCE": InvalidArgument, Refused, Never;
    /// A record for a compacted topic has no key.
    MissingKey = "MISSING_KEY": InvalidArgument, Refused, Never;
    /// A timestamp is further from now than the topic allows.
    TimestampOutOfRange = "TIMESTAMP_OUT_OF_RANGE": InvalidArgument, Refused, Never;
    /// A batch is larger than the topic's `max.message.bytes`.
    BatchTooLarge = "BATCH_TOO_LARGE": InvalidArgument, OverLimit, Never;
    /// A gRPC message, or one that would be needed to answer, is larger than the broker's limit.
    MessageTooLarge = "MESSAGE_TOO_LARGE": ResourceExhausted, OverLimit, Never;
    /// A batch grows beyond the limit when it is decompressed: it can only be fetched encoded.
    DecompressedTooLarge = "DECOMPRESSED_TOO_LARGE": ResourceExhausted, OverLimit, Never;
    /// A stored batch's records do not match its header: it can only be fetched encoded.
    UnreadableRecords = "UNREADABLE_RECORDS": FailedPrecondition, Failed, Never;

    /// An earlier batch is missing, or this one is too old for the partition to remember its sequence.
    OutOfOrderSequence = "OUT_OF_ORDER_SEQUENCE": FailedPrecondition, Refused, Never;
    /// The batch was already written, but its offset is no longer known.
    DuplicateSequence = "DUPLICATE_SEQUENCE": AlreadyExists, Refused, Never;
    /// A newer incarnation of the producer has taken over.
    ProducerFenced = "PRODUCER_FENCED": FailedPrecondition, Refused, Never;

    /// A conditional append required the offset `expected`, but the batch would have been written at `actual`.
    LogMovedOn = "LOG_MOVED_ON": FailedPrecondition, Refused, Never;

    /// The offset is below the log start, given as `log_start`.
    OffsetBelowLogStart = "OFFSET_BELOW_LOG_START": OutOfRange, Refused, Never;
    /// The offset is above the log end, given as `log_end`.
    OffsetAboveLogEnd = "OFFSET_ABOVE_LOG_END": OutOfRange, Refused, Never;

    /// The name of a group or member is empty or too long.
    InvalidGroupName = "INVALID_GROUP_NAME": InvalidArgument, Refused, Never;
    /// No group has this name.
    UnknownGroup = "UNKNOWN_GROUP": NotFound, NotFound, Never;
    /// The member is not in the group: it must release all partitions and rejoin.
    UnknownMember = "UNKNOWN_MEMBER": FailedPrecondition, Refused, Never;
    /// The member's generation is outdated, or one that it has not reached.
    StaleGeneration = "STALE_GENERATION": FailedPrecondition, Refused, Never;
    /// A member commits for a partition that it does not own.
    PartitionNotOwned = "PARTITION_NOT_OWNED": FailedPrecondition, Refused, Never;
    /// The metadata of a committed offset is too long.
    CommitMetadataTooLarge = "COMMIT_METADATA_TOO_LARGE": InvalidArgument, OverLimit, Never;
    /// The group's members use another protocol and are not consumers.
    OtherGroupProtocol = "OTHER_GROUP_PROTOCOL": FailedPrecondition, Refused, Never;
    /// The request requires a group without members.
    GroupHasMembers = "GROUP_HAS_MEMBERS": FailedPrecondition, Refused, Never;
    /// The group has reached its member limit, or its members' metadata is too large.
    GroupTooLarge = "GROUP_TOO_LARGE": ResourceExhausted, OverLimit, Never;
    /// A session timeout is too short or too long.
    InvalidSessionTimeout = "INVALID_SESSION_TIMEOUT": InvalidArgument, Refused, Never;
    /// A topic pattern is not a valid regular expression, or is too large.
    InvalidPattern = "INVALID_PATTERN": InvalidArgument, Refused, Never;
    /// Another broker coordinates the group, or none currently does; `leader` names it if known.
    NotCoordinator = "NOT_COORDINATOR": Unavailable, Unavailable, Safe;

    /// Another broker leads the partition, or none currently does; `leader` names it if known.
    NotLeader = "NOT_LEADER": Unavailable, Unavailable, Safe;
    /// The leader cannot reach a quorum of the partition's replicas: nothing was written.
    NoQuorum = "NO_QUORUM": Unavailable, Unavailable, Safe;
    /// The cluster has not formed yet, or the broker is not ready.
    NotReady = "NOT_READY": Unavailable, Unavailable, Safe;
    /// The broker is shutting down.
    ShuttingDown = "SHUTTING_DOWN": Unavailable, Unavailable, Safe;
    /// The request may have taken effect: leadership was lost or the partition stopped while it was in flight.
    OutcomeUnknown = "OUTCOME_UNKNOWN": Unavailable, Unavailable, OnlyIfIdempotent;
    /// The deadline passed; the request may have taken effect.
    DeadlineExceeded = "DEADLINE_EXCEEDED": DeadlineExceeded, Unavailable, OnlyIfIdempotent;
    /// The partition has stopped, for example after a failed sync; an operator must intervene.
    PartitionStopped = "PARTITION_STOPPED": Unavailable, Unavailable, Safe;
    /// The local replica may have lost acknowledged records in a power cut, and there is no leader to restore them.
    ReplicaInDoubt = "REPLICA_IN_DOUBT": Unavailable, Unavailable, Safe;
    /// No replica is in doubt: there is no loss to accept.
    NothingInDoubt = "NOTHING_IN_DOUBT": FailedPrecondition, Refused, Never;
    /// The disks of too many replicas were replaced: the partition cannot elect a leader and its records are lost.
    RecordsLost = "RECORDS_LOST": DataLoss, Failed, Never;
    /// Stored bytes are damaged; the message names the file and the byte.
    DataDamaged = "DATA_DAMAGED": DataLoss, Failed, Never;
    /// Reading the disk failed.
    ReadFailed = "READ_FAILED": Internal, Failed, Safe;
    /// The disk is full, or nearly.
    NoSpace = "NO_SPACE": ResourceExhausted, OverLimit, Safe;
    /// Too many requests are in flight.
    Overloaded = "OVERLOADED": ResourceExhausted, OverLimit, Safe;
    /// An unexpected internal error.
    Internal = "INTERNAL": Internal, Failed, OnlyIfIdempotent;

    /// No vhost has this name.
    UnknownVhost = "UNKNOWN_VHOST": NotFound, NotFound, Never;
    /// The vhost has no queue of this name, or the queue was deleted during the call.
    UnknownQueue = "UNKNOWN_QUEUE": NotFound, NotFound, Never;
    /// The vhost has no exchange of this name.
    UnknownExchange = "UNKNOWN_EXCHANGE": NotFound, NotFound, Never;
    /// The vhost has no policy of this name.
    UnknownPolicy = "UNKNOWN_POLICY": NotFound, NotFound, Never;
    /// The broker has no AMQP connection with this id.
    UnknownConnection = "UNKNOWN_CONNECTION": NotFound, NotFound, Never;
    /// The lease's message is gone, as after an acknowledgement, or the lease is of another or a deleted queue.
    UnknownLease = "UNKNOWN_LEASE": NotFound, NotFound, Never;
    /// The lease has ended, and its message is still in the queue.
    LeaseExpired = "LEASE_EXPIRED": FailedPrecondition, Refused, Never;
    /// The queue is at its length limit and refuses new messages.
    QueueFull = "QUEUE_FULL": ResourceExhausted, OverLimit, Safe;
    /// The queue belongs to an AMQP connection, or has an exclusive consumer.
    QueueLocked = "QUEUE_LOCKED": FailedPrecondition, Refused, Never;
    /// This kind of queue cannot do that: a stream has no leases, and a window no delays.
    UnsupportedByQueue = "UNSUPPORTED_BY_QUEUE": FailedPrecondition, Refused, Never;
    /// The topic of a window or stream refused the message, for example for lacking a key.
    RefusedByTopic = "REFUSED_BY_TOPIC": InvalidArgument, Refused, Never;
    /// An argument of a queue, exchange, binding, policy or message is invalid, or an exchange type is unknown.
    InvalidAmqpArgument = "INVALID_AMQP_ARGUMENT": InvalidArgument, Refused, Never;
    /// The queue or exchange exists with other settings.
    DeclaredDifferently = "DECLARED_DIFFERENTLY": AlreadyExists, Refused, Never;
    /// The name is in use by another kind of thing, such as a share group's queue.
    NameInUse = "NAME_IN_USE": AlreadyExists, Refused, Never;
    /// The name is reserved, or the exchange is built in or internal.
    ReservedName = "RESERVED_NAME": InvalidArgument, Refused, Never;
    /// A conditional deletion found consumers, messages or bindings.
    StillInUse = "STILL_IN_USE": FailedPrecondition, Refused, Never;
    /// The cluster has reached its limit of vhosts, queues, exchanges, bindings or policies.
    TopologyLimit = "TOPOLOGY_LIMIT": ResourceExhausted, OverLimit, Never;

    /// No producer has this transactional id, or it has expired.
    UnknownTransactionalId = "UNKNOWN_TRANSACTIONAL_ID": NotFound, NotFound, Never;
    /// The transaction has not begun, has ended otherwise, or does not hang.
    InvalidTransactionState = "INVALID_TRANSACTION_STATE": FailedPrecondition, Refused, Never;
    /// A coordinator or a partition has reached its limit of open transactions, or of their partitions and groups.
    TooManyTransactions = "TOO_MANY_TRANSACTIONS": ResourceExhausted, OverLimit, Never;
    /// There is no such subject, version or schema id.
    UnknownSchema = "UNKNOWN_SCHEMA": NotFound, NotFound, Never;
    /// The schema does not parse, or exceeds a limit.
    InvalidSchema = "INVALID_SCHEMA": InvalidArgument, Refused, Never;
    /// The schema breaks its subject's compatibility level.
    IncompatibleSchema = "INCOMPATIBLE_SCHEMA": FailedPrecondition, Refused, Never;
    /// The subject's mode, a reference or an earlier import forbids the change.
    SchemaChangeRefused = "SCHEMA_CHANGE_REFUSED": FailedPrecondition, Refused, Never;
    /// A record fails its topic's `schema.validation`.
    InvalidRecord = "INVALID_RECORD": InvalidArgument, Refused, Never;
    /// The cluster has reached its limit of schemas or transforms.
    CatalogFull = "CATALOG_FULL": ResourceExhausted, OverLimit, Never;
    /// There is no such transform.
    UnknownTransform = "UNKNOWN_TRANSFORM": NotFound, NotFound, Never;
    /// The transform exists, or has another version than the one to replace.
    TransformExists = "TRANSFORM_EXISTS": AlreadyExists, Refused, Never;
    /// The jq program does not compile.
    InvalidProgram = "INVALID_PROGRAM": InvalidArgument, Refused, Never;
    /// The transform's outputs would come back to its source.
    TransformCycle = "TRANSFORM_CYCLE": FailedPrecondition, Refused, Never;
}

impl std::fmt::Display for Reason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reason_is_found_by_its_name_and_fits_the_rules_of_error_info() {
        for reason in Reason::ALL.iter().copied() {
            let name = reason.as_str();
            assert_eq!(Reason::of_name(name), Some(reason));
            assert!(name.len() <= 63);
            assert!(name.bytes().all(|b| b.is_ascii_uppercase() || b == b'_'));
        }
        assert_eq!(Reason::of_name("FROM_THE_FUTURE"), None);
    }
}
