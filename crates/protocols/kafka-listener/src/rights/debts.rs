//! Makes a new connection pay the debts of its client's earlier ones.
//!
//! A connection pauses after the request that overdraws a quota (KIP-219). A client that closes it instead would never
//! wait.

use std::mem::replace;
use std::time::Duration;

use broker::Caller;
use kafka_wire::Api;
use model::access::QuotaKey;

use crate::handlers::precedes_login;

/// Shorter than clients' request timeout of 30 s, after which they would connect and wait again.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// Which quotas a connection has been checked against.
#[derive(Default)]
pub(crate) struct EarlierDebts {
    has_requested: bool,
    has_produced: bool,
}

impl EarlierDebts {
    /// How long a request must wait before it is handled. Only the first one that a quota applies to does.
    pub(crate) fn wait_before(&mut self, api: Api, caller: &Caller, client_id: &str) -> Duration {
        if precedes_login(api) {
            return Duration::ZERO;
        }
        let mut wait = Duration::ZERO;
        if !replace(&mut self.has_requested, true) {
            wait = caller.charge(client_id, QuotaKey::RequestTime, 0);
        }
        if api == Api::Produce && !replace(&mut self.has_produced, true) {
            wait = wait.max(caller.charge(client_id, QuotaKey::ProduceBytes, 0));
        }
        wait.min(WAIT_MAX)
    }
}
