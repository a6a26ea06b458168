//! The sender of a request, as listeners see it.

use std::fmt::{self, Display};
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use metadata::AmqpAccount;
use model::access::{Operation, Principal, QuotaKey, Resource, ResourceType, RoleName};

use super::audit::log_change;
use super::question::{AccessQuestion, AccessQuestionKind};
use super::quota;
use super::session::ClientSession;
use super::session_token::TokenLogin;
use super::{AccessDenied, LoginError, PasswordLogin};
use crate::Broker;

/// The most refusals of one request that are explained, audited and reported.
const EXPLAINED_REFUSALS_MAX: u32 = 100;

/// A view of a client's session for one request. Clones are cheap and share the session.
#[derive(Clone)]
pub struct Caller {
    session: Arc<ClientSession>,
    /// The request's name in the audit log.
    api: &'static str,
    /// Whether an open cluster keeps findings about this caller's requests.
    is_reported: bool,
    /// Whether an open cluster applies quotas to this caller.
    is_charged: bool,
    /// Whether verdicts change once the session has expired.
    checks_expiry: bool,
    /// Whether the request has asked for a verdict. `None` in release builds, to save an allocation per request.
    was_asked: Option<Arc<AtomicBool>>,
}

impl Caller {
    /// The longest throttle time that [`Caller::charge`] returns. The client's overuse may take longer to pay off.
    pub const THROTTLE_MAX: Duration = quota::THROTTLE_MAX;

    pub(super) fn new(session: ClientSession) -> Self {
        Self {
            session: Arc::new(session),
            api: "",
            is_reported: true,
            is_charged: true,
            checks_expiry: true,
            was_asked: cfg!(debug_assertions).then(Arc::default),
        }
    }

    /// Begins a request: names it for the audit log, and resets [`Caller::was_asked`].
    ///
    /// # Errors
    /// [`LoginError::SessionEnded`] if the user, password or token has changed or the session has expired;
    /// [`LoginError::NotJoined`] for a client of a closed cluster until this broker is registered.
    pub fn for_request(&self, api: &'static str) -> Result<Self, LoginError> {
        let session = self.session.current();
        session.check_alive()?;
        Ok(Self {
            session: session.clone(),
            api,
            is_reported: self.is_reported,
            is_charged: self.is_charged,
            checks_expiry: true,
            was_asked: cfg!(debug_assertions).then(Arc::default),
        })
    }

    /// A view that ignores the session's expiry, for a request that began in time and may finish after it.
    #[must_use]
    pub fn ignoring_expiry(mut self) -> Self {
        self.checks_expiry = false;
        self
    }

    /// Checks that the session still holds, and so that the verdicts so far came from the rules. A closed cluster
    /// denies everything to a session that has ended, so a response would have false refusals and incomplete lists.
    pub fn check_session(&self) -> Result<(), LoginError> {
        match self.session.stamp().is_closed() {
            true => self.session.check_holds(self.checks_expiry),
            false => Ok(()),
        }
    }

    /// The client that a broker forwards for; `None` unless this caller is a broker. The forwarding broker has checked
    /// the client's session and charged its quotas.
    pub fn on_behalf_of(&self, principal: Principal, host: Option<IpAddr>) -> Option<Self> {
        matches!(self.principal(), Principal::Broker(_)).then(|| Self {
            session: Arc::new(ClientSession::new(&self.session.security, principal, host)),
            ..self.clone()
        })
    }

    /// A view that leaves no findings while the cluster is open: for requests that claim to be forwarded but come
    /// without the cluster key.
    #[must_use]
    pub fn unreported(&self) -> Self {
        Self {
            is_reported: false,
            ..self.clone()
        }
    }

    /// A view without quotas while the cluster is open: for requests that another broker has charged.
    #[must_use]
    pub fn uncharged(mut self) -> Self {
        self.is_charged = false;
        self
    }

    /// The principal that sends the request.
    pub fn principal(&self) -> &Principal {
        &self.session.principal
    }

