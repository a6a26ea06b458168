//! `strand cluster describe`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{write_json, write_line, write_table};
use cli_records::session::CliSession;
use serde::Serialize;
use strandline_client::{BrokerDescription, CallError, ClusterDescription, ClusterVersions};

use super::brokers::{BROKER_HEADINGS, BrokerJson, broker_cells, warn_of_awaited};
use crate::stats::known;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
`formats` are those in force: a broker must read that metadata format to take part. READS has the newest formats that \
each broker reads. An unknown value is ?, or null in JSON: its broker is down.

Examples:
  strand cluster describe
  strand cluster describe --json | jq '.brokers[] | {id, state, version}'";

/// Show the cluster's id, brokers, versions and health
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DescribeClusterArgs {}

pub(crate) async fn run(_args: DescribeClusterArgs, session: &CliSession) -> Result<(), CliError> {
    let cluster = answered(session.admin().describe_cluster()).await?;
    // The rest is worth showing without them.
    let versions = answered(session.admin().describe_versions()).await;
    let describe = |broker| DescribedBroker::of(broker, &cluster, versions.as_ref().ok());
    if session.json() {
        return write_json(&ClusterJson {
            cluster_id: &cluster.cluster_id,
            brokers: cluster.brokers.iter().map(describe).collect(),
            under_replicated: cluster.under_replicated,
            leaderless: cluster.leaderless,
            formats: versions
                .as_ref()
                .map(FormatNumbers::in_force)
                .unwrap_or_default(),
        });
    }
    let mut partitions = format!(
        "{}, {} of them under-replicated, {} without a leader",
        cluster.partitions, cluster.under_replicated, cluster.leaderless
    );
    if cluster.in_doubt > 0 {
        let in_doubt = cluster.in_doubt;
        partitions += &format!(", {in_doubt} with replicas in doubt after a power cut");
    }
    if cluster.lossy > 0 {
        let lossy = cluster.lossy;
        partitions += &format!(", {lossy} after an accepted loss");
    }
    let facts = [
        ("cluster", cluster.cluster_id.clone()),
        ("topics", cluster.topics.to_string()),
        ("partitions", partitions),
        (
            "largest message",
            format!("{} bytes", cluster.message_bytes_max),
        ),
        (
            "answered by",
            format!("broker {}, version {}", cluster.broker, cluster.version),
        ),
        ("formats", formats_text(&versions)),
    ];
    for (name, value) in facts {
        write_line(&format!("{name:<16} {value}"))?;
    }
    write_line("")?;
    let rows = cluster.brokers.iter().map(|broker| {
        let DescribedBroker { version, reads, .. } = describe(broker);
        joined(
            broker_cells(broker),
            [known(version, str::to_owned), reads.text()],
        )
    });
    write_table(joined(BROKER_HEADINGS, ["VERSION", "READS"]), rows)?;
    warn_of_awaited(&cluster.brokers);
    Ok(())
}

fn joined<T>([a, b, c, d, e, f, g]: [T; 7], [h, i]: [T; 2]) -> [T; 9] {
    [a, b, c, d, e, f, g, h, i]
}

fn formats_text(versions: &Result<ClusterVersions, CallError>) -> String {
    match versions {
        Ok(versions) => FormatNumbers::in_force(versions).text(),
        Err(error) => format!("unknown: {error}"),
    }
}

/// The cluster as JSON. The names are part of the command line's contract.
#[derive(Serialize)]
struct ClusterJson<'a> {
    cluster_id: &'a str,
    brokers: Vec<DescribedBroker<'a>>,
    under_replicated: u64,
    leaderless: u64,
    formats: FormatNumbers,
}

/// A broker with its version and the newest formats that it reads.
#[derive(Serialize)]
struct DescribedBroker<'a> {
    #[serde(flatten)]
    broker: BrokerJson<'a>,
    version: Option<&'a str>,
    reads: FormatNumbers,
}

impl<'a> DescribedBroker<'a> {
    fn of(
        broker: &'a BrokerDescription,
        cluster: &'a ClusterDescription,
        versions: Option<&'a ClusterVersions>,
    ) -> Self {
        let reported = versions.and_then(|all| all.brokers.iter().find(|one| one.id == broker.id));
        let own = (broker.id == cluster.broker).then_some(cluster.version.as_str());
        Self {
            broker: BrokerJson::of(broker),
            version: reported.and_then(|one| one.version.as_deref()).or(own),
            reads: FormatNumbers {
                metadata: reported.and_then(|one| one.metadata_format),
                peer: reported.and_then(|one| one.peer_format),
            },
        }
    }
}

/// A metadata format and a peer format; `None` is unknown.
#[derive(Default, Serialize)]
struct FormatNumbers {
    metadata: Option<u32>,
    peer: Option<u32>,
}

impl FormatNumbers {
    fn in_force(versions: &ClusterVersions) -> Self {
        Self {
            metadata: Some(versions.metadata_format),
            peer: versions.peer_format,
        }
    }

    fn text(&self) -> String {
        let [metadata, peer] =
            [self.metadata, self.peer].map(|format| known(format, |number| number.to_string()));
        format!("metadata {metadata}, peer {peer}")
    }
}
