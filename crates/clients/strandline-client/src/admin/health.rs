//! Reports what needs an operator's attention, and the brokers' disks and traffic.

use model::{BrokerId, PartitionIndex, Timestamp};
use rpc::v1;

use super::Admin;
use super::cluster::{BrokerDescription, read_broker};
use super::summaries::{SummaryCoverage, SummaryRates};
use crate::call_error::CallError;
use crate::unary::MonitorApi;
use crate::wire::{self, Problem};

/// What needs an operator's attention.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ClusterFindings {
    /// Worst first; at most 10 of each kind.
    pub findings: Vec<ClusterFinding>,
    /// Number of findings beyond that limit.
    pub omitted: u64,
    /// How current and complete they are.
    pub coverage: SummaryCoverage,
    /// False if the caller may not describe the cluster, or one of its topics, groups or queues, and so may miss findings.
    pub is_whole_cluster: bool,
}

/// One thing that is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClusterFinding {
    /// `leaderless`, `broker-unreachable`, `group-stuck` …; `unspecified` if this client does not know the kind.
    pub kind: String,
    /// Whether records are refused, at risk or not processed now. Otherwise it is a warning.
    pub is_urgent: bool,
    /// One sentence: what is wrong.
    pub headline: String,
    /// The cause, the effect and what to do.
    pub detail: String,
    /// When it began; `None` if unknown.
    pub since: Option<Timestamp>,
    /// Whether it was already so when the broker began to observe it, and so may be older.
    pub is_since_bound: bool,
    /// The `strand` command that shows more.
    pub command: String,
    /// The topic concerned, or the first of several.
    pub topic: Option<String>,
    /// The partition concerned, or the first of several.
    pub partition: Option<PartitionIndex>,
    /// The group concerned.
    pub group: Option<String>,
    /// The broker concerned.
    pub broker: Option<BrokerId>,
    /// The queue concerned.
    pub queue: Option<String>,
    /// That queue's vhost.
    pub vhost: Option<String>,
    /// The transactional id concerned.
    pub transactional_id: Option<String>,
    /// The transform concerned.
    pub transform: Option<String>,
}

/// A broker's disk and traffic. `None` is unknown unless a field says otherwise.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct BrokerUsage {
    /// The broker.
    pub broker: BrokerDescription,
    /// The size of its data directory's file system.
    pub total_bytes: Option<u64>,
    /// The bytes available there.
    pub free_bytes: Option<u64>,
    /// When the disk will be full; also `None` if it does not grow steadily, or with under 30 minutes of history.
    pub full_at: Option<Timestamp>,
    /// The traffic of its partitions.
    pub rates: Option<SummaryRates>,
    /// Number of partitions with one or two replicas that have one on it, and so stop with it.
    pub always_needed_by: u64,
}

impl ClusterFindings {
    /// Whether the whole cluster was examined and nothing was found.
    pub fn is_well(&self) -> bool {
        self.findings.is_empty() && self.coverage.is_complete() && self.is_whole_cluster
    }
}

impl Admin {
    /// Lists what needs an operator's attention.
    pub async fn list_findings(&self) -> Result<ClusterFindings, CallError> {
        let request = v1::ListFindingsRequest {};
        let answer = self.idempotent(request, MonitorApi::list_findings).await?;
        let findings = answer.findings.into_iter().map(read_finding);
        Ok(ClusterFindings {
            findings: self.checked(findings.collect::<Result<_, _>>())?,
            omitted: self.checked(wire::count("omitted", answer.omitted))?,
            coverage: self.checked(SummaryCoverage::read(answer.coverage))?,
            is_whole_cluster: answer.is_whole_cluster,
        })
    }

    /// Returns every broker's disk and traffic, sorted by id.
    pub async fn broker_usage(&self) -> Result<(Vec<BrokerUsage>, SummaryCoverage), CallError> {
        let request = v1::GetClusterSummaryRequest::default();
        let answer = self
            .idempotent(request, MonitorApi::get_cluster_summary)
            .await?;
        let brokers = answer.brokers.into_iter().map(read_usage);
        let brokers = self.checked(brokers.collect::<Result<_, _>>())?;
        let coverage = self.checked(SummaryCoverage::read(answer.coverage))?;
        Ok((brokers, coverage))
    }
}

fn read_finding(info: v1::HealthFinding) -> Result<ClusterFinding, Problem> {
    let kind = info.kind().as_str_name();
    let kind = kind.trim_start_matches("HEALTH_FINDING_KIND_");
    Ok(ClusterFinding {
        kind: kind.to_ascii_lowercase().replace('_', "-"),
        is_urgent: info.is_urgent,
        headline: info.headline,
        detail: info.detail,
        since: info.since_ms.map(Timestamp::from_millis),
        is_since_bound: info.is_since_bound,
        command: info.command,
        topic: info.topic,
        partition: info.partition.map(wire::partition).transpose()?,
        group: info.group,
        queue: info.queue,
        vhost: info.vhost,
        transactional_id: info.transactional_id,
        transform: info.transform,
        broker: info.broker.map(wire::broker).transpose()?,
    })
}

fn read_usage(summary: v1::BrokerSummary) -> Result<BrokerUsage, Problem> {
    let disk = summary.disk.as_ref();
    let full_at_ms = disk.and_then(|disk| disk.full_at_ms);
    Ok(BrokerUsage {
        broker: read_broker(summary.info.ok_or("the broker is missing")?)?,
        total_bytes: wire::known_count("total_bytes", disk.map(|disk| disk.total_bytes))?,
        free_bytes: wire::known_count("free_bytes", disk.map(|disk| disk.free_bytes))?,
        full_at: full_at_ms.map(Timestamp::from_millis),
        rates: summary.rates.map(SummaryRates::read),
        always_needed_by: wire::count("always_needed_by", summary.always_needed_by)?,
    })
}
