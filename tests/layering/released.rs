//! The exhaustive types that the client re-exports from `model` and `rpc`, where `cargo semver-checks` does not look.
//!
//! Released programs may match on all their variants and fields. If this file no longer compiles, neither do those programs: undo
//! the change, and put a `#[non_exhaustive]` type beside the old one.

macro_rules! variants {
    ($($name:ident: $($variant:ident $(($payload:pat))?),+;)+) => {
        $(const _: fn(strandline_client::$name) = |value| match value {
            $(strandline_client::$name::$variant $(($payload))?)|+ => {}
        };)+
    };
}

macro_rules! fields {
    ($($name:ident: $($field:ident),+;)+) => {
        $(const _: fn(strandline_client::$name) = |strandline_client::$name { $($field: _),+ }| {};)+
    };
}

variants! {
    Acks: Quorum, None;
    Codec: None, Gzip, Snappy, Lz4, Zstd;
    Durability: Fsync, PageCache;
    ExitClass: Failed, NotFound, Refused, Unavailable, OverLimit;
    FindingKind: NotAllowed, FailedLogin, Anonymous, Plaintext;
    Grantee: Everyone, Anonymous, User(_), Role(_);
    Operation: All, Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs,
        AlterConfigs, IdempotentWrite, CreateTokens, DescribeTokens, TwoPhaseCommit;
    PatternType: Literal, Prefixed;
    Permission: Deny, Allow;
    Principal: Admin, Broker(_), User(_), Anonymous;
    PrincipalError: Malformed, Reserved(_), UnknownType(_);
    QuotaKey: ProduceBytes, FetchBytes, RequestTime, TopicChanges;
    QuotaName: Default, Named(_);
    Reason: NotProven, NotAllowed, TlsRequired, UnknownUser, UserExists, UnknownToken, AccessLimit,
        ClusterKeyNeeded, InvalidField, MalformedMessage, InvalidTopicName, UnknownTopic,
        UnknownPartition, TopicExists, UnknownConfig, InvalidConfig, InvalidPartitionCount,
        InvalidReplicationFactor, TooManyTopics, TooManyPartitions, UnknownBroker, InvalidReplicas,
        TooFewBrokers, NotTransferred, UpgradeFirst, Conflict, CorruptBatch, WrongRecordCount,
        UnknownCodec, ControlBatch, TransactionalBatch, UnknownAttributes, NegativeSequence,
        MissingKey, TimestampOutOfRange, BatchTooLarge, MessageTooLarge, DecompressedTooLarge,
        UnreadableRecords, OutOfOrderSequence, DuplicateSequence, ProducerFenced, LogMovedOn,
        OffsetBelowLogStart, OffsetAboveLogEnd, InvalidGroupName, UnknownGroup, UnknownMember,
        StaleGeneration, PartitionNotOwned, CommitMetadataTooLarge, OtherGroupProtocol,
        GroupHasMembers, GroupTooLarge, InvalidSessionTimeout, InvalidPattern, NotCoordinator,
        NotLeader, NoQuorum, NotReady, ShuttingDown, OutcomeUnknown, DeadlineExceeded,
        PartitionStopped, ReplicaInDoubt, NothingInDoubt, RecordsLost, DataDamaged, ReadFailed,
        NoSpace, Overloaded, Internal, UnknownVhost, UnknownQueue, UnknownExchange, UnknownPolicy,
        UnknownConnection, UnknownLease, LeaseExpired, QueueFull, QueueLocked, UnsupportedByQueue,
        RefusedByTopic, InvalidAmqpArgument, DeclaredDifferently, NameInUse, ReservedName,
        StillInUse, TopologyLimit;
    ResourceType: Topic, Group, Cluster, TransactionalId, DelegationToken, User;
    Retry: Never, Safe, OnlyIfIdempotent;
}

fields! {
    AccessRule: grantee, resource_type, pattern, name, host, operation, permission;
    Finding: kind, principal, host, detail, remedy, count, first, last;
    QuotaChange: entity, key, rate;
    QuotaEntity: user, client_id;
    RecordHeader: key, value;
    Resource: kind, name;
}
