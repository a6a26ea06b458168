//! `/topics`: searches, sorts and pages the topics.

use maud::{Markup, html};
use readable::{age, count, rate, size};
use rpc::v1::{self, Operation, TopicFilter, TopicOrder};

use crate::links;
use crate::parts::chart::sparkline;
use crate::parts::finding::{Tone, gaps};
use crate::parts::frame::{PageHeading, empty, tabs};
use crate::parts::list::{
    PAGE_SIZE, chosen, filter_tab, is_reversed, name_filter, position, sort_column, table,
};
use crate::parts::text::{known, name_link, none, time};
use crate::reply::{ConsoleArea, ConsolePage, PageResult};
use crate::visit::{Visit, on_any_topic, on_cluster};

const FILTERS: [(&str, TopicFilter); 5] = [
    ("all", TopicFilter::All),
    ("troubled", TopicFilter::Troubled),
    ("written", TopicFilter::Written),
    ("unread", TopicFilter::Unread),
    ("empty", TopicFilter::Empty),
];

const ORDERS: [(&str, TopicOrder); 7] = [
    ("name", TopicOrder::Name),
    ("partitions", TopicOrder::Partitions),
    ("records", TopicOrder::Records),
    ("size", TopicOrder::Size),
    ("rate", TopicOrder::Rate),
    ("last-record", TopicOrder::LastRecord),
    ("groups", TopicOrder::Groups),
];

pub(crate) async fn show(visit: &Visit) -> PageResult {
    let (shown, filter) = chosen(visit, "show", &FILTERS)?;
    let (sort, order) = chosen(visit, "sort", &ORDERS)?;
    let broker: Option<i32> = visit.query().number("broker")?;
    let request = v1::ListTopicSummariesRequest {
        contains: visit.query().text("find").trim().to_owned(),
        filter: filter.into(),
        broker,
        order: order.into(),
        reverse: is_reversed(visit),
        page_size: PAGE_SIZE,
        page_token: visit.query().text("after").to_owned(),
    };
    let is_narrowed = !request.contains.is_empty() || broker.is_some();
    let rights = [
        on_any_topic(Operation::Create),
        on_cluster(Operation::Create),
    ];
    let mut monitor = visit.api.monitor();
    let (found, rights) = tokio::join!(monitor.list_topic_summaries(request), visit.may(rights));
    let found = found?.into_inner();
    let counts = found.counts.unwrap_or_default();
    let views = [
        (("all", "All"), counts.all),
        (("troubled", "Need attention"), counts.troubled),
        (("written", "Being written"), counts.written),
        (("unread", "Without groups"), counts.unread),
        (("empty", "Empty"), counts.empty),
    ];
    let views = views.map(|(view, number)| filter_tab(visit, shown, view, number));
    let content = html! {
        (heading(visit, broker, rights.contains(&true)))
        (gaps(found.coverage.as_ref()))
        (name_filter(visit, "Name contains"))
        (tabs("views", "Which topics", views))
        div #list {
            @if !found.topics.is_empty() {
                (topic_table(visit, sort, &found.topics))
            } @else if is_narrowed || counts.all > 0 {
                (empty("No topic matches", html! { p { a href=(links::page("topics")) { "Show all topics" } } }))
            } @else {
                (no_topics(visit))
            }
            @if let Some(page_position) = &found.position { (position(visit, page_position, found.topics.len())) }
        }
    };
    let page = ConsolePage::new(ConsoleArea::Topics, "Topics", content);
    Ok(page.sampled(found.coverage.as_ref()).refreshing().into())
}

fn heading(visit: &Visit, broker: Option<i32>, may_create: bool) -> Markup {
    PageHeading {
        title: "Topics",
        summary: html! {
            @if let Some(id) = broker {
                "Only topics with a replica on " a href=(links::broker(id)) { "broker " (id) }
                ". Records and sizes count the replicas there. "
                a href=(visit.here().without(&["broker", "after"])) { "Show all brokers" }
            }
        },
        actions: html! {
            a.button href=(links::page("schemas")) { "Schemas" }
            a.button href=(links::page("transforms")) { "Transforms" }
            a.button href=(links::page("transactions")) { "Transactions" }
            @if may_create { a.button.primary href=(links::page("create-topic")) { "Create a topic" } }
        },
        ..PageHeading::default()
    }
    .render()
}

fn no_topics(visit: &Visit) -> Markup {
    match visit.is_cluster_closed {
        true => empty(
            "No topics",
            html! { p { "There are none that your user may describe." } },
        ),
        false => empty(
            "No topics yet",
            html! {
                p { "Create one here, or from a terminal:" }
                pre { "strand topic create orders" }
            },
        ),
    }
}

fn topic_table(visit: &Visit, sort: &str, topics: &[v1::TopicSummary]) -> Markup {
    let columns = html! {
        (sort_column(visit, sort, ("name", "Topic"), ""))
        (sort_column(visit, sort, ("partitions", "Partitions"), "n"))
        (sort_column(visit, sort, ("records", "Records"), "n"))
        (sort_column(visit, sort, ("size", "Size"), "n"))
        (sort_column(visit, sort, ("rate", "Records/s"), "n"))
        th.n scope="col" { "Last hour" }
        (sort_column(visit, sort, ("last-record", "Last record"), "n"))
        (sort_column(visit, sort, ("groups", "Groups"), "n"))
    };
    table(
        "Topics",
        columns,
        html! { @for topic in topics { (row(topic, visit.now)) } },
    )
}

fn row(topic: &v1::TopicSummary, now: i64) -> Markup {
    let last_record = match (topic.last_record_ms, topic.records) {
        (None, Some(0)) => none(),
        (last, _) => known(last.map(|millis| time(millis, &age(millis, now)))),
    };
    html! {
        tr data-row {
            th.wrap scope="row" {
                (name_link(links::topic(&topic.name), &topic.name))
                @if !topic.trouble.is_empty() { span.note.bad { (topic.trouble) } }
            }
            td.n { (count(topic.partitions.into())) }
            td.n { @if topic.is_records_bound { "up to " } (known(topic.records.map(count))) }
            td.n { (known(topic.bytes.map(size))) }
            td.n { (known(topic.rates.map(|rates| rate(rates.written_records)))) }
            td { (sparkline(&topic.last_hour, Tone::Good)) }
            td.n { (last_record) }
            td.n { (known(topic.groups.map(|groups| count(groups.into())))) }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_without_stats_shows_no_zero() {
        let topic = v1::TopicSummary {
            name: "orders".to_owned(),
            partitions: 3,
            ..v1::TopicSummary::default()
        };
        let shown = row(&topic, 0).into_string();
        assert_eq!(shown.matches("Not known").count(), 5, "{shown}");
    }

    #[test]
    fn only_a_bound_is_marked_as_one() {
        for is_records_bound in [false, true] {
            let topic = v1::TopicSummary {
                records: Some(7),
                is_records_bound,
                ..v1::TopicSummary::default()
            };
            let shown = row(&topic, 0).into_string();
            assert_eq!(shown.contains("up to 7"), is_records_bound, "{shown}");
        }
    }
}
