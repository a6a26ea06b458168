//! `strand cluster drain`.

use std::time::Duration;

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::session::CliSession;
use readable::counted;
use serde_json::json;
use strandline_client::{
    BrokerDescription, BrokerState, CallError, Client, ClientSettings, ClusterDescription, Reason,
};
use tokio::time::Instant;

use super::dry_run;
use super::stuck::StallDetector;
use crate::arguments::broker;
use crate::waiting::{WaitArgs, WaitProgress, until_done};

const AFTER_HELP: &str = "\
Examples:
  strand cluster drain 2 --dry-run         show what would move, and which partitions need broker 2
  strand cluster drain 2 --wait            before broker 2 is stopped
  strand cluster drain --self --wait --timeout 1h
                                           for a container's preStop hook: also waits until no
                                           partition needs the broker for its quorum

Partitions without another replica keep their leader, and --wait ignores them. It ignores all partitions if \
all brokers are drained.
A drain ends at the broker's next start, or with `strand cluster undrain`.";

/// How long a newly started broker gets to join. A broker that has not joined leads nothing and is in no quorum.
const JOIN_WAIT_MAX: Duration = Duration::from_secs(3);

/// Transfer all leaderships off a broker and assign it no new ones
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DrainArgs {
    /// The broker id
    #[arg(value_name = "ID", value_parser = broker, required_unless_present = "itself")]
    broker: Option<i32>,
    /// Drain the broker at --server or else at the local admin socket, which is about to stop
    #[arg(long = "self", conflicts_with = "broker")]
    pub(super) itself: bool,
    /// Only show what would be moved
    #[arg(long, conflicts_with = "wait")]
    dry_run: bool,
    #[command(flatten)]
    waiting: WaitArgs,
}

pub(crate) async fn run(args: DrainArgs, session: &CliSession) -> Result<(), CliError> {
    let began = Instant::now();
    let broker = match args.broker {
        Some(broker) => broker,
        None => match own_broker_id(&args.waiting, session).await? {
            Ok(broker) => broker,
            Err(reason) => {
                let json = json!({"broker": null, "leaders": 0, "note": reason});
                return session.write(&json, &format!("nothing to drain: {reason}"));
            }
        },
    };
    if args.dry_run {
        return dry_run::drain(broker, session).await;
    }
    session.discover_brokers().await;
    let rest = args.waiting.after(began.elapsed());
    let first = rest.answered(session.admin().drain(broker)).await?;
    let (mut left, mut alone) = (first, 0);
    if args.waiting.wait {
        let mut watch = StallDetector::default();
        let ask = async || {
            let cluster = session.admin().describe_cluster().await?;
            let drained = drained(&cluster, broker)?;
            (left, alone) = (drained.leaders, drained.leads_alone);
            let step = progress(&cluster, drained, first, &mut watch)?;
            Ok(match args.itself {
                true => until_not_needed(step, drained),
                false => step,
            })
        };
        let rest = args.waiting.after(began.elapsed());
        until_done(&rest, session, "leaderships moved", ask).await?;
    }
    let line = match left {
        0 => format!("broker {broker} is drained: it leads nothing"),
        left if left == alone => format!(
            "broker {broker} is drained: it leads nothing but {left} partitions that no other broker can take over"
        ),
        left => format!("broker {broker} is being drained: it still leads {left} partitions"),
    };
    session.write(&json!({"broker": broker, "leaders": left}), &line)
}

/// Returns the responding broker's id, or why it has nothing to drain.
async fn own_broker_id(
    waiting: &WaitArgs,
    session: &CliSession,
) -> Result<Result<i32, String>, CliError> {
    let settings = ClientSettings {
        request_timeout: JOIN_WAIT_MAX,
        ..ClientSettings::default()
    };
    let (address, security) = (session.client.address(), session.profile.security());
    if let Ok(client) = Client::connect_secure(&[address], settings, security)
        && let Err(CallError::Refused(refusal)) = client.admin().describe_cluster().await
        && refusal.is(Reason::NotReady)
    {
        return Ok(Err(refusal.message));
    }
    let cluster = waiting.answered(session.admin().describe_cluster()).await?;
    // The id was an `i32` in the API, so it fits.
    let broker = i32::try_from(cluster.broker.get()).unwrap_or(i32::MAX);
    Ok(match drained(&cluster, broker)?.state {
        BrokerState::Decommissioned => Err(format!("broker {broker} is decommissioned")),
        _ => Ok(broker),
    })
}

fn drained(cluster: &ClusterDescription, broker: i32) -> Result<&BrokerDescription, CliError> {
    let mut brokers = cluster.brokers.iter();
    let found = brokers.find(|found| i64::from(found.id.get()) == i64::from(broker));
    found.ok_or_else(|| {
        let message = format!("broker {broker} no longer exists");
        CliError::new(ExitKind::NotFound, "UNKNOWN_BROKER", message).with("broker", broker)
    })
}

/// Computes the drain's progress. Zero leaderships count as drained only if the responding broker knows of the drain
/// and has contact with the drained broker or with all leaders; a newly started broker has neither. Partitions without
/// another replica are ignored, because waiting cannot change their leader.
fn progress(
    cluster: &ClusterDescription,
    drained: &BrokerDescription,
    first: u64,
    watch: &mut StallDetector,
) -> Result<WaitProgress, CliError> {
    let (broker, alone) = (drained.id, drained.leads_alone);
    let left = drained.leaders.saturating_sub(alone);
    let now = Instant::now();
    let (mut is_known, mut note) = (true, String::new());
    match drained.state {
        BrokerState::Drained | BrokerState::Decommissioning | BrokerState::Decommissioned => {}
        BrokerState::Unreachable => {
            is_known = cluster.leaderless == 0;
            note = format!("broker {broker} is unreachable");
        }
        BrokerState::Active => {
            is_known = false;
            if watch.is_count_stuck("active", 0, now) {
                let message = format!(
                    "the drain has ended: broker {broker} was restarted or undrained; drain it again"
                );
                return Err(CliError::failed("DRAIN_ENDED", message));
            }
        }
    }
    if watch.is_count_stuck("leaders", left, now) && left > 0 {
        note = format!(
            "{left} leaderships remain that no other broker can take: the brokers of their other replicas are behind, or drained"
        );
    }
    let total = first.saturating_sub(alone).max(left);
    Ok(WaitProgress {
        done: total - left,
        total,
        note,
        is_over: left == 0 && is_known,
    })
}

/// Keeps waiting while partitions would lose their quorum without this broker, because another replica is down or
/// lagging.
fn until_not_needed(step: WaitProgress, drained: &BrokerDescription) -> WaitProgress {
    let (broker, needed_by) = (drained.id, drained.needed_by);
    if (needed_by == 0 && !drained.is_needed_by_metadata) || !step.is_over {
        return step;
    }
    let needing = match needed_by {
        0 => "the cluster's metadata".to_owned(),
        count => counted(count.cast_signed(), "partition"),
    };
    WaitProgress {
        note: format!(
            "{needing} would have no quorum without broker {broker}: waiting until others are in sync and not about to stop"
        ),
        is_over: false,
        ..step
    }
}
