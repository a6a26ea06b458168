//! Searches and sorts queues, and reads their rates, histories and consumers.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use model::{BrokerId, Timestamp};
use rpc::v1;

use super::{Admin, GroupLagSpan, QueueDescription, SummaryCoverage, SummaryList};
use crate::call_error::CallError;
use crate::unary::MonitorApi;
use crate::wire::{self, Problem};

/// Selects queues. The default selects all of the vhost, sorted by name.
#[derive(Clone, Debug, Default)]
pub struct QueueSearch {
    /// Searches every vhost.
    pub all_vhosts: bool,
    /// Only names that contain this text, ignoring case.
    pub contains: String,
    /// Only queues in this state.
    pub state: Option<QueueSearchState>,
    /// The order.
    pub order: QueueSearchOrder,
    /// Reverses the order of the known values.
    pub reverse: bool,
    /// The maximum number of queues.
    pub limit: Option<usize>,
}

/// A state that selects queues. A stream, or a queue whose counts are unknown, has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum QueueSearchState {
    /// With ready or held messages.
    Waiting,
    /// With dead letters.
    DeadLetters,
}

/// The order of queues. Names ascend and the other values descend; unknown values come last.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum QueueSearchOrder {
    /// By name.
    #[default]
    Name,
    /// By ready messages.
    Ready,
    /// By delayed messages.
    Delayed,
    /// By held messages.
    Held,
    /// By dead letters.
    Dead,
    /// By consumers.
    Consumers,
    /// By the age of the oldest message.
    Oldest,
    /// By messages sent per second.
    Sent,
    /// By messages acknowledged per second.
    Acknowledged,
}

/// Messages per second, over 10 s.
#[derive(Clone, Copy, Debug, PartialEq)]
#[non_exhaustive]
pub struct MessageRates {
    /// New messages.
    pub sent: f64,
    /// Deliveries, also repeated ones. `None` for a stream.
    pub delivered: Option<f64>,
    /// Acknowledged messages. `None` for a stream.
    pub acknowledged: Option<f64>,
}

/// A queue with its traffic.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct QueueUsage {
    /// Without its arguments and partitions.
    pub queue: QueueDescription,
    /// `None` until each of its leaders has two samples.
    pub rates: Option<MessageRates>,
}

/// What goes on in one queue.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct QueueActivity {
    /// As in [`QueueUsage`].
    pub rates: Option<MessageRates>,
    /// Oldest first. The leaders keep them in memory.
    pub points: Vec<QueueHistoryPoint>,
    /// Up to 1,000, of each broker's 1,000 oldest; those that hold most come first.
    pub consumers: Vec<ConsumerDescription>,
    /// The consumers beyond that limit.
    pub omitted_consumers: u64,
    /// The consumers of missing brokers are not listed.
    pub coverage: SummaryCoverage,
}

/// A queue at one time. A day's points are means.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct QueueHistoryPoint {
    /// The end of its interval.
    pub time: Timestamp,
    /// In that interval.
    pub rates: MessageRates,
    /// Ready messages.
    pub ready: f64,
    /// Held messages.
    pub held: f64,
}

/// A consumer of a queue.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ConsumerDescription {
    /// The broker that its client is connected to.
    pub broker: BrokerId,
    /// Its AMQP connection there; `None` over gRPC.
    pub connection: Option<u64>,
    /// Its channel in that connection.
    pub channel: Option<u64>,
    /// Its consumer tag, or its client id.
    pub name: String,
    /// Who has logged in. This and `host` are empty unless the caller may describe the cluster.
    pub user: String,
    /// The client's IP address; empty on the admin socket.
    pub host: String,
    /// How many messages it may hold; `None` is no limit.
    pub prefetch: Option<u64>,
    /// False if its messages are settled as they are sent.
    pub acknowledges: bool,
    /// When it began.
    pub since: Timestamp,
    /// The messages that it holds; `None` if a leader did not answer.
    pub held: Option<u64>,
    /// False while it waits behind a single active consumer; `None` like `held`.
    pub is_active: Option<bool>,
}

