//! Unary calls with failover.
//!
//! If a broker is unreachable or temporarily unavailable, the call moves to the next known one. A call that may have
//! taken effect is retried only if it is idempotent.

use std::time::Duration;

use rpc::v1::cluster_client::ClusterClient;
use rpc::v1::consumer_client::ConsumerClient;
use rpc::v1::exchange_client::ExchangeClient;
use rpc::v1::group_client::GroupClient;
use rpc::v1::monitor_client::MonitorClient;
use rpc::v1::producer_client::ProducerClient;
use rpc::v1::queue_client::QueueClient;
use rpc::v1::schema_client::SchemaClient;
use rpc::v1::security_client::SecurityClient;
use rpc::v1::topic_client::TopicClient;
use rpc::v1::transaction_client::TransactionClient;
use rpc::v1::transform_client::TransformClient;
use tokio::time::{Instant, sleep};
use tonic::{Request, Response, Status};

use crate::call_error::CallError;
use crate::client::Client;
use crate::connector::BrokerChannel;

const BACKOFF_MIN: Duration = Duration::from_millis(20);
const BACKOFF_MAX: Duration = Duration::from_millis(500);

/// A refused call is repeated only with this much time left, or a quarter of a short timeout. With less, the last attempt would
/// time out, which hides the refusal and leaves the outcome unknown.
const LAST_ATTEMPT: Duration = Duration::from_secs(1);

/// Shorter failures are not reported: an election ends them.
const REPORT_AFTER: Duration = Duration::from_secs(4);

/// When a call may be retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RetryPolicy {
    /// The call is idempotent.
    Always,
    /// Only if it certainly had no effect.
    IfNotDone,
    /// Never: the request must not reach another broker.
    Never,
}

/// A generated gRPC client on a connection to one broker.
pub(crate) trait ServiceClient {
    /// Creates a client that accepts responses of up to `message_bytes_max` bytes.
    fn over(channel: BrokerChannel, message_bytes_max: usize) -> Self;
}

macro_rules! apis {
    ($($name:ident = $client:ident)*) => {$(
        pub(crate) type $name = $client<BrokerChannel>;

        impl ServiceClient for $name {
            fn over(channel: BrokerChannel, message_bytes_max: usize) -> Self {
                Self::new(channel).max_decoding_message_size(message_bytes_max)
            }
        }
    )*};
}

apis! {
    Clusters = ClusterClient
    Consumers = ConsumerClient
    Exchanges = ExchangeClient
    Groups = GroupClient
    MonitorApi = MonitorClient
    Producers = ProducerClient
    Queues = QueueClient
    SchemaApi = SchemaClient
    SecurityApi = SecurityClient
    Topics = TopicClient
    TransactionApi = TransactionClient
    TransformApi = TransformClient
}

impl Client {
    /// Tries brokers until one responds, the request timeout elapses, or all known ones are unreachable.
    pub(crate) async fn call<A: ServiceClient, M: Clone, R>(
        &self,
        repeat: RetryPolicy,
        message: M,
        send: impl AsyncFn(&mut A, Request<M>) -> Result<Response<R>, Status>,
    ) -> Result<R, CallError> {
        self.call_slow(Duration::ZERO, repeat, message, send).await
    }

    /// Like [`Client::call`], but a broker may take `extra` longer to respond.
    pub(crate) async fn call_slow<A: ServiceClient, M: Clone, R>(
        &self,
        extra: Duration,
        repeat: RetryPolicy,
        message: M,
        send: impl AsyncFn(&mut A, Request<M>) -> Result<Response<R>, Status>,
    ) -> Result<R, CallError> {
        let end = Instant::now() + self.request_timeout();
        let mut report_at = Some(Instant::now() + REPORT_AFTER);
        let last_attempt = LAST_ATTEMPT.min(self.request_timeout() / 4);
        let mut backoff = BACKOFF_MIN;
        let mut out_of_reach = 0;
        loop {
            let (address, channel) = self.current_broker();
            let mut request = Request::new(message.clone());
            request.set_timeout(end.saturating_duration_since(Instant::now()) + extra);
            let mut api = A::over(channel, self.message_bytes_max());
            let token = self.token_in_use();
            let error = match send(&mut api, request).await {
                Ok(response) => return Ok(response.into_inner()),
                Err(status) if token.is_renewed_after(status.code()) && Instant::now() < end => {
                    continue;
                }
                Err(status) => self.call_error_at(&status, &address),
            };
            if error.should_fail_over() {
                self.discover_and_fail_over(&address, !error.is_no_answer())
                    .await;
            }
            let may_repeat = match repeat {
                RetryPolicy::Always => error.should_fail_over() || error.outcome_is_unknown(),
                RetryPolicy::IfNotDone => error.should_fail_over() && error.certainly_not_done(),
                RetryPolicy::Never => false,
            };
            let time_needed = if error.is_no_answer() {
                out_of_reach += 1;
                backoff
            } else {
                out_of_reach = 0;
                backoff + last_attempt
            };
            let too_late = Instant::now() + time_needed > end;
            if !may_repeat || too_late || out_of_reach >= self.brokers_known() {
                return Err(error);
            }
            if !error.is_no_answer() {
                if report_at.take_if(|at| *at <= Instant::now()).is_some() {
                    self.report_retried(error);
                }
                sleep(backoff).await;
                backoff = (backoff * 2).min(BACKOFF_MAX);
            }
        }
    }

    /// Calls `page` with each page's token, and joins the items.
    pub(crate) async fn all_pages<T, F>(
        &self,
        page: impl Fn(String) -> F,
    ) -> Result<Vec<T>, CallError>
    where
        F: Future<Output = Result<(Vec<T>, String), CallError>>,
    {
        let (mut all, mut token) = (Vec::new(), String::new());
        loop {
            let (items, next) = page(token.clone()).await?;
            all.extend(items);
            if next.is_empty() {
                return Ok(all);
            }
            if next == token {
                return Err(self.malformed("the next page token repeats the current one"));
            }
            token = next;
        }
    }

    /// Switches away from a broker. If it is the only known one and still `answers`, first asks it for the others.
    pub(crate) async fn discover_and_fail_over(&self, address: &str, answers: bool) {
        if answers && self.brokers_known() == 1 {
            self.learn_others().await;
        }
        self.fail_over_from(address);
    }
}

#[cfg(test)]
mod tests {
    use rpc::{Reason, v1};

    use super::*;
    use crate::ClientSettings;

    #[tokio::test(start_paused = true)]
    async fn a_call_that_is_refused_until_its_time_is_up_ends_with_the_refusal() {
        let settings = ClientSettings {
            request_timeout: Duration::from_secs(3),
            ..ClientSettings::default()
        };
        // Nothing is sent to them.
        let addresses = ["127.0.0.1:1", "127.0.0.1:2"].map(String::from);
        let client = Client::connect_to_any(&addresses, settings).unwrap();
        for latency in (0..700).step_by(10).map(Duration::from_millis) {
            let end = Instant::now() + client.request_timeout();
            let refuse = async |_: &mut Clusters, _| {
                sleep(latency).await;
                Err::<Response<()>, _>(match Instant::now() < end {
                    true => v1::Error::new(Reason::NotReady, "not now").into(),
                    false => Status::deadline_exceeded(""),
                })
            };
            let ended = client.call(RetryPolicy::Always, (), refuse).await;
            assert!(
                matches!(&ended, Err(CallError::Refused(refusal)) if refusal.is(Reason::NotReady)),
                "with answers after {latency:?}: {ended:?}"
            );
            assert!(Instant::now() + BACKOFF_MAX + LAST_ATTEMPT > end);
        }
    }
}
