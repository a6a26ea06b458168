//! Consumer groups: their list, one group's lag, resetting its offsets and deleting it.

pub(crate) mod delete;
pub(crate) mod detail;
pub(crate) mod list;
mod member;
pub(crate) mod reset;
mod tables;

use maud::{Markup, html};
use readable::{counted, listed, moment};
use rpc::v1::{self, GroupProgress};

use self::member::member_label;
use crate::links;
use crate::parts::finding::{Tone, finding, state};
use crate::parts::frame::preview_heading;
use crate::parts::text::{name, none, time};
use crate::reply::PageError;
use crate::visit::Visit;

/// Whether a group keeps up, as a mark for a table.
pub(crate) fn progress(group: &v1::GroupSummary) -> Markup {
    let word = match group.progress() {
        GroupProgress::Unspecified => "Unknown",
        GroupProgress::KeepsUp => "Keeps up",
        GroupProgress::Behind => "Behind",
        GroupProgress::CatchingUp => "Catching up",
        GroupProgress::FallingBack => "Falling back",
        GroupProgress::Stuck => "Stuck",
        GroupProgress::Idle => "Idle",
        GroupProgress::Abandoned => "Abandoned",
        GroupProgress::NoMembers => "No members",
    };
    state(tone(group), word)
}

/// Since when a group has been behind.
pub(crate) fn behind_since(group: &v1::GroupSummary, now: i64) -> Markup {
    group.behind_since_ms.map_or_else(none, |since| {
        html! { (time(since, &moment(since, now))) @if group.is_since_bound { " or earlier" } }
    })
}

fn tone(group: &v1::GroupSummary) -> Tone {
    match group.progress() {
        GroupProgress::KeepsUp => Tone::Good,
        GroupProgress::Unspecified | GroupProgress::Idle | GroupProgress::NoMembers => {
            Tone::Neutral
        }
        GroupProgress::Behind
        | GroupProgress::CatchingUp
        | GroupProgress::FallingBack
        | GroupProgress::Abandoned => Tone::Warning,
        GroupProgress::Stuck => Tone::Bad,
    }
}

pub(crate) fn is_share_group(info: &v1::GroupInfo) -> bool {
    info.protocol == "share"
}

async fn describe(visit: &Visit, group: &str) -> Result<v1::DescribeGroupResponse, PageError> {
    let request = v1::DescribeGroupRequest {
        group: group.to_owned(),
    };
    let found = visit.api.group().describe_group(request).await?;
    Ok(found.into_inner())
}

/// The topics that a group has an offset or an assignment in, sorted.
fn topics_of(group: &v1::DescribeGroupResponse) -> Vec<&str> {
    let mut topics: Vec<_> = group
        .partitions
        .iter()
        .map(|one| one.topic.as_str())
        .collect();
    topics.dedup();
    topics
}

/// The offset of the first unread record. It is above the committed offset if retention has deleted that record.
fn first_unread(partition: &v1::GroupPartition) -> Option<i64> {
    Some(partition.end? - partition.lag.filter(|lag| *lag > 0)?)
}

/// The heading of an action on a group.
fn action_heading(group: &str, title: &str) -> Markup {
    let trail = vec![
        (links::page("groups"), "Groups"),
        (links::group(group), group),
    ];
    preview_heading(trail, title)
}

/// Names the members that prevent an action, if there are any.
fn members_to_stop(group: &v1::DescribeGroupResponse) -> Markup {
    let total = group.members.len() as i64;
    if total == 0 {
        return html! {};
    }
    let members = group
        .members
        .iter()
        .map(|one| member_label(&group.members, &one.member));
    let headline = html! { "The group still has " (counted(total, "member")) "." };
    let detail = html! {
        "This works only without members. Stop " (name(&listed(members, total, 5))) ", then reload this page."
    };
    finding(Tone::Warning, headline, detail, html! {})
}

/// The obstacle of a button that needs a group without members.
fn unless_empty(group: &v1::DescribeGroupResponse) -> Option<&'static str> {
    (!group.members.is_empty()).then_some("Stop the group's members first.")
}