impl Admin {
    /// Searches and sorts queues, with their counts and rates.
    pub async fn search_queues(
        &self,
        search: &QueueSearch,
    ) -> Result<SummaryList<QueueUsage>, CallError> {
        let filter = match search.state {
            None => v1::QueueFilter::All,
            Some(QueueSearchState::Waiting) => v1::QueueFilter::Waiting,
            Some(QueueSearchState::DeadLetters) => v1::QueueFilter::DeadLetters,
        };
        let order = match search.order {
            QueueSearchOrder::Name => v1::QueueOrder::Name,
            QueueSearchOrder::Ready => v1::QueueOrder::Ready,
            QueueSearchOrder::Delayed => v1::QueueOrder::Delayed,
            QueueSearchOrder::Held => v1::QueueOrder::Held,
            QueueSearchOrder::Dead => v1::QueueOrder::Dead,
            QueueSearchOrder::Consumers => v1::QueueOrder::Consumers,
            QueueSearchOrder::Oldest => v1::QueueOrder::Oldest,
            QueueSearchOrder::Sent => v1::QueueOrder::Sent,
            QueueSearchOrder::Acknowledged => v1::QueueOrder::Acknowledged,
        };
        let uncounted = &AtomicU64::new(0);
        let page = |page_token: String, page_size: i32| async move {
            let request = v1::ListQueueSummariesRequest {
                vhost: (!search.all_vhosts).then(|| self.vhost.clone()),
                contains: search.contains.clone(),
                filter: filter.into(),
                order: order.into(),
                reverse: search.reverse,
                page_size,
                page_token,
            };
            let call = self.idempotent(request, MonitorApi::list_queue_summaries);
            let page = call.await?;
            if let Some(totals) = page.totals.filter(|_| search.state.is_some()) {
                uncounted.fetch_max(totals.uncounted.unsigned_abs(), Relaxed);
            }
            Ok((page.queues, page.position, page.coverage))
        };
        let read = |summary: v1::QueueSummary| {
            Ok(QueueUsage {
                queue: QueueDescription::read(summary.info, Vec::new())?,
                rates: summary.rates.map(read_rates),
            })
        };
        let list = self.summary_pages(search.limit, read, page).await?;
        Ok(SummaryList {
            uncounted: uncounted.load(Relaxed),
            ..list
        })
    }

    /// Returns a queue's rates, its history over the same spans as a group's, and its consumers at all brokers.
    pub async fn queue_activity(
        &self,
        queue: &str,
        span: GroupLagSpan,
    ) -> Result<QueueActivity, CallError> {
        let request = v1::GetQueueActivityRequest {
            vhost: self.vhost.clone(),
            queue: queue.to_owned(),
            span: span.field().into(),
        };
        let call = self.idempotent(request, MonitorApi::get_queue_activity);
        self.checked(read_activity(call.await?))
    }
}

fn read_rates(rates: v1::QueueRates) -> MessageRates {
    MessageRates {
        sent: rates.sent,
        delivered: rates.delivered,
        acknowledged: rates.acknowledged,
    }
}

fn read_activity(found: v1::GetQueueActivityResponse) -> Result<QueueActivity, Problem> {
    let points = found.points.into_iter().map(|point| {
        Ok(QueueHistoryPoint {
            time: Timestamp::from_millis(point.time_ms),
            rates: read_rates(point.rates.ok_or("a point's rates are missing")?),
            ready: point.ready,
            held: point.held,
        })
    });
    let consumers = found.consumers.into_iter().map(|one| {
        Ok(ConsumerDescription {
            broker: wire::broker(one.broker)?,
            connection: wire::known_count("connection", one.connection)?,
            channel: wire::known_count("channel", one.channel.map(i64::from))?,
            name: one.name,
            user: one.user,
            host: one.host,
            prefetch: wire::known_count("prefetch", one.prefetch)?,
            acknowledges: one.acknowledges,
            since: Timestamp::from_millis(one.since_ms),
            held: wire::known_count("held", one.held)?,
            is_active: one.active,
        })
    });
    Ok(QueueActivity {
        rates: found.rates.map(read_rates),
        points: points.collect::<Result<_, Problem>>()?,
        consumers: consumers.collect::<Result<_, Problem>>()?,
        omitted_consumers: wire::count("omitted_consumers", found.omitted_consumers)?,
        coverage: SummaryCoverage::read(found.coverage)?,
    })
}
