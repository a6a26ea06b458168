//! The bounds of the topology, which every broker holds in memory. Replicas must agree on them.

use amqp_wire::SHORT_STRING_BYTES_MAX;

use crate::{FieldTable, TopologyError, TopologyErrorKind};

/// The longest time to live, delay or lease: ten years, as in RabbitMQ.
pub(crate) const MILLIS_MAX: i64 = 315_360_000_000;

const ARGUMENT_BYTES_MAX: usize = 64 << 10;

/// A bound for the whole cluster.
pub(crate) struct TopologyLimit {
    what: &'static str,
    most: usize,
}

pub(crate) const VHOSTS: TopologyLimit = TopologyLimit::new("vhosts", 1_000);
pub(crate) const QUEUES: TopologyLimit = TopologyLimit::new("queues", 500_000);
pub(crate) const EXCHANGES: TopologyLimit = TopologyLimit::new("exchanges", 100_000);
pub(crate) const BINDINGS: TopologyLimit = TopologyLimit::new("bindings", 2_000_000);
pub(crate) const POLICIES: TopologyLimit = TopologyLimit::new("policies", 1_000);
pub(crate) const SHARE_GROUPS: TopologyLimit =
    TopologyLimit::new("share groups with configs", 10_000);
pub(crate) const BYTES: TopologyLimit = TopologyLimit::new(
    "bytes of names, keys and arguments of queues, exchanges and bindings",
    128 << 20,
);

// Only proposers check these two, so a topology may exceed them.
pub(crate) const PATTERN_BYTES: TopologyLimit = TopologyLimit::new(
    "bytes of compiled patterns of policies, where `x{100}` counts as 100 characters",
    32 << 20,
);
pub(crate) const READ_PARTITIONS: TopologyLimit = TopologyLimit::new(
    "partitions of windows, share groups and streams together",
    500_000,
);

impl TopologyLimit {
    const fn new(what: &'static str, most: usize) -> Self {
        Self { what, most }
    }

    /// How many more fit beside `total`.
    pub(crate) fn spare(&self, total: usize) -> usize {
        self.most.saturating_sub(total)
    }

    /// Refuses a change after which there would be `total`.
    pub(crate) fn admit(&self, total: usize) -> Result<(), TopologyError> {
        let Self { what, most } = self;
        if total <= *most {
            return Ok(());
        }
        let text = format!("the cluster is limited to {most} {what}; delete unused ones first");
        Err(TopologyError::new(TopologyErrorKind::OverLimit, text))
    }
}

/// Refuses a name that is empty or that AMQP cannot carry.
pub(crate) fn check_name(what: &str, name: &str) -> Result<(), TopologyError> {
    check_name_within(what, name, SHORT_STRING_BYTES_MAX)
}

pub(crate) fn check_name_within(what: &str, name: &str, most: usize) -> Result<(), TopologyError> {
    match name.len() {
        bytes if (1..=most).contains(&bytes) => Ok(()),
        bytes => Err(TopologyError::invalid(format!(
            "the {what} has {bytes} bytes; use 1 to {most}"
        ))),
    }
}

/// Refuses a key or name that AMQP cannot carry. It may be empty.
pub(crate) fn check_short(what: &str, text: &[u8]) -> Result<(), TopologyError> {
    match text.len() {
        ..=SHORT_STRING_BYTES_MAX => Ok(()),
        bytes => Err(TopologyError::invalid(format!(
            "the {what} has {bytes} bytes; use at most {SHORT_STRING_BYTES_MAX}"
        ))),
    }
}

pub(crate) fn check_argument_bytes(arguments: &FieldTable) -> Result<(), TopologyError> {
    match arguments.as_bytes().len() {
        ..=ARGUMENT_BYTES_MAX => Ok(()),
        bytes => Err(TopologyError::new(
            TopologyErrorKind::OverLimit,
            format!("the arguments have {bytes} bytes; use at most {ARGUMENT_BYTES_MAX}"),
        )),
    }
}
