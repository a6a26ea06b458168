//! Authenticates clients, checks their rights, and enforces their quotas.
//!
//! The `metadata` crate stores and evaluates users, rules and quotas; `credentials` verifies secrets. A listener gets a
//! [`Caller`] from a login and asks it before it calls the broker: the broker's other methods check nothing.
//!
//! ```text
//! Caller ─────▶ ClientSession ──────▶ BrokerSecurity ─▶ AppliedAccess, SecurityReport, AuditLog, QuotaBuckets
//! one request   one login, verdicts   one broker
//! ```

mod amqp_users;
mod applied;
mod audit;
mod busy_time;
mod cache;
mod caller;
mod change;
mod denied;
mod error_topics;
mod header;
mod jwt;
mod lists;
mod login;
mod login_error;
mod login_queue;
mod marks;
mod origin;
mod pattern;
mod plaintext;
mod question;
mod quota;
mod refresh;
mod report;
mod sasl;
mod session;
mod session_token;
mod text;
mod warnings;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use boxed::boxed;
use model::Clock;
use parking_lot::RwLock;

use crate::Broker;
use crate::meters::SecurityMeters;
use audit::AuditLog;
use error_topics::ErrorTopicSources;
use jwt::JwtIssuer;
use login_queue::LoginQueue;
use quota::QuotaBuckets;
use refresh::SharedRefresh;
use report::SecurityReport;

pub(crate) use applied::AppliedAccess;
pub use busy_time::with_busy_time;
pub use caller::Caller;
pub use change::{AccessChangeError, AccessChanged};
pub use denied::AccessDenied;
pub use header::HeaderLogins;
pub use lists::{ListedQuota, ListedToken};
pub use login_error::LoginError;
pub use origin::ClientOrigin;
pub use report::SecurityFindings;
pub use sasl::{SaslExchange, SaslStep};
pub use session_token::{PasswordLogin, TokenLogin};

/// A broker's security settings. The default is a broker without a cluster key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SecuritySettings {
    /// Whether the broker has the cluster key. If so, it keeps a report even before the first user or rule exists.
    pub has_cluster_key: bool,
    /// Whether the cluster counts as closed until this broker has registered its start. Also makes a new cluster form
    /// closed.
    pub assume_closed: bool,
    /// The longest that a SASL session lasts before the client must log in again (KIP-368).
    pub session_lifetime_max: Option<Duration>,
}

/// What all sessions of a broker share. It must not refer to the broker or its groups: sessions may outlive them.
pub(crate) struct BrokerSecurity {
    pub(crate) applied: Arc<AppliedAccess>,
    clock: Arc<dyn Clock>,
    meters: SecurityMeters,
    report: SecurityReport,
    audit: AuditLog,
    buckets: QuotaBuckets,
    error_topics: ErrorTopicSources,
    logins: LoginQueue,
    refresh: SharedRefresh,
    jwt: RwLock<JwtIssuer>,
    allows_plaintext_passwords: AtomicBool,
}

impl BrokerSecurity {
    pub(crate) fn new(
        applied: Arc<AppliedAccess>,
        clock: Arc<dyn Clock>,
        settings: &SecuritySettings,
    ) -> Self {
        applied.configure(settings);
        Self {
            applied,
            clock,
            meters: SecurityMeters::new(),
            report: SecurityReport::default(),
            audit: AuditLog::default(),
            buckets: QuotaBuckets::default(),
            error_topics: ErrorTopicSources::default(),
            logins: LoginQueue::new(),
            refresh: SharedRefresh::default(),
            jwt: RwLock::default(),
            allows_plaintext_passwords: AtomicBool::new(false),
        }
    }
}

impl Broker {
    /// Whether the cluster refuses what no rule allows. Before registration, `assume_closed` counts too.
    pub fn is_closed(&self) -> bool {
        self.security.applied.stamp().is_closed()
    }

    /// Sets whether another broker reports a closed cluster. That counts like `assume_closed`, until registration.
    pub fn set_reported_closed(&self, is_closed: bool) {
        self.security.applied.set_reported_closed(is_closed);
    }

    /// Waits until [`Broker::is_closed`] differs from `from`, and returns the new value. Cancel safe.
    #[boxed]
    pub async fn closed_changed(&self, from: bool) -> bool {
        self.security.applied.wait_for_closed(!from).await;
        !from
    }
}
