//! The caller of one call or stream: checks its rights and charges its quotas.

use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::time::Duration;

use broker::{AccessDenied, Caller, MessageReservation, with_busy_time};
use model::TopicName;
use model::access::{Operation, QuotaKey, Resource, ResourceType};
use rpc::{Reason, v1};
use rpc_errors::denied;
use tonic::{Extensions, Request, Status};

use super::GrpcAccess;
use crate::failure;
use crate::stop::shutting_down;

/// How a call reached this broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallRoute {
    Direct,
    /// Forwarded by a broker that has authenticated with the cluster key.
    FromBroker,
    /// An anonymous sender claims to forward for a client, as brokers without the cluster key do.
    FromUnverifiedBroker,
    /// Any other sender set the forwarded header: a broker without the cluster key, or a client.
    MarkedForwarded,
}

/// The client of one call, as the access layer admitted it.
#[derive(Clone)]
pub struct GrpcCaller {
    /// Its login, with the cached verdicts.
    pub identity: Caller,
    pub(super) route: CallRoute,
    pub(super) client_id: Option<Arc<str>>,
    /// The memory of a stream's last message.
    pub(super) reservation: Option<MessageReservation>,
    /// The count of [`Caller::check_counted`]. `None` for a stream, which may be refused any number of times.
    pub(super) refusals: Option<Arc<AtomicU32>>,
    pub(super) access: Arc<GrpcAccess>,
}

impl GrpcCaller {
    /// The caller of a request that passed the access layer.
    pub fn of<T>(request: &Request<T>) -> Result<Self, Status> {
        Self::in_extensions(request.extensions())
    }

    /// Fails only if a service was routed without the access layer.
    pub(crate) fn in_extensions(extensions: &Extensions) -> Result<Self, Status> {
        extensions.get::<Self>().cloned().ok_or_else(|| {
            let message = "the call was not authenticated; this is a bug in the broker";
            v1::Error::new(Reason::Internal, message).into()
        })
    }

    /// The caller of a stream whose every message is a request of its own.
    pub(crate) fn for_stream(mut self) -> Self {
        self.refusals = None;
        self
    }

    /// Whether the call must not be forwarded again. Any client can cause that, so it proves nothing.
    pub(crate) fn was_forwarded(&self) -> bool {
        self.route != CallRoute::Direct
    }

    /// Whether to believe what the call's headers say about the client's host.
    pub(crate) fn may_report_host(&self) -> bool {
        self.route == CallRoute::FromBroker || !self.access.broker.is_closed()
    }

    pub(crate) fn client_id(&self) -> &str {
        self.client_id.as_deref().unwrap_or_default()
    }

    /// Refuses a caller that may do nothing at all. Passing does not count as a check.
    pub(super) async fn admit(&self) -> Result<(), v1::Error> {
        if self.route == CallRoute::FromUnverifiedBroker && self.access.broker.is_closed() {
            return Err(unverified_broker());
        }
        if self.identity.is_admitted() {
            return Ok(());
        }
        if self.route == CallRoute::FromBroker {
            self.access.broker.refresh_metadata().await;
        }
        self.check_admitted()
    }

    /// The check of a list, which then leaves out what the caller may not see.
    pub fn check_admitted(&self) -> Result<(), v1::Error> {
        let checked = self.identity.check_admitted();
        checked.map_err(|refusal| denied(&refusal))
    }

    /// Call it after leaving things out of a response: if the session has ended meanwhile, too much is left out.
    pub fn check_still_admitted(&self) -> Result<(), v1::Error> {
        match self.identity.is_admitted() {
            true => Ok(()),
            false if self.route == CallRoute::FromUnverifiedBroker => Err(unverified_broker()),
            false => self.check_admitted(),
        }
    }

