//! `strand group list`.

use std::num::NonZeroUsize;

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{notice, write_json, write_line, write_table};
use cli_records::session::CliSession;
use serde::Serialize;
use strandline_client::{GroupSearch, GroupSearchOrder, GroupSearchState};

use super::lag;
use crate::arguments::one_of;
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Examples:
  strand group list
  strand group list --show behind --sort lag
  strand group list --topic orders               the groups that read a topic

Every option implies --wide. BEHIND is the age of the oldest unread record, and SINCE is when that age passed 60 s; \
`?` is unknown.";

const STATES: &[(&str, GroupSearchState)] = &[
    ("active", GroupSearchState::Active),
    ("behind", GroupSearchState::Behind),
    ("idle", GroupSearchState::Idle),
];

const ORDERS: &[(&str, GroupSearchOrder)] = &[
    ("name", GroupSearchOrder::Name),
    ("lag", GroupSearchOrder::LagSeconds),
    ("records", GroupSearchOrder::LagRecords),
    ("members", GroupSearchOrder::Members),
];

/// List the consumer groups
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct ListGroupsArgs {
    #[command(flatten)]
    search: Option<GroupSearchArgs>,
}

#[derive(Debug, Args)]
struct GroupSearchArgs {
    /// Show progress and lag
    #[arg(long = "wide")]
    _wide: bool,
    /// Only groups whose names contain this text, ignoring case
    #[arg(long, value_name = "TEXT")]
    contains: Option<String>,
    /// Only groups with an offset or an assignment in this topic; the lag is still that of all their topics
    #[arg(long)]
    topic: Option<String>,
    /// Only groups in this state; an idle group has no members, is not behind and has not committed for 60 s
    #[arg(long, value_name = "STATE", value_parser = one_of(STATES))]
    show: Option<GroupSearchState>,
    /// Names ascend and the other values descend; lag is in seconds [default: name]
    #[arg(long, value_name = "BY", value_parser = one_of(ORDERS))]
    sort: Option<GroupSearchOrder>,
    /// Reverse the order
    #[arg(long)]
    reverse: bool,
    /// Show at most this many groups
    #[arg(long, value_name = "N")]
    limit: Option<NonZeroUsize>,
}

#[derive(Serialize)]
struct GroupListingJson<'a> {
    group: &'a str,
    state: &'a str,
    protocol: &'a str,
    members: u64,
}

pub(crate) async fn run(args: ListGroupsArgs, session: &CliSession) -> Result<(), CliError> {
    let Some(search) = args.search else {
        return list_all(session).await;
    };
    let search = GroupSearch {
        contains: search.contains.unwrap_or_default(),
        state: search.show,
        topic: search.topic.unwrap_or_default(),
        order: search.sort.unwrap_or_default(),
        reverse: search.reverse,
        limit: search.limit.map(NonZeroUsize::get),
    };
    let found = answered(session.admin().search_groups(&search)).await?;
    // A misspelt topic would seem to have no readers. It is no error: a script may ask about a deleted one.
    if found.entries.is_empty()
        && !search.topic.is_empty()
        && let Err(error) = session.admin().get_topic(&search.topic).await
    {
        notice(&format!("warning: {error}"));
    }
    lag::write_list(&found, session)
}

async fn list_all(session: &CliSession) -> Result<(), CliError> {
    let found = answered(session.admin().list_groups()).await?;
    for problem in &found.problems {
        notice(&format!("warning: some groups may be missing: {problem}"));
    }
    let groups = found.groups.iter();
    if session.json() {
        let groups = groups.map(|one| GroupListingJson {
            group: &one.group,
            state: &one.state,
            protocol: &one.protocol,
            members: one.members,
        });
        return write_json(&groups.collect::<Vec<_>>());
    }
    if found.groups.is_empty() && found.problems.is_empty() {
        return write_line("no groups");
    }
    let rows = groups.map(|one| {
        let members = one.members.to_string();
        [
            one.group.clone(),
            one.state.clone(),
            one.protocol.clone(),
            members,
        ]
    });
    write_table(["GROUP", "STATE", "PROTOCOL", "MEMBERS"], rows)
}
