//! One client's login, with its verdicts and quota buckets cached until the access state changes.
//!
//! Lock order: the session's cache first, then the applied state, the report or the buckets.

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use metadata::{AccessState, AmqpAccount};
use model::Timestamp;
use model::access::{FindingKind, Operation, Principal, QuotaKey, QuotaRate, Resource, UserName};
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use super::applied::AccessStamp;
use super::cache::{CachedVerdict, VerdictCache};
use super::login::UserLogin;
use super::question::{AccessQuestion, ClientRights};
use super::quota::QuotaBucket;
use super::report::{FindingCounter, FindingKey};
use super::{AccessDenied, BrokerSecurity, ClientOrigin, LoginError};

pub(super) struct ClientSession {
    pub(super) security: Arc<BrokerSecurity>,
    pub(super) principal: Principal,
    /// The client's address, in canonical form.
    pub(super) host: Option<IpAddr>,
    /// `None` unless the client is connected to one of this broker's ports.
    origin: Option<ClientOrigin>,
    /// Whether this broker charges the client's quotas. False for a forwarded request, which the forwarding broker has
    /// charged.
    pub(super) is_charged: bool,
    pub(super) login: Option<UserLogin>,
    /// Replaces an anonymous session once the user that its certificate names exists here.
    successor: OnceLock<Arc<Self>>,
    cache: Mutex<ClientSessionCache>,
}

#[derive(Default)]
struct ClientSessionCache {
    /// The access stamp at the last update. Everything else in the cache is at least as new.
    stamp: Option<AccessStamp>,
    /// The view's `rights_stamp` that `verdicts` and `buckets` belong to.
    rights_stamp: AccessStamp,
    /// Why the login no longer holds.
    revoked: Option<&'static str>,
    verdicts: VerdictCache,
    /// The client id that `buckets` belong to.
    client_id: String,
    buckets: Vec<(QuotaKey, Option<Arc<QuotaBucket>>)>,
    is_connection_reported: bool,
}

impl ClientSession {
    /// The session of the admin socket, or of a client that another broker forwards for.
    pub(super) fn new(
        security: &Arc<BrokerSecurity>,
        principal: Principal,
        host: Option<IpAddr>,
    ) -> Self {
        Self {
            security: security.clone(),
            principal,
            host: host.map(|host| host.to_canonical()),
            origin: None,
            is_charged: false,
            login: None,
            successor: OnceLock::new(),
            cache: Mutex::default(),
        }
    }

    /// The session of an anonymous client or a broker.
    pub(super) fn connected(
        security: &Arc<BrokerSecurity>,
        origin: &ClientOrigin,
        principal: Principal,
    ) -> Self {
        Self {
            origin: Some(origin.clone()),
            is_charged: true,
            ..Self::new(security, principal, Some(origin.host))
        }
    }

    pub(super) fn logged_in(
        security: &Arc<BrokerSecurity>,
        origin: &ClientOrigin,
        login: UserLogin,
    ) -> Self {
        let principal = Principal::User(login.user.clone());
        Self {
            login: Some(login),
            ..Self::connected(security, origin, principal)
        }
    }

    /// The session for the next request. An anonymous session is replaced once its certificate's user exists here,
    /// because a client may connect before this broker has applied the creation of that user.
    pub(super) fn current(self: &Arc<Self>) -> &Arc<Self> {
        if self.principal != Principal::Anonymous {
            return self;
        }
        self.successor.get().unwrap_or_else(|| {
            let certified = self.origin.as_ref().and_then(|origin| {
                let login = self.security.certificate_login(origin)?;
                Some(Self::logged_in(&self.security, origin, login))
            });
            certified.map_or(self, |next| self.successor.get_or_init(|| Arc::new(next)))
        })
    }

    pub(super) fn user(&self) -> Option<&UserName> {
        match &self.principal {
            Principal::User(user) => Some(user),
            Principal::Admin | Principal::Broker(_) | Principal::Anonymous => None,
        }
    }

    /// Forwarded requests count as private: only authenticated brokers forward, over TLS.
    pub(super) fn is_private(&self) -> bool {
        let is_local = self.host.is_some_and(|host| host.is_loopback());
        (self.origin.as_ref()).is_none_or(|origin| self.security.is_protected(origin) || is_local)
    }

    pub(super) fn expires(&self) -> Option<Timestamp> {
        self.login.as_ref()?.expires
    }

    /// Checks that the session may begin a request.
    pub(super) fn check_alive(&self) -> Result<(), LoginError> {
        self.check_holds(true)
    }

    /// Checks that the session may go on with a request.
    pub(super) fn check_holds(&self, checks_expiry: bool) -> Result<(), LoginError> {
        if self.login.is_some() {
            return self.check_alive_in(&self.cache(), checks_expiry);
        }
        match self.stamp().awaits_registration() && self.is_restricted() {
            true => Err(LoginError::NotJoined),
            false => Ok(()),
        }
    }

