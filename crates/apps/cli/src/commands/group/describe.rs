//! `strand group describe`.

use clap::Args;
use cli_records::failure::CliError;
use cli_records::output::{
    escaped, notice, or_dash, quantity, write_json, write_line, write_table,
};
use cli_records::session::CliSession;
use serde::Serialize;
use strandline_client::{GroupDescription, GroupPartition};

use crate::stats::{known, known_number};
use crate::waiting::answered;

const AFTER_HELP: &str = "\
Lag is shown in records and in time: the age of the first unread record; `?` is unknown. A share group's lag is its records \
that are neither acknowledged nor dead, and COMMITTED is the first of them.

Examples:
  strand group describe billing
  strand group describe billing --json | jq '[.partitions[].lag] | add'";

/// Show a group's members, offsets and lag
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DescribeGroupArgs {
    /// The group
    group: String,
}

/// A group as JSON. The names are part of the command line's contract.
#[derive(Serialize)]
struct GroupJson<'a> {
    group: &'a str,
    state: &'a str,
    protocol: &'a str,
    assignor: &'a str,
    generation: u64,
    members: Vec<GroupMemberJson<'a>>,
    partitions: Vec<GroupPartitionJson<'a>>,
}

#[derive(Serialize)]
struct GroupMemberJson<'a> {
    member: &'a str,
    instance: Option<&'a str>,
    client_id: &'a str,
    client_host: &'a str,
    partitions: usize,
}

#[derive(Serialize)]
struct GroupPartitionJson<'a> {
    topic: &'a str,
    partition: u32,
    committed: Option<u64>,
    end: Option<u64>,
    lag: Option<u64>,
    lag_seconds: Option<f64>,
    member: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<&'a str>,
}

pub(crate) async fn run(args: DescribeGroupArgs, session: &CliSession) -> Result<(), CliError> {
    let group = answered(session.admin().describe_group(&args.group)).await?;
    if session.json() {
        return write_json(&json(&group));
    }
    let listing = &group.listing;

    write_line(&format!(
        "{}: {}, {} members, {}",
        escaped(&listing.group),
        listing.state,
        listing.members,
        total_lag(&group.partitions)
    ))?;
    if !group.partitions.is_empty() {
        write_line("")?;
        let headings = [
            "TOPIC",
            "PARTITION",
            "COMMITTED",
            "END",
            "LAG",
            "WAITING",
            "MEMBER",
        ];
        write_table(headings, group.partitions.iter().map(row))?;
        if let Some(problem) = group.partitions.iter().find_map(|one| one.problem.as_ref()) {
            notice(&format!("warning: some values are unknown: {problem}"));
        }
    }
    if !group.members.is_empty() {
        write_line("")?;
        let rows = group.members.iter().map(|one| {
            let partitions = one.assigned.len().to_string();
            [
                one.member.clone(),
                one.client_id.clone(),
                one.client_host.clone(),
                one.instance.clone(),
                partitions,
            ]
        });
        write_table(["MEMBER", "CLIENT", "HOST", "INSTANCE", "PARTITIONS"], rows)?;
    }
    Ok(())
}

fn total_lag(partitions: &[GroupPartition]) -> String {
    let lag: u64 = partitions.iter().filter_map(|one| one.lag).sum();
    match partitions.iter().filter(|one| one.lag.is_none()).count() {
        unknown if unknown == partitions.len() => "lag unknown".to_owned(),
        0 => format!("{lag} records behind"),
        unknown => format!(
            "lag unknown in {}, {lag} records in the others",
            quantity(unknown as u64, "partition")
        ),
    }
}

fn row(one: &GroupPartition) -> [String; 7] {
    [
        one.partition.topic.to_string(),
        one.partition.partition.to_string(),
        or_dash(one.committed),
        known_number(one.end.map(|offset| offset.get())),
        known_number(one.lag),
        known(one.lag_seconds, readable::span),
        one.member.clone(),
    ]
}

fn json(group: &GroupDescription) -> GroupJson<'_> {
    GroupJson {
        group: &group.listing.group,
        state: &group.listing.state,
        protocol: &group.listing.protocol,
        assignor: &group.assignor,
        generation: group.generation,
        members: group
            .members
            .iter()
            .map(|one| GroupMemberJson {
                member: &one.member,
                instance: non_empty(&one.instance),
                client_id: &one.client_id,
                client_host: &one.client_host,
                partitions: one.assigned.len(),
            })
            .collect(),
        partitions: group
            .partitions
            .iter()
            .map(|one| GroupPartitionJson {
                topic: one.partition.topic.as_str(),
                partition: one.partition.partition.get(),
                committed: one.committed.map(|offset| offset.get()),
                end: one.end.map(|offset| offset.get()),
                lag: one.lag,
                lag_seconds: one.lag_seconds,
                member: non_empty(&one.member),
                problem: one.problem.as_ref().map(|problem| problem.message.as_str()),
            })
            .collect(),
    }
}

/// Maps an empty string to `None`.
fn non_empty(text: &str) -> Option<&str> {
    Some(text).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use model::PartitionIndex;
    use strandline_client::TopicPartition;

    use super::*;

    #[test]
    fn a_long_lag_is_shown_in_large_units() {
        let behind = GroupPartition {
            partition: TopicPartition {
                topic: cli_records::parsers::topic_name("orders").unwrap(),
                partition: PartitionIndex::new(0),
            },
            committed: None,
            end: None,
            lag: Some(1),
            lag_seconds: Some(200_000.5),
            member: String::new(),
            problem: None,
        };
        assert!(row(&behind).contains(&"2 days 7 h".to_owned()));
    }
}
