//! A queue's rates, charts and consumers.

use maud::{Markup, html};
use readable::{count, moment, rate};
use rpc::v1::{self, Operation};

use super::{ShownQueue, vhost};
use crate::address::PageAddress;
use crate::links;
use crate::parts::chart::{ChartLine, ChartUnit, TimeChart, chosen_span};
use crate::parts::finding::{Tone, gaps, state};
use crate::parts::frame::{fact, section};
use crate::parts::list::{PAGE_SIZE, cut_note, table};
use crate::parts::text::{known, name, time};
use crate::reply::PageError;
use crate::visit::{Visit, on_cluster};

pub(super) struct ShownActivity {
    found: v1::GetQueueActivityResponse,
    span: v1::HistorySpan,
    sees_connections: bool,
}

impl ShownActivity {
    pub(super) async fn load(visit: &Visit) -> Result<Self, PageError> {
        let span = chosen_span(visit)?;
        let request = v1::GetQueueActivityRequest {
            vhost: vhost(visit).to_owned(),
            queue: visit.query().required("name")?.to_owned(),
            span: span.into(),
        };
        let mut client = visit.api.monitor();
        let found = client.get_queue_activity(request).await?.into_inner();
        let [sees_connections] = visit.may([on_cluster(Operation::Describe)]).await;
        Ok(Self {
            found,
            span,
            sees_connections,
        })
    }

    /// The page of a consumer's AMQP connection, if the visitor may see it.
    pub(super) fn first_connection(&self) -> Option<PageAddress> {
        let consumer = self
            .found
            .consumers
            .first()
            .filter(|_| self.sees_connections)?;
        Some(links::connection(consumer.broker, consumer.connection?))
    }

    /// Children of `main`.
    pub(super) fn render(&self, visit: &Visit, queue: &ShownQueue) -> Markup {
        let per_second = |label, value: fn(v1::QueueRates) -> Option<f64>| {
            fact(
                label,
                known(self.found.rates.and_then(value).map(rate)),
                "per second",
            )
        };
        let line = |label, value: fn(&v1::QueuePoint) -> Option<f64>| ChartLine {
            label,
            points: self
                .found
                .points
                .iter()
                .filter_map(|it| Some((it.time_ms, value(it)?)))
                .collect(),
        };
        let chart = |title, unit, first, second| TimeChart {
            title,
            unit,
            span: self.span,
            lines: if queue.is_stream() {
                vec![first]
            } else {
                vec![first, second]
            },
            mark: None,
        };
        let length = chart(
            "Messages",
            ChartUnit::Count,
            line("Ready", |it| Some(it.ready)),
            line("Held", |it| Some(it.held)),
        );
        let rates = chart(
            "Rates",
            ChartUnit::Rate,
            line("Sent", |it| Some(it.rates?.sent)),
            line("Acknowledged", |it| it.rates?.acknowledged),
        );
        html! {
            dl #rates .facts {
                (per_second("Sent", |it| Some(it.sent)))
                @if !queue.is_stream() {
                    (per_second("Deliveries", |it| it.delivered))
                    (per_second("Acknowledgements", |it| it.acknowledged))
                }
            }
            (gaps(self.found.coverage.as_ref()))
            div #charts .two { (length.render_as("length-chart", visit)) (rates.render_as("rate-chart", visit)) }
            (self.consumers(visit, queue))
        }
    }

    fn consumers(&self, visit: &Visit, queue: &ShownQueue) -> Markup {
        let all = &self.found.consumers;
        let shown = all.get(..PAGE_SIZE as usize).unwrap_or(all);
        let columns = html! {
            th scope="col" { "Consumer" } th scope="col" { "State" } th.n scope="col" { "Holds" } th.n scope="col" { "Prefetch" }
            th scope="col" { "User" } th scope="col" { "From" } th.n scope="col" { "Since" }
        };
        let content = html! {
            @if all.is_empty() {
                p.quiet { "None has been reported. Clients that poll, and the members of a share group, are not listed." }
            } @else {
                (table("Messages held by consumer", columns, html! { @for one in shown { (self.row(one, visit.now)) } }))
                (cut_note(shown.len(), all.len() as i64 + self.found.omitted_consumers))
            }
        };
        let beside = html! {
            @if queue.counts.held > 0 && queue.may_read && !queue.info.exclusive {
                a.more href=(queue.action("queue/messages").with("show", "held")) { "The held messages" }
            }
        };
        section("consumers", "Consumers", beside, content)
    }

    fn row(&self, one: &v1::QueueConsumerInfo, now: i64) -> Markup {
        let condition = one.active.map(|is_active| match is_active {
            false => state(Tone::Neutral, "Waits its turn"),
            true if one.prefetch.is_some() && one.held >= one.prefetch => {
                state(Tone::Neutral, "At its prefetch")
            }
            true => state(Tone::Good, "Active"),
        });
        html! {
            tr data-row {
                th.wrap scope="row" {
                    @if one.name.is_empty() { "(no client id)" } @else { (name(&one.name)) }
                    span.note {
                        @match one.connection {
                            Some(id) if self.sees_connections => { a href=(links::connection(one.broker, id)) { "connection " (id) } }
                            Some(id) => { "connection " (id) }
                            None => { "gRPC" }
                        }
                        @if let Some(channel) = one.channel { ", channel " (channel) }
                        ", broker " (one.broker)
                    }
                }
                td { (known(condition)) }
                td.n { (known(one.held.map(count))) }
                td.n {
                    @if let Some(limit) = one.prefetch { (count(limit)) } @else if one.acknowledges { "no limit" } @else { "auto-ack" }
                }
                td.wrap { (known(self.sees_connections.then(|| name(&one.user)))) }
                td { (known(self.sees_connections.then_some(&one.host))) }
                td.n { (time(one.since_ms, &moment(one.since_ms, now))) }
            }
        }
    }
}