    /// The verdict, without audit or report.
    pub(super) fn may(&self, question: AccessQuestion<'_>, checks_expiry: bool) -> bool {
        if !self.stamp().is_closed() || !self.is_restricted() {
            return true;
        }
        self.may_alone(question, checks_expiry) && self.may_read_sources(question, checks_expiry)
    }

    fn may_read_sources(&self, question: AccessQuestion<'_>, checks_expiry: bool) -> bool {
        let may_read =
            |source: Option<&str>| self.may_alone(question.on_source(source), checks_expiry);
        match self.security.error_topics.of(question) {
            Some(sources) => sources.iter().all(|it| may_read(it.as_deref())),
            None => may_read(None),
        }
    }

    /// The verdict of the rules on this resource alone, ignoring the sources of an error topic.
    fn may_alone(&self, question: AccessQuestion<'_>, checks_expiry: bool) -> bool {
        let mut cache = self.cache();
        if self.check_alive_in(&cache, checks_expiry).is_err() {
            return false;
        }
        if let Some(verdict) = cache.verdicts.get(question) {
            return matches!(verdict, CachedVerdict::Allowed);
        }
        let is_allowed = (self.security.applied).read(|view| self.allows(&view.state, question));
        let verdict = match is_allowed {
            true => CachedVerdict::Allowed,
            false => CachedVerdict::NotAllowed,
        };
        cache.verdicts.insert(question, verdict);
        is_allowed
    }

    /// Checks a right. A request that the rules do not allow is reported, and a closed cluster also audits and refuses
    /// it. Returns `Ok(true)` if the request was reported but not refused.
    pub(super) fn check(
        &self,
        question: AccessQuestion<'_>,
        api: &str,
        checks_expiry: bool,
    ) -> Result<bool, AccessDenied> {
        if !self.stamp().is_in_use() || !self.is_restricted() {
            return Ok(false);
        }
        let mut is_reported = self.check_alone(question, api, checks_expiry)?;
        let sources = self.security.error_topics.of(question);
        if sources.is_none() && !self.may(question.on_source(None), checks_expiry) {
            return Err(AccessDenied::by_unread_catalog(&self.principal, question));
        }
        for source in sources.iter().flatten() {
            let reading = question.on_source(source.as_deref());
            is_reported |= self.check_alone(reading, api, checks_expiry)?;
        }
        Ok(is_reported)
    }

    fn check_alone(
        &self,
        question: AccessQuestion<'_>,
        api: &str,
        checks_expiry: bool,
    ) -> Result<bool, AccessDenied> {
        let mut cache = self.cache();
        let stamp = cache.stamp.unwrap_or_default();
        if !std::mem::replace(&mut cache.is_connection_reported, true) {
            self.report_connection();
        }
        match self.check_alive_in(&cache, checks_expiry) {
            Err(error) if stamp.is_closed() => {
                return Err(AccessDenied::by_session(&self.principal, question, &error));
            }
            // Stale rules would give false findings.
            Ok(()) if stamp.is_registered() => {}
            _ => return Ok(false),
        }
        let Some((denied, finding)) = self.refusal(&mut cache.verdicts, question) else {
            return Ok(false);
        };
        drop(cache);
        let security = &self.security;
        let now = self.security.clock.now();
        finding.count(now);
        if !stamp.is_closed() {
            security.meters.would_refuse.increment(1);
            return Ok(true);
        }
        security.meters.refused.increment(1);
        security.audit.finding(&finding, api, now);
        Err(denied)
    }

    /// Whether the user has an AMQP account, and [`ClientRights::allow_or`] holds. Not cached.
    pub(super) fn is_permitted(
        &self,
        operation: Operation,
        resource: Resource<'_>,
        permits: &dyn Fn(&AmqpAccount) -> bool,
    ) -> bool {
        self.user().is_some()
            && self.security.applied.read(|view| {
                let rights = self.rights(&view.state);
                rights.account().is_some()
                    && self.revoked(&view.state).is_none()
                    && rights.allow_or(operation, resource, permits)
            })
            && self.may_read_sources(AccessQuestion::of(operation, resource), false)
    }

    pub(super) fn has_quotas(&self) -> bool {
        self.stamp().has_quotas() && self.is_restricted() && self.is_charged
    }

    pub(super) fn charge(&self, client_id: &str, key: QuotaKey, amount: u64) -> Duration {
        let mut cache = self.cache();
        if cache.client_id != client_id {
            client_id.clone_into(&mut cache.client_id);
            cache.buckets.clear();
        }
        if !cache.buckets.iter().any(|(known, _)| *known == key) {
            cache.buckets.push((key, self.bucket(client_id, key)));
        }
        let found = cache.buckets.iter().find(|(known, _)| *known == key);
        let Some((_, Some(bucket))) = found else {
            return Duration::ZERO;
        };
        let throttle = bucket.charge(amount, Instant::now());
        if amount > 0 && !throttle.is_zero() {
            self.security.meters.throttled(key).increment(1);
        }
        throttle
    }

