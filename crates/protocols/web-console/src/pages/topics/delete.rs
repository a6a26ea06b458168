//! `/delete-topic`: shows who uses a topic, and deletes it once its name is typed.

use maud::{Markup, html};
use readable::{ClusterPart, age, counted, rate, size};
use rpc::v1::{self, Operation};

use super::{action_heading, topic_info, topic_stats};
use crate::address::hidden;
use crate::links;
use crate::pages::overview::is_complete;
use crate::parts::action::{
    ActionButton, action_failure, check_pinned, check_typed, unless_allowed,
};
use crate::parts::dependents::dependents;
use crate::parts::finding::{Tone, remark};
use crate::parts::frame::section;
use crate::parts::preview::command_with;
use crate::parts::text::name_link;
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageReply, PageResult};
use crate::visit::{Visit, on_topic};

/// The groups that the page names.
const NAMED_MAX: usize = 10;

pub(crate) async fn act(visit: &Visit) -> PageResult {
    let topic = topic_info(visit, visit.query().required("topic")?).await?;
    check_typed(visit, &topic.name)?;
    check_pinned(visit, &topic.id, "the id of the topic with this name")?;
    let notice = format!("Deleted {}.", topic.name);
    let request = v1::DeleteTopicRequest { name: topic.name };
    visit.api.topic().delete_topic(request).await?;
    Ok(PageReply::done(links::page("topics"), notice))
}

pub(crate) async fn show(visit: &Visit, failure: Option<PageError>) -> PageResult {
    let topic = visit.query().required("topic")?;
    let deleted = [ClusterPart::Topic(topic)];
    let (info, stats, groups, affected, [is_allowed]) = tokio::join!(
        topic_info(visit, topic),
        topic_stats(visit, topic),
        reading_groups(visit, topic),
        dependents(visit, &deleted),
        visit.may([on_topic(Operation::Delete, topic)]),
    );
    let info = info?;
    let summary = stats.and_then(|stats| stats.topic).unwrap_or_default();
    let loss = match summary.records.zip(summary.bytes) {
        Some((records, bytes)) => format!(
            "This deletes up to {} ({}).",
            counted(records, "record"),
            size(bytes)
        ),
        None => "This deletes all its records; how many is not known.".to_owned(),
    };
    let title = format!("Delete {topic}");
    let button = ActionButton {
        label: &title,
        fields: hidden("pinned", &info.id),
        typed_name: Some(topic),
        obstacle: unless_allowed(is_allowed),
        command: command_with(&["topic", "delete"], &[], &[topic]),
    };
    let uses = html! { div.panel { ul.bullets { li { (writes(&summary, visit.now)) } (groups) (affected) } } };
    let content = html! {
        (action_heading(topic, &title))
        (action_failure("The topic was not deleted.", failure.as_ref()))
        (remark(Tone::Warning, &loss, "It cannot be undone."))
        (section("uses", "Who uses it", html! {}, uses))
        (button.render(visit))
    };
    let page = ConsolePage::new(ConsoleArea::Topics, title, content);
    Ok(page.refused(failure.as_ref()).into())
}

fn writes(summary: &v1::TopicSummary, now: i64) -> Markup {
    html! {
        @match summary.rates.map(|rates| rates.written_records) {
            Some(written) if written > 0.0 => {
                "Producers write " (rate(written)) " records/s to it. "
                "If automatic creation is on, their next record creates it again, empty."
            }
            Some(_) => { "No records are being written to it." }
            None => { "Its write rate is not known." }
        }
        @if let Some(last) = summary.last_record_ms { " Last record: " (age(last, now)) "." }
    }
}

/// List items that name the groups of a topic.
pub(crate) async fn reading_groups(visit: &Visit, topic: &str) -> Markup {
    let request = v1::ListGroupSummariesRequest {
        topic: topic.to_owned(),
        order: v1::GroupOrder::Members.into(),
        page_size: NAMED_MAX as i32,
        ..v1::ListGroupSummariesRequest::default()
    };
    let Ok(found) = visit.api.monitor().list_group_summaries(request).await else {
        return html! { li { "The groups that read it could not be listed." } };
    };
    let found = found.into_inner();
    let others = found.position.map_or(0, |position| position.total) - found.groups.len() as i64;
    let has_gaps = !is_complete(found.coverage.as_ref());
    html! {
        @for group in found.groups.iter().filter_map(|group| group.info.as_ref()) {
            li {
                "The group " (name_link(links::group(&group.group), &group.group))
                " reads it, with " (counted(group.members.into(), "member")) "."
            }
        }
        @if others > 0 { li { a href=(links::topic_part(topic, "groups")) { (counted(others, "more group")) } } }
        @if has_gaps {
            li { "Some coordinators did not respond, so groups may be missing here." }
        } @else if found.groups.is_empty() {
            li { "No group " @if visit.is_cluster_closed { "that you may describe " } "reads it." }
        }
    }
}