    /// Proof of the client's password login. `None` unless the client logged in here with a password; a token sent as
    /// the password does not count.
    pub fn password_login(&self) -> Option<PasswordLogin> {
        self.session.login.as_ref()?.by_password()
    }

    /// Proof of the client's token login. `None` unless the client logged in here with a JWT, or with a token that is
    /// not a session token.
    pub fn token_login(&self) -> Option<TokenLogin> {
        let login = self.session.login.as_ref()?;
        let applied = &self.session.security.applied;
        applied.read(|view| login.by_token(&view.state))
    }

    /// The client's address in canonical form; `None` on the admin socket.
    pub fn host(&self) -> Option<IpAddr> {
        self.session.host
    }

    /// The user's current roles.
    pub fn roles(&self) -> Vec<RoleName> {
        self.session.security.applied.read(|view| {
            let user = self.session.user().and_then(|name| view.state.user(name));
            let roles = user.into_iter().flat_map(|user| &user.roles);
            roles.cloned().collect()
        })
    }

    /// The user's current tags and permissions.
    pub fn amqp_account(&self) -> Option<Arc<AmqpAccount>> {
        let name = self.session.user()?;
        let applied = &self.session.security.applied;
        applied.read(|view| Some(view.state.user(name)?.amqp.clone()))
    }

    /// Whether secrets may pass: the connection uses TLS, loopback or the admin socket, or the operator allows
    /// plaintext passwords.
    pub fn is_private(&self) -> bool {
        self.session.is_private()
    }

    /// The time until the session expires (KIP-368). At least 1 ms, since 0 means "never" on Kafka's wire.
    pub fn session_lifetime(&self) -> Option<Duration> {
        let expires = self.session.expires()?.as_millis();
        let left = expires.saturating_sub(self.session.security.clock.now().as_millis());
        Some(Duration::from_millis(left.max(1).unsigned_abs()))
    }

    /// Whether the cluster is open, the client is authenticated, or some rule grants anonymous clients any right.
    /// Leaves no finding, and does not set [`Caller::was_asked`].
    pub fn is_admitted(&self) -> bool {
        self.session
            .may(AccessQuestion::ADMISSION, self.checks_expiry)
    }

    /// Like [`Caller::is_admitted`], but reports and refuses as [`Caller::check`] does.
    pub fn check_admitted(&self) -> Result<(), AccessDenied> {
        self.ask(AccessQuestion::ADMISSION)
    }

    /// Checks a right against the current rules and session. A closed cluster reports, audits and refuses what they do
    /// not allow; an open one only reports it.
    pub fn check(&self, operation: Operation, resource: Resource<'_>) -> Result<(), AccessDenied> {
        self.ask(AccessQuestion::of(operation, resource))
    }

    /// Like [`Caller::check`], for one of many names in a request. `refusals` counts the checks in that request that
    /// the rules did not allow. After 100 of them, a refusal is `Err(None)`, and is neither audited nor reported.
    pub fn check_counted(
        &self,
        operation: Operation,
        resource: Resource<'_>,
        refusals: &AtomicU32,
    ) -> Result<(), Option<AccessDenied>> {
        self.ask_counted(AccessQuestion::of(operation, resource), refusals)
    }