    pub(super) fn rate(&self, client_id: &str, key: QuotaKey) -> Option<QuotaRate> {
        let applied = &self.security.applied;
        applied.read(|view| {
            let (_, rate) = view.state.quota(self.quota_user(), client_id, key)?;
            Some(rate)
        })
    }

    fn quota_user(&self) -> &str {
        self.user().map_or("ANONYMOUS", UserName::as_str)
    }

    pub(super) fn stamp(&self) -> AccessStamp {
        self.security.applied.stamp()
    }

    fn is_restricted(&self) -> bool {
        matches!(self.principal, Principal::User(_) | Principal::Anonymous)
    }

    /// The cache, brought up to date first. A change of tokens alone keeps the verdicts and buckets.
    fn cache(&self) -> MutexGuard<'_, ClientSessionCache> {
        let mut cache = self.cache.lock();
        if cache.stamp != Some(self.stamp()) {
            let rights_stamp = self.security.applied.read(|view| {
                cache.stamp = Some(view.stamp);
                cache.revoked = self.revoked(&view.state);
                view.rights_stamp
            });
            if cache.rights_stamp != rights_stamp {
                cache.rights_stamp = rights_stamp;
                cache.verdicts = VerdictCache::default();
                cache.buckets.clear();
            }
        }
        cache
    }

    fn revoked(&self, state: &AccessState) -> Option<&'static str> {
        self.login.as_ref()?.revoked(state)
    }

    fn check_alive_in(
        &self,
        cache: &ClientSessionCache,
        checks_expiry: bool,
    ) -> Result<(), LoginError> {
        if cache.stamp.is_some_and(AccessStamp::awaits_registration) {
            return Err(LoginError::NotJoined);
        }
        let has_passed =
            |expires: &Timestamp| checks_expiry && *expires <= self.security.clock.now();
        let expired = self.expires().filter(has_passed).map(|_| "it has expired");
        match cache.revoked.or(expired) {
            Some(reason) => Err(LoginError::SessionEnded { reason }),
            None => Ok(()),
        }
    }

    fn rights<'a>(&'a self, state: &'a AccessState) -> ClientRights<'a> {
        ClientRights {
            state,
            user: self.user(),
            host: self.host,
        }
    }

    /// Whether the rules allow the request. Checks the login again, because `state` may be newer than the cache and
    /// have a different user of the same name.
    fn allows(&self, state: &AccessState, question: AccessQuestion<'_>) -> bool {
        self.revoked(state).is_none() && self.rights(state).allow(question)
    }

    /// The error and the finding for a request that the rules do not allow; `None` if they allow it.
    fn refusal(
        &self,
        verdicts: &mut VerdictCache,
        question: AccessQuestion<'_>,
    ) -> Option<(AccessDenied, Arc<FindingCounter>)> {
        match verdicts.get(question) {
            Some(CachedVerdict::Allowed) => return None,
            Some(CachedVerdict::Refused(denied, finding)) if !finding.is_dropped() => {
                return Some((denied.clone(), finding.clone()));
            }
            _ => {}
        }
        let denied = self.security.applied.read(|view| {
            let explain = || AccessDenied::by_rules(self.rights(&view.state), question);
            (!self.allows(&view.state, question)).then(explain)
        });
        let Some(denied) = denied else {
            verdicts.insert(question, CachedVerdict::Allowed);
            return None;
        };
        let finding = self.finding(FindingKind::NotAllowed, denied.detail(), denied.remedy());
        finding.set_question(question);
        let verdict = CachedVerdict::Refused(denied.clone(), finding.clone());
        verdicts.insert(question, verdict);
        Some((denied, finding))
    }

    fn report_connection(&self) {
        let Some(origin) = &self.origin else { return };
        let report = |kind| {
            let finding = self.finding(kind, origin.listener.to_owned(), "");
            finding.count(self.security.clock.now());
        };
        if self.principal == Principal::Anonymous {
            report(FindingKind::Anonymous);
        }
        if !origin.is_encrypted {
            report(FindingKind::Plaintext);
        }
    }

    fn finding(&self, kind: FindingKind, detail: String, remedy: &str) -> Arc<FindingCounter> {
        let key = FindingKey {
            kind,
            principal: self.principal.clone(),
            host: self.host,
            detail,
        };
        let now = self.security.clock.now();
        self.security.report.entry(key, remedy, now)
    }

    fn bucket(&self, client_id: &str, key: QuotaKey) -> Option<Arc<QuotaBucket>> {
        let user = self.quota_user();
        let buckets = &self.security.buckets;
        self.security.applied.read(|view| {
            let (entity, rate) = view.state.quota(user, client_id, key)?;
            Some(buckets.of(user, client_id, key, entity, rate, Instant::now()))
        })
    }
}
