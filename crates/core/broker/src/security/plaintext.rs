//! Decides which connections may carry a password or a token, and which clients an open cluster admits without one.

use std::sync::atomic::Ordering;

use boxed::boxed;
use model::access::{FindingKind, Principal, UserName};

use super::login::UserLogin;
use super::login_error::LoginFailure;
use super::report::FindingKey;
use super::{BrokerSecurity, ClientOrigin};
use crate::Broker;

const REMEDY: &str = "strand broker --allow-plaintext-passwords";

impl BrokerSecurity {
    /// Whether the connection uses TLS, or the operator allows plaintext passwords.
    pub(super) fn is_protected(&self, origin: &ClientOrigin) -> bool {
        origin.is_encrypted || self.allows_plaintext_passwords.load(Ordering::Relaxed)
    }

    /// An open cluster refuses nothing, so it takes secrets in plaintext too.
    pub(super) fn accepts_secrets(&self, origin: &ClientOrigin) -> bool {
        self.is_protected(origin) || !self.applied.stamp().is_closed()
    }

    /// If a login's secret was sent in a way that a closed cluster would refuse, reports that and makes the login end
    /// when the cluster closes.
    pub(super) fn note_sent_secret(&self, origin: &ClientOrigin, login: &mut UserLogin) {
        if !self.is_protected(origin) {
            login.ends_when_closed = true;
            let principal = Principal::User(login.user.clone());
            let listener = origin.listener;
            let detail = format!("send a password or token over {listener} without TLS");
            self.observe(FindingKind::NotAllowed, principal, origin, detail, REMEDY);
        }
    }

    fn observe(
        &self,
        kind: FindingKind,
        principal: Principal,
        origin: &ClientOrigin,
        detail: String,
        remedy: &str,
    ) {
        let host = Some(origin.host.to_canonical());
        let now = self.clock.now();
        let key = FindingKey {
            kind,
            principal,
            host,
            detail,
        };
        self.report.entry(key, remedy, now).count(now);
    }
}

impl Broker {
    /// Lets a closed cluster take passwords and tokens without TLS. Call it before clients are served.
    pub fn allow_plaintext_passwords(&self) {
        (self.security.allows_plaintext_passwords).store(true, Ordering::Relaxed);
    }

    /// Whether a client that names this user may continue as anonymous, because the cluster is open and has no such
    /// user. If so, adds a finding to the security report.
    #[boxed]
    pub async fn admits_unknown_user(&self, origin: &ClientOrigin, name: &str) -> bool {
        if self.is_closed() {
            return false;
        }
        self.refresh_for_login().await;
        if UserName::new(name).is_ok_and(|name| self.user(&name).is_some()) {
            return false;
        }
        let cause = LoginFailure::unknown_user(name).cause;
        let detail = format!("{}, {cause}", origin.listener);
        (self.security).observe(
            FindingKind::Anonymous,
            Principal::Anonymous,
            origin,
            detail,
            "",
        );
        true
    }
}
