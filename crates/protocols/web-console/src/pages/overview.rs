//! The first page: what is wrong, or that nothing is, and then the statistics.

mod queues;
mod stats;

use maud::{Markup, html};
use readable::{count, counted, moment};
use rpc::v1::{self, HealthFindingKind, Operation};

use self::stats::OverviewStats;
use crate::links;
use crate::parts::action::command;
use crate::parts::chart::chosen_span;
use crate::parts::finding::{Tone, finding, gaps, refusal};
use crate::parts::frame::{PageHeading, empty};
use crate::parts::text::{time, with_code};
use crate::reply::{ConsoleArea, ConsolePage, PageError, PageResult};
use crate::visit::{Visit, on_any_topic, on_cluster, on_group};

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let span = chosen_span(visit)?;
    let any_group = v1::AccessQuery {
        name: None,
        ..on_group(Operation::Describe, "")
    };
    let queries = [
        on_cluster(Operation::Describe),
        on_any_topic(Operation::Describe),
        any_group,
        on_any_topic(Operation::Create),
    ];
    let [sees_cluster, sees_topics, sees_groups, may_create] = visit.may(queries).await;
    if !(sees_cluster || sees_topics || sees_groups || may_create) {
        return Ok(without_rights().into());
    }
    let (health, stats) = tokio::join!(
        findings(visit),
        OverviewStats::load(visit, span, sees_cluster)
    );
    let is_empty = stats.has_no_topics() && stats.queues().is_none();
    let start = match is_empty && may_create {
        true => first_steps(visit).await,
        false => html! {},
    };
    let (title, summary) = verdict(health.as_ref().ok(), is_empty);
    let heading = PageHeading {
        title: &title,
        summary: html! { (summary) },
        ..PageHeading::default()
    };
    let coverage = health
        .as_ref()
        .ok()
        .and_then(|health| health.coverage.as_ref());
    let content = html! {
        (heading.render())
        div #findings .findings {
            @match &health {
                Ok(health) => {
                    @for one in &health.findings { (health_finding(one, visit.now)) }
                    @if health.omitted > 0 { p.quiet { "Not shown: " (counted(health.omitted, "more finding")) " of these kinds." } }
                }
                Err(error) => { (refusal("The findings are missing.", error)) }
            }
            (stats.failures())
        }
        (gaps(coverage))
        div #start { (start) }
        (stats.render(visit, span))
    };
    // The tab's title shows trouble while another tab is in front.
    let is_troubled = health
        .as_ref()
        .is_ok_and(|health| !health.findings.is_empty());
    let tab = if is_troubled {
        title.as_str()
    } else {
        "Overview"
    };
    let page = ConsolePage::new(ConsoleArea::Overview, tab, content);
    Ok(page.sampled(coverage).refreshing().into())
}

/// A finding with its start and its one link.
pub(crate) fn health_finding(found: &v1::HealthFinding, now: i64) -> Markup {
    let tone = if found.is_urgent {
        Tone::Bad
    } else {
        Tone::Warning
    };
    let detail = html! {
        (with_code(&found.detail))
        @if let Some(since) = found.since_ms {
            " Since " (time(since, &moment(since, now))) @if found.is_since_bound { " or earlier" } "."
        }
    };
    let (address, label) = link(found);
    finding(
        tone,
        with_code(&found.headline),
        detail,
        html! { a.button href=(address) { (label) } },
    )
}

/// Whether every broker and coordinator has reported.
pub(super) fn is_complete(coverage: Option<&v1::SampleCoverage>) -> bool {
    coverage
        .is_some_and(|coverage| coverage.missing_brokers.is_empty() && !coverage.lacks_coordinator)
}

fn link(found: &v1::HealthFinding) -> (String, &'static str) {
    let brokers = || links::page("brokers").to_string();
    if let Some(name) = &found.transform {
        return (links::transform(name).to_string(), "See the transform");
    }
    if let Some(id) = &found.transactional_id {
        return (links::transaction(id).to_string(), "See the transaction");
    }
    if let Some(queue) = &found.queue {
        let letters = links::in_vhost("dead-letters", found.vhost()).with("queue", queue);
        return match found.kind() {
            HealthFindingKind::DeadLetters => (letters.to_string(), "See the dead letters"),
            _ => (
                links::queue(found.vhost(), queue).to_string(),
                "See the queue",
            ),
        };
    }
    match (found.kind(), &found.group, &found.topic, found.broker) {
        (HealthFindingKind::GroupStuck, Some(group), ..) => {
            (links::group(group).to_string(), "See where it is stuck")
        }
        (_, Some(group), ..) => (links::group(group).to_string(), "See the group"),
        (HealthFindingKind::DiskFilling, _, _, Some(broker)) => (
            links::topics_of_broker(broker).to_string(),
            "See its largest topics",
        ),
        (HealthFindingKind::MoveBlocked, ..) => (brokers(), "See the moves"),
        (HealthFindingKind::BrokerUnreachable, _, _, Some(broker)) | (_, _, None, Some(broker)) => {
            (links::broker(broker), "See the broker")
        }
        (_, _, Some(topic), _) => (
            links::topic_part(topic, "partitions").to_string(),
            "See the partitions",
        ),
        _ => (brokers(), "See the brokers"),
    }
}

