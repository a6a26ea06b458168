//! `strand topic list`.

use std::num::NonZeroUsize;

use clap::Args;
use cli_records::failure::CliError;
use cli_records::session::CliSession;
use strandline_client::{TopicSearch, TopicSearchOrder, TopicSearchState};

use super::{show, usage};
use crate::arguments::{broker, one_of};
use crate::commands::cluster::require_broker;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Examples:
  strand topic list
  strand topic list --prefix orders. --json
  strand topic list --sort size --limit 10       the ten largest
  strand topic list --show troubled

Every option but --prefix implies --wide. WRITTEN and READ are records and bytes per second; `?` is unknown.";

const STATES: &[(&str, TopicSearchState)] = &[
    ("troubled", TopicSearchState::Troubled),
    ("written", TopicSearchState::Written),
    ("unread", TopicSearchState::Unread),
    ("empty", TopicSearchState::Empty),
];

const ORDERS: &[(&str, TopicSearchOrder)] = &[
    ("name", TopicSearchOrder::Name),
    ("partitions", TopicSearchOrder::Partitions),
    ("records", TopicSearchOrder::Records),
    ("size", TopicSearchOrder::Size),
    ("rate", TopicSearchOrder::Rate),
    ("last-record", TopicSearchOrder::LastRecord),
    ("groups", TopicSearchOrder::Groups),
];

/// List the topics
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct ListTopicsArgs {
    /// Only topics whose names start with this prefix
    #[arg(long, default_value = "", hide_default_value = true)]
    prefix: String,
    #[command(flatten)]
    search: Option<TopicSearchArgs>,
}

#[derive(Debug, Args)]
#[group(conflicts_with = "prefix")]
struct TopicSearchArgs {
    /// Show cluster-wide records, sizes, rates, groups and trouble
    #[arg(long = "wide")]
    _wide: bool,
    /// Only topics whose names contain this text, ignoring case
    #[arg(long, value_name = "TEXT")]
    contains: Option<String>,
    /// Only topics with trouble, being written to, read by no group, or without records
    #[arg(long, value_name = "STATE", value_parser = one_of(STATES))]
    show: Option<TopicSearchState>,
    /// Only topics with a replica on this broker; records and size count the replicas there
    #[arg(long, value_name = "ID", value_parser = broker)]
    on: Option<i32>,
    /// Names ascend and the other values descend [default: name]
    #[arg(long, value_name = "BY", value_parser = one_of(ORDERS))]
    sort: Option<TopicSearchOrder>,
    /// Reverse the order
    #[arg(long)]
    reverse: bool,
    /// Show at most this many topics
    #[arg(long, value_name = "N")]
    limit: Option<NonZeroUsize>,
}

pub(crate) async fn run(args: ListTopicsArgs, session: &CliSession) -> Result<(), CliError> {
    let Some(search) = args.search else {
        let topics = answered(session.admin().list_topics(&args.prefix)).await?;
        return show::topics(&topics, session);
    };
    if let Some(broker) = search.on {
        require_broker(session, broker.unsigned_abs()).await?;
    }
    let search = TopicSearch {
        contains: search.contains.unwrap_or_default(),
        state: search.show,
        broker: search.on,
        order: search.sort.unwrap_or_default(),
        reverse: search.reverse,
        limit: search.limit.map(NonZeroUsize::get),
    };
    let found = answered(session.admin().search_topics(&search)).await?;
    usage::write_list(&found, session)
}
