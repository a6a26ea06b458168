//! A group's partitions and members.

use maud::{Markup, html};
use model::limits::BEHIND_SECONDS;
use readable::{count, counted, listed, span};
use rpc::v1;

use super::member::member_label;
use super::{first_unread, is_share_group};
use crate::links;
use crate::parts::chart::bar;
use crate::parts::finding::Tone;
use crate::parts::frame::section;
use crate::parts::list::{PAGE_SIZE, cut_note, page_of, table};
use crate::parts::text::{known, name, name_link, none, sentence};
use crate::reply::PageError;
use crate::visit::Visit;

/// The lag from which skipping a record is offered while the group has members.
const WAITING_SECONDS: f64 = 10.0;

pub(super) fn partitions(
    visit: &Visit,
    group: &str,
    found: &v1::DescribeGroupResponse,
    may_reset: bool,
) -> Result<Markup, PageError> {
    let mut sorted: Vec<_> = found.partitions.iter().collect();
    // An unknown lag comes first, because it has an error to show.
    let seconds = |one: &v1::GroupPartition| one.lag_seconds.unwrap_or(f64::INFINITY);
    sorted.sort_by(|a, b| seconds(b).total_cmp(&seconds(a)).then(b.lag.cmp(&a.lag)));
    let longest = sorted.iter().find_map(|one| one.lag_seconds).unwrap_or(0.0);
    let (rows, foot) = page_of(visit, &sorted)?;
    let columns = html! {
        th scope="col" { "Partition" }
        th.n scope="col" { "Behind" }
        th scope="col" { span.hidden { "Compared" } }
        th.n scope="col" { "Records" }
        th.n scope="col" { "Committed" }
        th.n scope="col" { "End" }
        th scope="col" { "Member" }
        th scope="col" { span.hidden { "Action" } }
    };
    let full_bar_seconds = longest.max(BEHIND_SECONDS);
    let rows = html! { @for one in rows { (partition_row(group, one, found, full_bar_seconds, may_reset)) } };
    let content = match sorted.is_empty() {
        true => {
            html! { p.quiet { "It has no assignment and no committed offset in a topic that you can see." } }
        }
        false => html! { (table("Partitions of this group", columns, rows)) (foot) },
    };
    let beside = html! { @if sorted.len() > 1 { p { (count(sorted.len() as i64)) ", furthest behind first" } } };
    Ok(section("partitions", "Partitions", beside, content))
}

fn partition_row(
    group: &str,
    one: &v1::GroupPartition,
    found: &v1::DescribeGroupResponse,
    full_bar_seconds: f64,
    may_reset: bool,
) -> Markup {
    let is_behind = one
        .lag_seconds
        .is_some_and(|seconds| seconds > BEHIND_SECONDS);
    let tone = if is_behind { Tone::Warning } else { Tone::Good };
    let members = &found.members;
    // A share group's unread records may have gaps.
    let unread = match found.info.as_ref().is_some_and(is_share_group) {
        true => first_unread(one).and(one.committed),
        false => first_unread(one),
    };
    let is_waiting = one
        .lag_seconds
        .is_some_and(|seconds| seconds > WAITING_SECONDS);
    let offers_skip = may_reset && one.committed.is_some() && (is_waiting || members.is_empty());
    let label = format!("{} {}", one.topic, one.partition);
    html! {
        tr data-row {
            th.wrap scope="row" {
                (name_link(links::topic(&one.topic).with("partition", one.partition), &label))
                @if let Some(error) = &one.error { span.note.bad { (sentence(&error.message)) } }
            }
            td.n.warn[is_behind] { (known(one.lag_seconds.map(span))) }
            td {
                @if let Some(seconds) = unread.and(one.lag_seconds) {
                    (bar(seconds / full_bar_seconds, tone, &format!("{} behind", span(seconds))))
                }
            }
            td.n { (known(one.lag.map(count))) }
            td.n {
                @match (one.committed, unread) {
                    (Some(committed), Some(offset)) => {
                        a href=(links::record(&one.topic, one.partition, offset)) { (count(committed)) }
                    }
                    (Some(committed), None) => { (count(committed)) }
                    (None, _) => { (none()) }
                }
            }
            td.n { (known(one.end.map(count))) }
            td.wrap {
                @if one.member.is_empty() { (none()) } @else { (name(&member_label(members, &one.member))) }
            }
            td.n {
                @if let Some(offset) = unread.filter(|_| offers_skip) {
                    a href=(links::skip_record(group, &one.topic, one.partition, offset)) { "Skip one" }
                }
            }
        }
    }
}

pub(super) fn members(members: &[v1::GroupMember]) -> Markup {
    let columns = html! {
        th scope="col" { "Member" }
        th scope="col" { "Client" }
        th scope="col" { "Host" }
        th scope="col" { "Partitions" }
    };
    let rows = html! {
        @for member in members.iter().take(PAGE_SIZE as usize) {
            tr data-row {
                th.wrap scope="row" {
                    (name(&member.member))
                    @if !member.instance.is_empty() { span.note { "Instance " (name(&member.instance)) } }
                }
                td.wrap { (name(&member.client_id)) }
                td { (name(&member.client_host)) }
                td.wrap { (assignment(&member.assigned)) }
            }
        }
    };
    let content = match members.is_empty() {
        true => html! { p.quiet { "No consumer is connected." } },
        false => {
            html! {
                (table("Members of this group", columns, rows)) (cut_note(PAGE_SIZE as usize, members.len() as i64))
            }
        }
    };
    section("members", "Members", html! {}, content)
}

fn assignment(assigned: &[v1::TopicPartitions]) -> Markup {
    let Some((first, others)) = assigned.split_first() else {
        return none();
    };
    html! {
        (name(&first.topic)) " " (listed(&first.partitions, first.partitions.len() as i64, 8))
        @if !others.is_empty() { span.note { "and partitions of " (counted(others.len() as i64, "other topic")) } }
    }
}