    /// The verdict of [`Caller::check`], without audit or report. Use it to filter lists, or to try the first of two
    /// rights of which either suffices.
    pub fn may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.mark_asked();
        self.session
            .may(AccessQuestion::of(operation, resource), self.checks_expiry)
    }

    /// Whether a deny rule refuses the operation, so that no other right may stand in for it.
    pub fn is_denied(&self, operation: Operation, resource: Resource<'_>) -> bool {
        !self.may(operation, resource)
            && self.session.security.applied.read(|view| {
                let decision =
                    view.state
                        .decide(self.session.user(), self.host(), operation, resource);
                matches!(decision, metadata::access::AccessDecision::Denied(_))
            })
    }

    /// Like [`Caller::may`], for at least one resource of a type, existing or not.
    pub fn may_on_any(&self, operation: Operation, kind: ResourceType) -> bool {
        self.mark_asked();
        let kind = AccessQuestionKind::OnAny(operation, kind);
        self.session
            .may(AccessQuestion { kind, name: "" }, self.checks_expiry)
    }

    /// Like [`Caller::check`], but also passes if no rule matches and the user's tags and permissions satisfy
    /// `permits`.
    pub fn check_or_permitted(
        &self,
        operation: Operation,
        resource: Resource<'_>,
        permits: &dyn Fn(&AmqpAccount) -> bool,
    ) -> Result<(), AccessDenied> {
        match self.session.is_permitted(operation, resource, permits) {
            true => self.check_admitted(),
            false => self.check(operation, resource),
        }
    }

    /// Checks for Describe on the cluster, in order to see users, tokens or rules.
    pub fn check_describe_users(&self) -> Result<(), AccessDenied> {
        let kind = AccessQuestionKind::Users;
        self.ask(AccessQuestion { kind, name: "" })
    }

    /// Checks for Write on the topic that stands for a queue, in order to bind or unbind it.
    pub fn check_bind_queue(&self, name: &str) -> Result<(), AccessDenied> {
        let kind = AccessQuestionKind::BindQueue;
        self.ask(AccessQuestion { kind, name })
    }

    /// Checks that a user who has permissions instead of rules may open a vhost (Read), or send direct replies in it
    /// (Write).
    pub fn check_vhost(&self, operation: Operation, name: &str) -> Result<(), AccessDenied> {
        let kind = AccessQuestionKind::Vhost(operation);
        self.ask(AccessQuestion { kind, name })
    }

    /// Checks for Create on the cluster or on the topic.
    pub fn check_create_topic(&self, topic: &str) -> Result<(), AccessDenied> {
        let kind = AccessQuestionKind::CreateTopic;
        self.ask(AccessQuestion { kind, name: topic })
    }

    /// [`Caller::check_create_topic`], limited like [`Caller::check_counted`].
    pub fn check_create_topic_counted(
        &self,
        topic: &str,
        refusals: &AtomicU32,
    ) -> Result<(), Option<AccessDenied>> {
        let kind = AccessQuestionKind::CreateTopic;
        self.ask_counted(AccessQuestion { kind, name: topic }, refusals)
    }

    /// Checks for Write on any topic, or IdempotentWrite on the cluster (KIP-679).
    pub fn check_idempotent_write(&self) -> Result<(), AccessDenied> {
        let kind = AccessQuestionKind::IdempotentWrite;
        self.ask(AccessQuestion { kind, name: "" })
    }

    /// Checks for Describe on the cluster, or on the topic that stands for the metrics.
    pub fn check_metrics(&self) -> Result<(), AccessDenied> {
        self.ask(AccessQuestion::METRICS)
    }

    /// The verdict of [`Caller::check_metrics`] without audit or report.
    pub fn may_read_metrics(&self) -> bool {
        (self.session).may(AccessQuestion::METRICS, self.checks_expiry)
    }

    /// Checks for Describe on every topic that a subscription's regular expression can ever match, since coordinators
    /// assign topics without knowing rights. It needs an allow rule on `*` or on a prefix of the pattern's literal
    /// start, and no deny rule that could match.
    pub fn check_pattern(&self, pattern: &str) -> Result<(), AccessDenied> {
        self.ask(AccessQuestion {
            kind: AccessQuestionKind::Pattern,
            name: pattern,
        })
    }

    /// The allowed operations among those that Kafka lists for the resource's type, as a bit set (KIP-430).
    pub fn authorized_operations(&self, resource: Resource<'_>) -> i32 {
        let operations = resource.kind.operations().iter();
        let allowed = operations.filter(|operation| self.may(**operation, resource));
        allowed.fold(0, |set, operation| set | (1 << operation.code()))
    }

    /// Sets [`Caller::was_asked`] for a request that names nothing to check, or is malformed before any name is known.
    pub fn nothing_to_check(&self) {
        self.mark_asked();
    }

    /// Whether this request's view, or a clone of it, was asked for a verdict. Always true in release builds.
    pub fn was_asked(&self) -> bool {
        (self.was_asked.as_ref()).is_none_or(|was_asked| was_asked.load(Ordering::Relaxed))
    }

    /// Audits a change of the cluster that has succeeded or may have. A broker with neither a cluster key nor any user,
    /// rule or quota logs nothing.
    pub fn audit(&self, change: impl Display) {
        if self.session.stamp().is_in_use() {
            self.audit_always(&change.to_string());
        }
    }

    /// Records usage and returns how long to throttle the client, at most 30 s. Depending on `key`, `amount` is in
    /// bytes, nanoseconds or partitions; 0 only queries the throttle time. A client that is not admitted is not
    /// charged, because it could otherwise use up the quota of any client id.
    pub fn charge(&self, client_id: &str, key: QuotaKey, amount: u64) -> Duration {
        match self.has_quotas() && self.is_admitted() {
            true => self.session.charge(client_id, key, amount),
            false => Duration::ZERO,
        }
    }

    /// The most bytes that one fetch should return, so that the throttle time after it is about ten seconds at most.
    pub fn fetch_bytes_max(&self, client_id: &str) -> u64 {
        if !self.has_quotas() {
            return u64::MAX;
        }
        let rate = self.session.rate(client_id, QuotaKey::FetchBytes);
        rate.map_or(u64::MAX, |rate| (rate.get() * 10.0).ceil() as u64)
    }

    /// Whether a quota may apply. If not, usage need not be measured.
    pub fn has_quotas(&self) -> bool {
        self.session.has_quotas() && (self.is_charged || self.session.stamp().is_closed())
    }

    pub(super) fn audit_always(&self, change: &str) {
        log_change(self.principal(), self.host(), self.api, change);
    }

    fn ask(&self, question: AccessQuestion<'_>) -> Result<(), AccessDenied> {
        self.ask_and_report(question).map(drop)
    }

    fn ask_counted(
        &self,
        question: AccessQuestion<'_>,
        refusals: &AtomicU32,
    ) -> Result<(), Option<AccessDenied>> {
        if refusals.load(Ordering::Relaxed) >= EXPLAINED_REFUSALS_MAX {
            self.mark_asked();
            return match self.session.may(question, self.checks_expiry) {
                true => Ok(()),
                false => Err(None),
            };
        }
        let verdict = self.ask_and_report(question);
        if !matches!(verdict, Ok(false)) {
            refusals.fetch_add(1, Ordering::Relaxed);
        }
        verdict.map(drop).map_err(Some)
    }

    /// Returns `Ok(true)` if the rules do not allow the request, but an open cluster has only reported it.
    fn ask_and_report(&self, question: AccessQuestion<'_>) -> Result<bool, AccessDenied> {
        self.mark_asked();
        if !self.is_reported && !self.session.stamp().is_closed() {
            return Ok(false);
        }
        self.session.check(question, self.api, self.checks_expiry)
    }

    fn mark_asked(&self) {
        if let Some(was_asked) = &self.was_asked {
            was_asked.store(true, Ordering::Relaxed);
        }
    }
}

impl Broker {
    /// A caller for a stored principal that the broker acts for, such as a queue's declarer or a transform's owner. It
    /// has no login, so its session never ends.
    pub fn stored_caller(
        &self,
        principal: Principal,
        host: Option<IpAddr>,
        api: &'static str,
    ) -> Caller {
        let mut session = ClientSession::new(&self.security, principal, host);
        session.is_charged = true;
        Caller {
            api,
            ..Caller::new(session)
        }
    }
}

impl fmt::Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller")
            .field("principal", self.principal())
            .field("host", &self.host())
            .field("api", &self.api)
            .finish_non_exhaustive()
    }
}
