//! Closes and opens the cluster, and manages its rules and quotas.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};

use model::BrokerId;
use model::access::{AccessRule, Finding, Grantee, Operation, Principal, QuotaChange, Resource};
use rpc::{InvalidField, v1};

use super::Admin;
use crate::call_error::CallError;
use crate::unary::SecurityApi;
use crate::wire::{self, Problem};

/// The caller, and what a client needs to connect.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SecurityStatus {
    /// Whom the broker takes this client for.
    pub principal: Principal,
    /// The user's roles.
    pub roles: Vec<String>,
    /// Whether the cluster refuses what no rule allows.
    pub is_closed: bool,
    /// Whether the responding broker offers TLS.
    pub has_tls: bool,
    /// The cluster key's CA certificates as PEM; `None` without TLS, or if clients see the operator's certificate.
    pub certificate_authority: Option<String>,
    /// The brokers' advertised gRPC addresses.
    pub grpc_addresses: Vec<String>,
    /// The brokers' advertised Kafka addresses.
    pub kafka_addresses: Vec<String>,
}

/// What the brokers have observed since they started.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct AccessReport {
    /// Whether the cluster is closed.
    pub is_closed: bool,
    /// Each finding with the broker that made it.
    pub findings: Vec<(BrokerId, Finding)>,
    /// Why the cluster cannot be closed now, as sentences.
    pub obstacles: Vec<String>,
    /// The brokers whose findings are missing because they did not respond.
    pub silent_brokers: Vec<BrokerId>,
    /// Number of findings that the brokers dropped for newer ones.
    pub dropped: u64,
    /// The stored rules and passwords that have no effect, or more than they seem to, as sentences.
    pub warnings: Vec<String>,
}

/// What the rules say about a request.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AccessVerdict {
    /// Whether the rules allow it. An open cluster serves it anyway.
    pub is_allowed: bool,
    /// The deciding rule; `None` if none matches.
    pub rule: Option<AccessRule>,
    /// Whether the cluster is closed.
    pub is_closed: bool,
}

/// The effect of [`Admin::set_closed`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ClosedChanged {
    /// False if the cluster was in this state already.
    pub is_changed: bool,
    /// The brokers that have not confirmed the state, and may still serve clients as before.
    pub pending_brokers: Vec<BrokerId>,
}

/// The effect of [`Admin::update_rules`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RulesChanged {
    /// Number of added rules that were new.
    pub added: u64,
    /// Number of removed rules that existed.
    pub removed: u64,
}

pub(super) type PendingBrokers = Arc<Mutex<Vec<BrokerId>>>;

impl Admin {
    /// The brokers that did not confirm, within two seconds, the last [`Admin::update_user`], [`Admin::delete_user`],
    /// [`Admin::delete_token`] or [`Admin::update_rules`] of this handle or a clone. They may still serve clients as before.
    pub fn pending_brokers(&self) -> Vec<BrokerId> {
        (self.pending.lock().unwrap_or_else(PoisonError::into_inner)).clone()
    }

    pub(super) fn set_pending(&self, brokers: Vec<i32>) -> Result<(), CallError> {
        let brokers = self.checked(wire::brokers(brokers))?;
        *self.pending.lock().unwrap_or_else(PoisonError::into_inner) = brokers;
        Ok(())
    }

    /// Returns this client's principal and the cluster's security state. Needs no right.
    pub async fn who_am_i(&self) -> Result<SecurityStatus, CallError> {
        let request = v1::WhoAmIRequest {};
        let answer = self.idempotent(request, SecurityApi::who_am_i).await?;
        Ok(SecurityStatus {
            principal: self.checked(answer.principal.parse::<Principal>())?,
            roles: answer.roles,
            is_closed: answer.closed,
            has_tls: answer.tls,
            certificate_authority: Some(answer.certificate_authority).filter(|pem| !pem.is_empty()),
            grpc_addresses: answer.grpc_addresses,
            kafka_addresses: answer.kafka_addresses,
        })
    }

    /// Closes or opens the cluster. Repeat the call to check pending brokers again.
    pub async fn set_closed(&self, closed: bool) -> Result<ClosedChanged, CallError> {
        let request = v1::SetClosedRequest { closed };
        let answer = self.at_most_once(request, SecurityApi::set_closed).await?;
        Ok(ClosedChanged {
            is_changed: answer.changed,
            pending_brokers: self.checked(wire::brokers(answer.pending_brokers))?,
        })
    }

    /// Lists anonymous and plaintext clients, failed logins, and requests that the rules do not allow.
    pub async fn get_report(&self) -> Result<AccessReport, CallError> {
        let request = v1::GetReportRequest {};
        let answer = self.idempotent(request, SecurityApi::get_report).await?;
        self.checked(read_report(answer))
    }

