//! What the channels of one connection share.

use std::borrow::Cow;
use std::fmt::Display;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use broker::{Broker, Caller, with_busy_time};
use model::access::QuotaKey;
use parking_lot::Mutex;
use queue_service::{ConnectionOwner, ExchangePath, QueuePath, QueueService};
use tokio::sync::Semaphore;
use tokio::time::sleep;

use crate::declared::DeclaredQueues;
use crate::fault::AmqpFault;
use crate::listener::AmqpProtocolListener;
use crate::output::AmqpOutput;
use crate::warnings::{AmqpWarningKind, log_field};

/// The most consumers of one connection.
pub(crate) const CONSUMERS_MAX: usize = 10_000;

/// A client that has completed the handshake.
pub(crate) struct AmqpClient {
    pub(crate) listener: Arc<AmqpProtocolListener>,
    pub(crate) output: Arc<AmqpOutput>,
    /// `connection.update-secret` replaces it.
    pub(crate) session: Mutex<Caller>,
    /// The only `user-id` that its messages may have.
    pub(crate) user: String,
    /// The client property `connection_name`, which quotas treat as the client id.
    pub(crate) client_id: String,
    pub(crate) vhost: Arc<str>,
    pub(crate) owner: ConnectionOwner,
    pub(crate) frame_bytes_max: u32,
    pub(crate) channel_max: u16,
    /// `None` if heartbeats are off.
    pub(crate) heartbeat: Option<Duration>,
    /// Whether it understands a `basic.cancel` from the broker.
    pub(crate) takes_cancel: bool,
    /// Whether it understands `connection.blocked`.
    pub(crate) takes_blocked: bool,
    /// The longest consumer timeout that it has used, and at least the listener's.
    pub(crate) longest_timeout: Mutex<Duration>,
    /// One permit per consumer, and per KiB of its arguments.
    pub(crate) consumers: Arc<Semaphore>,
    pub(crate) declared: Mutex<DeclaredQueues>,
    /// Set when the broker closes the connection for a reason of its own, such as a shutdown.
    pub(crate) is_sent_away: AtomicBool,
}

impl AmqpClient {
    pub(crate) fn broker(&self) -> &Arc<Broker> {
        &self.listener.broker
    }

    pub(crate) fn queues(&self) -> &Arc<QueueService> {
        &self.listener.queues
    }

    /// The caller for one method, or why the connection must close.
    pub(crate) fn caller(&self, method: &'static str) -> Result<Caller, AmqpFault> {
        let caller = self.session.lock().for_request(method)?;
        if !caller.is_admitted() {
            caller.check_admitted()?;
        }
        Ok(caller)
    }

    /// Charges a quota and returns how long to pause, if at all.
    pub(crate) fn charge(&self, key: QuotaKey, bytes: usize) -> Option<Duration> {
        let session = self.session.lock();
        Some(session.charge(&self.client_id, key, bytes as u64)).filter(|pause| !pause.is_zero())
    }

    /// Charges a quota, and waits as long as it demands.
    pub(crate) async fn throttle(&self, key: QuotaKey, amount: usize) {
        if let Some(pause) = self.charge(key, amount) {
            sleep(pause).await;
        }
    }

    /// Runs `work` once the quota of request time allows it, and charges the time spent polling it.
    pub(crate) async fn metered<F: Future>(&self, work: F) -> F::Output {
        let session = self.session.lock().clone();
        self.throttle(QuotaKey::RequestTime, 0).await;
        let (output, busy) = with_busy_time(&session, work).await;
        let nanos = u64::try_from(busy.as_nanos()).unwrap_or(u64::MAX);
        session.charge(&self.client_id, QuotaKey::RequestTime, nanos);
        output
    }

    /// Logs the arguments that RabbitMQ's clients may send, but that have no effect.
    pub(crate) fn log_unused(&self, method: &'static str, on: impl Display, arguments: &[String]) {
        if !arguments.is_empty()
            && let Some(count) = (self.listener.warnings).admit(AmqpWarningKind::Unused(method))
        {
            let (user, on) = (log_field(&self.user), log_field(on));
            let arguments = log_field(arguments.join(", "));
            tracing::warn!(
                user,
                method,
                on,
                arguments,
                count,
                "an AMQP client's arguments have no effect"
            );
        }
    }

    pub(crate) fn queue_path(&self, name: &str) -> QueuePath {
        QueuePath::new(self.vhost.clone(), without_line_ends(name))
    }

    pub(crate) fn exchange_path(&self, name: &str) -> ExchangePath {
        ExchangePath::new(self.vhost.clone(), without_line_ends(name))
    }
}

/// RabbitMQ removes these characters from the names of queues and exchanges.
pub(crate) fn without_line_ends(name: &str) -> Cow<'_, str> {
    match name.contains(['\r', '\n']) {
        true => name.replace(['\r', '\n'], "").into(),
        false => name.into(),
    }
}