    /// Checks a right. The broker that forwarded the call has allowed it and may know newer rules, so this one catches
    /// up before it refuses.
    pub async fn check(
        &self,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<(), v1::Error> {
        self.catch_up_for(operation, resource).await;
        self.check_now(operation, resource)
    }

    /// The broker that has forwarded a call may know newer rules.
    pub(super) async fn catch_up_for(&self, operation: Operation, resource: Resource<'_>) {
        if self.route == CallRoute::FromBroker && !self.identity.may(operation, resource) {
            self.access.broker.refresh_metadata().await;
        }
    }

    /// Checks a right against the rules that are applied here.
    pub fn check_now(&self, operation: Operation, resource: Resource<'_>) -> Result<(), v1::Error> {
        let uncounted = AtomicU32::new(0);
        let refusals = self.refusals.as_deref().unwrap_or(&uncounted);
        self.check_counted(operation, resource, refusals)
    }

    /// Like [`Caller::check_counted`]: only the first refusals of a request are explained.
    pub(super) fn check_counted(
        &self,
        operation: Operation,
        resource: Resource<'_>,
        refusals: &AtomicU32,
    ) -> Result<(), v1::Error> {
        let error = match self.identity.check_counted(operation, resource, refusals) {
            Ok(()) => return Ok(()),
            Err(Some(refusal)) => self.refusal(&refusal),
            Err(None) if self.route == CallRoute::FromUnverifiedBroker => unverified_broker(),
            Err(None) => self
                .check_still_admitted()
                .err()
                .unwrap_or_else(unexplained),
        };
        Err(match resource.kind {
            ResourceType::Topic => error.with("topic", resource.name),
            ResourceType::Group => error.with("group", resource.name),
            _ => error,
        })
    }

    /// Like [`Caller::check_pattern`], and catches up as [`GrpcCaller::check`] does.
    pub(crate) async fn check_pattern(&self, pattern: &str) -> Result<(), v1::Error> {
        if self.route == CallRoute::FromBroker && self.access.broker.is_closed() {
            self.access.broker.refresh_metadata().await;
        }
        let checked = self.identity.check_pattern(pattern);
        checked.map_err(|refusal| self.refusal(&refusal))
    }

    /// Whether a response may name this topic.
    pub fn may_describe(&self, topic: &str) -> bool {
        let topic = Resource::topic(topic);
        self.identity.may(Operation::Describe, topic)
    }

    /// Runs one of [`Caller`]'s checks and converts its refusal.
    pub fn require(
        &self,
        check: impl FnOnce(&Caller) -> Result<(), AccessDenied>,
    ) -> Result<(), v1::Error> {
        check(&self.identity).map_err(|refusal| self.refusal(&refusal))
    }

    /// The error for a failed check. The cluster may have closed since the call was admitted.
    pub fn refusal(&self, refusal: &AccessDenied) -> v1::Error {
        if self.route == CallRoute::FromUnverifiedBroker {
            return unverified_broker();
        }
        let ended = self.check_still_admitted().err();
        ended.unwrap_or_else(|| denied(refusal))
    }

    /// How many partitions a topic has. A missing one is created first, if the broker's settings and the caller's
    /// rights and quota allow that. The caller must have passed a check on the topic: the error says it is missing.
    pub async fn partitions_or_create(&self, topic: &TopicName) -> Result<u32, v1::Error> {
        let broker = &self.access.broker;
        let found = broker.partitions_for_producer(topic, &self.identity, self.client_id());
        found.await.map_err(|error| failure::missing_topic(&error))
    }

    /// Records usage. `amount` runs only if there are quotas.
    pub fn charge(&self, key: QuotaKey, amount: impl FnOnce() -> usize) {
        if self.identity.has_quotas() {
            self.identity.charge(self.client_id(), key, amount() as u64);
        }
    }

    /// Charges created or deleted partitions. Call it before the change, so that concurrent calls see the debt.
    pub fn charge_topic_change(&self, partitions: u32) -> Result<(), v1::Error> {
        self.check_debt(QuotaKey::TopicChanges)?;
        self.charge(QuotaKey::TopicChanges, || partitions as usize);
        Ok(())
    }

    /// The most bytes that one read should return under the caller's quota.
    pub(crate) fn fetch_bytes_max(&self) -> u64 {
        self.identity.fetch_bytes_max(self.client_id()).max(1)
    }

    /// Runs `work` and charges the time spent polling it.
    pub(crate) async fn metered<F: Future>(&self, work: F) -> F::Output {
        let (output, busy) = with_busy_time(&self.identity, work).await;
        if !busy.is_zero() {
            let nanos = u64::try_from(busy.as_nanos()).unwrap_or(u64::MAX);
            let key = QuotaKey::RequestTime;
            self.identity.charge(self.client_id(), key, nanos);
        }
        output
    }

    /// How long the caller must pause for request time, and for `quota`.
    pub(crate) fn debt(&self, quota: Option<QuotaKey>) -> Duration {
        if !self.identity.has_quotas() {
            return Duration::ZERO;
        }
        let of = |key| self.identity.charge(self.client_id(), key, 0);
        of(QuotaKey::RequestTime).max(quota.map(of).unwrap_or_default())
    }

    /// Calls that passed the layer together are charged only later. This refuses those beyond the largest debt, which
    /// would otherwise be free; waiting here would hold their memory.
    pub fn check_debt(&self, quota: QuotaKey) -> Result<(), v1::Error> {
        const DEBT_MAX: Duration = Caller::THROTTLE_MAX;
        if self.debt(Some(quota)) < DEBT_MAX {
            return Ok(());
        }
        let message = format!(
            "the client's concurrent calls have used its quota `{quota}` for the next {DEBT_MAX:?} or more, and this \
             call had no effect; slow down, or raise the quota with `strand security quota set`"
        );
        Err(v1::Error::new(Reason::Overloaded, message))
    }

    /// Waits until the caller has no debt; its other calls may add to it meanwhile. Fails at shutdown.
    pub async fn throttle(&self, quota: Option<QuotaKey>) -> Result<(), v1::Error> {
        /// A raised or removed quota takes effect within this time.
        const RECHECK_INTERVAL: Duration = Duration::from_secs(1);
        loop {
            let debt = self.debt(quota);
            if debt.is_zero() {
                return Ok(());
            }
            // Other clients may need it while this one waits.
            if let Some(reservation) = &self.reservation {
                reservation.set(None);
            }
            let mut stop = self.access.stop.clone();
            tokio::select! {
                () = tokio::time::sleep(debt.min(RECHECK_INTERVAL)) => {}
                () = stop.stopped() => return Err(shutting_down()),
            }
        }
    }
}

/// A refusal after the many that a request has had explained.
pub(super) fn unexplained() -> v1::Error {
    v1::Error::new(
        Reason::NotAllowed,
        "not allowed; the first refusals of this request say why",
    )
}

/// The forwarding broker turns this into an error that its client retries. A refusal by the rules for anonymous
/// clients would reach that client as its own.
fn unverified_broker() -> v1::Error {
    let message = "the cluster is closed, and only a broker with the cluster key may forward calls for a client";
    v1::Error::new(Reason::NotProven, message)
}