    /// Asks which rule decides a request. Without a host, only the rules for every host apply.
    pub async fn check_access(
        &self,
        principal: &Principal,
        host: Option<IpAddr>,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<AccessVerdict, CallError> {
        let request = v1::CheckAccessRequest {
            principal: principal.to_string(),
            host: host.map(|host| host.to_string()).unwrap_or_default(),
            operation: i32::from(operation.code()),
            resource_type: i32::from(resource.kind.code()),
            name: resource.name.to_owned(),
        };
        let answer = self.idempotent(request, SecurityApi::check_access).await?;
        Ok(AccessVerdict {
            is_allowed: answer.allowed,
            rule: self.checked(answer.rule.as_ref().map(v1::Rule::to_model).transpose())?,
            is_closed: answer.closed,
        })
    }

    /// Asks whether this client may perform an operation. It needs no right, and an open cluster allows everything.
    pub async fn check_own_access(
        &self,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Result<bool, CallError> {
        let query = v1::AccessQuery {
            operation: i32::from(operation.code()),
            resource_type: i32::from(resource.kind.code()),
            name: Some(resource.name.to_owned()),
        };
        let request = v1::CheckOwnAccessRequest {
            queries: vec![query],
        };
        let answer = self
            .idempotent(request, SecurityApi::check_own_access)
            .await?;
        self.checked(
            answer
                .allowed
                .first()
                .copied()
                .ok_or("the verdict is missing"),
        )
    }

    /// Adds and removes rules, all or none. Adding an existing rule or removing a missing one is no error.
    ///
    /// A new allow rule on the topics `*` covers only topics, unless it comes with all operations on the cluster. A deny
    /// rule also covers queues and exchanges, unless it is added with its [`AccessRule::topics_only_mark`].
    pub async fn update_rules(
        &self,
        add: &[AccessRule],
        remove: &[AccessRule],
    ) -> Result<RulesChanged, CallError> {
        let request = v1::UpdateRulesRequest {
            add: add.iter().map(v1::Rule::from).collect(),
            remove: remove.iter().map(v1::Rule::from).collect(),
        };
        let answer = self
            .at_most_once(request, SecurityApi::update_rules)
            .await?;
        self.set_pending(answer.pending_brokers)?;
        Ok(RulesChanged {
            added: self.checked(wire::count("added", answer.added))?,
            removed: self.checked(wire::count("removed", answer.removed))?,
        })
    }

    /// Lists the rules that name `grantee`, or all, sorted by grantee and resource. A rule that leaves out queues and
    /// exchanges is followed by its [`AccessRule::topics_only_mark`].
    pub async fn list_rules(
        &self,
        grantee: Option<&Grantee>,
    ) -> Result<Vec<AccessRule>, CallError> {
        let mut rules = Vec::new();
        let mut after = None;
        loop {
            let principal = grantee.map(Grantee::to_string).unwrap_or_default();
            let request = v1::ListRulesRequest { principal, after };
            let mut page = self.idempotent(request, SecurityApi::list_rules).await?;
            for rule in &page.rules {
                rules.extend(self.checked(rule.to_model_with_mark())?);
            }
            after = page.rules.pop();
            if !page.more || after.is_none() {
                return Ok(rules);
            }
        }
    }

    /// Sets and removes quotas, all or none.
    pub async fn update_quotas(&self, changes: &[QuotaChange]) -> Result<(), CallError> {
        let quotas = changes.iter().map(v1::Quota::from).collect();
        let request = v1::UpdateQuotasRequest { quotas };
        let answer = self.idempotent(request, SecurityApi::update_quotas).await;
        answer.map(drop)
    }

    /// Lists the quotas, each as the change that sets it.
    pub async fn list_quotas(&self) -> Result<Vec<QuotaChange>, CallError> {
        let request = v1::ListQuotasRequest {};
        let answer = self.idempotent(request, SecurityApi::list_quotas).await?;
        let quotas = answer.quotas.iter().map(v1::Quota::to_model);
        self.checked(quotas.collect::<Result<Vec<_>, InvalidField>>())
    }
}

fn read_report(answer: v1::GetReportResponse) -> Result<AccessReport, Problem> {
    let read = |finding: &v1::Finding| -> Result<_, Problem> {
        let broker = wire::broker(finding.broker)?;
        Ok((
            broker,
            finding.to_model().map_err(|error| error.to_string())?,
        ))
    };
    Ok(AccessReport {
        is_closed: answer.closed,
        findings: answer.findings.iter().map(read).collect::<Result<_, _>>()?,
        obstacles: answer.obstacles,
        silent_brokers: wire::brokers(answer.silent_brokers)?,
        dropped: wire::count("dropped", answer.dropped)?,
        warnings: answer.warnings,
    })
}
