//! Client quotas, as in Kafka: each broker enforces the rate by itself.

use std::cmp::Ordering;
use std::fmt;

use super::named::named_enum;

named_enum! {
    /// What a quota limits.
    QuotaKey, "quota":
    /// Bytes produced per second.
    ProduceBytes = 1 "producer_byte_rate",
    /// Bytes fetched per second.
    FetchBytes = 2 "consumer_byte_rate",
    /// Time spent on requests, in percent of one processor.
    RequestTime = 3 "request_percentage",
    /// Partitions created or deleted per second (KIP-599).
    TopicChanges = 4 "controller_mutation_rate",
}

/// One user or client id, or the default for each that has no quota of its own.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuotaName {
    Default,
    Named(String),
}

/// Whose quota it is. At least one part is present. Anonymous clients are the user `ANONYMOUS`.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QuotaEntity {
    pub user: Option<QuotaName>,
    pub client_id: Option<QuotaName>,
}

impl fmt::Display for QuotaEntity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let part = |(what, name): (&str, &Option<QuotaName>)| match name.as_ref()? {
            QuotaName::Default => Some(format!("each {what}")),
            QuotaName::Named(name) => Some(format!("{what} `{}`", name.escape_debug())),
        };
        let parts = [("user", &self.user), ("client id", &self.client_id)];
        let parts: Vec<_> = parts.into_iter().filter_map(part).collect();
        f.write_str(&parts.join(" with "))
    }
}

/// A positive, finite rate in the unit of its [`QuotaKey`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct QuotaRate(f64);

impl QuotaRate {
    /// `None` unless the rate is positive and finite.
    pub fn new(rate: f64) -> Option<Self> {
        (rate.is_finite() && rate > 0.0).then_some(Self(rate))
    }

    /// The rate.
    pub const fn get(self) -> f64 {
        self.0
    }
}

impl Eq for QuotaRate {}

impl PartialOrd for QuotaRate {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for QuotaRate {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.total_cmp(&other.0)
    }
}

/// Sets one quota, or removes it if `rate` is `None`.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuotaChange {
    pub entity: QuotaEntity,
    pub key: QuotaKey,
    pub rate: Option<QuotaRate>,
}
