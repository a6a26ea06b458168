//! `strand group list`.

use clap::Args;
use serde::Serialize;

use crate::failure::CliError;
use crate::output::{notice, write_json, write_line, write_table};
use crate::session::CliSession;
use crate::waiting::answered;

/// List the consumer groups
#[derive(Debug, Args)]
pub(crate) struct ListGroupsArgs {}

#[derive(Serialize)]
struct GroupListingJson<'a> {
    group: &'a str,
    state: &'a str,
    protocol: &'a str,
    members: u64,
}

pub(crate) async fn run(_: ListGroupsArgs, session: &CliSession) -> Result<(), CliError> {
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
    if found.groups.is_empty() {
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