pub(super) async fn findings(visit: &Visit) -> Result<v1::ListFindingsResponse, PageError> {
    let request = v1::ListFindingsRequest {};
    let found = visit.api.monitor().list_findings(request).await?;
    Ok(found.into_inner())
}

/// The heading and the sentence below it. All is well only if everything was looked at.
fn verdict(health: Option<&v1::ListFindingsResponse>, is_empty: bool) -> (String, &'static str) {
    const PARTIAL: &str =
        "This covers only the topics, groups and queues that your user may describe.";
    let Some(health) = health else {
        return ("The cluster's state is not known".to_owned(), "");
    };
    let scope = if health.is_whole_cluster { "" } else { PARTIAL };
    let (title, summary) = match health.findings.len() as i64 + health.omitted {
        1 => ("One thing needs attention", scope),
        many @ 2.. => return (format!("{} things need attention", count(many)), scope),
        _ if !is_complete(health.coverage.as_ref()) => {
            ("No findings, but figures are missing", scope)
        }
        _ if !health.is_whole_cluster => ("No findings in your topics and groups", scope),
        _ if is_empty => ("All is well", "The cluster has no topics yet."),
        _ => (
            "All is well",
            "No broker, disk, partition, group or queue needs attention.",
        ),
    };
    (title.to_owned(), summary)
}

async fn first_steps(visit: &Visit) -> Markup {
    let identity = visit.api.security().who_am_i(v1::WhoAmIRequest {}).await;
    let identity = identity
        .map(tonic::Response::into_inner)
        .unwrap_or_default();
    let mut arguments = vec!["produce", "greetings"];
    if let Some(server) = identity
        .grpc_addresses
        .first()
        .filter(|server| *server != model::ports::GRPC_ON_LOOPBACK)
    {
        arguments.extend(["--server", server.as_str()]);
    }
    let kafka = identity.kafka_addresses.first();
    let content = html! {
        p { "By default, the first record creates its topic. In a terminal:" }
        pre tabindex="0" {
            "echo hello | " (command(&arguments))
            @if let Some(kafka) = kafka.filter(|_| !visit.is_cluster_closed) {
                "\necho hello | kcat -b " (readable::shell_word(kafka)) " -P -t greetings"
            }
        }
        @if let Some(kafka) = kafka {
            p {
                "Kafka clients connect to " code { (readable::visible(kafka)) }
                @if visit.is_cluster_closed { ", with a user's credentials" } "."
            }
        }
        div.actions {
            a.button.primary href=(links::page("write")) { "Write a record" }
            a.button href=(links::page("create-topic")) { "Create a topic" }
        }
    };
    empty("Write the first record", content)
}

fn without_rights() -> ConsolePage {
    let content = html! {
        div #start .panel.empty {
            h1 { "Your user has no rights yet" }
            p { "You are signed in, but no rule lets your user describe a topic, a group or the cluster." }
            p { "Ask an administrator for a rule or a role, or sign out and use another user. This page updates itself." }
        }
    };
    ConsolePage::new(ConsoleArea::Overview, "No rights", content).refreshing()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_is_well_only_if_everything_was_looked_at() {
        let title = |change: fn(&mut v1::ListFindingsResponse)| {
            let mut health = v1::ListFindingsResponse {
                coverage: Some(v1::SampleCoverage::default()),
                is_whole_cluster: true,
                ..Default::default()
            };
            change(&mut health);
            verdict(Some(&health), false).0
        };
        assert_eq!(title(|_| {}), "All is well");
        assert_eq!(
            title(|health| health.omitted = 3),
            "3 things need attention"
        );
        assert!(title(|health| health.is_whole_cluster = false).starts_with("No findings in your"));
        let missing = title(|health| health.coverage.as_mut().unwrap().missing_brokers.push(2));
        assert!(missing.ends_with("figures are missing"));
        assert!(verdict(None, false).0.contains("not known"));
    }
}
