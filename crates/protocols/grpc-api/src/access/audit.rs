//! Audits a change of the cluster, also if the call is cancelled while the change is under way.

use model::access::Principal;
use rpc::{Retry, v1};

use super::caller::{CallRoute, GrpcCaller};

/// A change under way. Dropping it unfinished audits it with an unknown outcome.
#[must_use]
pub struct PendingChange<'a> {
    caller: &'a GrpcCaller,
    /// `None` if there is nothing to record.
    description: Option<String>,
    has_succeeded: bool,
}

impl GrpcCaller {
    /// Call it just before the change. `description` is in the past tense and holds no unescaped client text.
    pub fn begin_change(&self, description: String) -> PendingChange<'_> {
        PendingChange {
            caller: self,
            description: Some(description),
            has_succeeded: false,
        }
    }

    /// Whether the broker where the client is connected audits and charges this call. An open cluster without a cluster
    /// key cannot tell brokers from clients, and believes the header as it believes its peer port.
    pub(super) fn is_accounted_elsewhere(&self) -> bool {
        match self.route {
            CallRoute::Direct => false,
            CallRoute::FromBroker => true,
            CallRoute::FromUnverifiedBroker | CallRoute::MarkedForwarded => {
                *self.identity.principal() == Principal::Anonymous
                    && !self.access.has_cluster_key
                    && !self.access.broker.is_closed()
            }
        }
    }
}

impl PendingChange<'_> {
    /// A dry run is not audited.
    pub fn unless(mut self, is_dry_run: bool) -> Self {
        if is_dry_run {
            self.description = None;
        }
        self
    }

    /// Audits the change, unless the error says that it had no effect.
    pub fn finish(mut self, error: Option<&v1::Error>) {
        match error.map(v1::Error::retry) {
            None => self.has_succeeded = true,
            Some(Retry::OnlyIfIdempotent) => {}
            Some(Retry::Never | Retry::Safe) => self.description = None,
        }
    }

    /// Like [`PendingChange::finish`], and passes the result on.
    pub fn finish_with<T>(self, result: Result<T, v1::Error>) -> Result<T, v1::Error> {
        self.finish(result.as_ref().err());
        result
    }

    /// Finishes a change of several partitions by the best of their outcomes.
    pub fn finish_each<'e>(self, errors: impl Iterator<Item = Option<&'e v1::Error>>) {
        let rank = |error: &Option<&v1::Error>| {
            error.map(|error| error.retry() != Retry::OnlyIfIdempotent)
        };
        match errors.min_by_key(rank) {
            Some(best) => self.finish(best),
            None => drop(self.unless(true)),
        }
    }
}

impl Drop for PendingChange<'_> {
    fn drop(&mut self) {
        let Some(description) = &self.description else {
            return;
        };
        let caller = self.caller;
        if !caller.is_accounted_elsewhere() {
            let doubt = if self.has_succeeded {
                ""
            } else {
                " (outcome unknown)"
            };
            caller.identity.audit(format_args!("{description}{doubt}"));
        }
    }
}
