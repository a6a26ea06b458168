//! The cluster's security status, the report of all brokers, and closing.

use std::time::Duration;

use broker::{AccessChange, SecurityFindings};
use futures_util::future::join_all;
use grpc_api::access::GrpcCaller;
use grpc_api::forward::Forwarder;
use grpc_api::numbers::{broker_id, count};
use model::BrokerId;
use rpc::v1;
use tokio::time::timeout;

use super::{SecurityService, not_changed};

/// How long the report waits for another broker.
const REPORT_WAIT_MAX: Duration = Duration::from_secs(3);

impl SecurityService {
    pub(super) async fn describe_caller(
        &self,
        caller: &GrpcCaller,
        _: v1::WhoAmIRequest,
    ) -> Result<v1::WhoAmIResponse, v1::Error> {
        let members = self.broker.cluster_members().into_iter();
        let kafka = self.broker.kafka_nodes(None).into_iter();
        let account = caller.identity.amqp_account().unwrap_or_default();
        Ok(v1::WhoAmIResponse {
            tags: account.tags.clone(),
            has_amqp_account: !account.is_empty(),
            principal: caller.identity.principal().to_string(),
            roles: caller
                .identity
                .roles()
                .iter()
                .map(ToString::to_string)
                .collect(),
            closed: self.broker.is_closed(),
            certificate_authority: self.tls.certificate_authority().unwrap_or_default(),
            tls: self.tls.is_enabled(),
            grpc_addresses: members.map(|member| member.grpc_address).collect(),
            kafka_addresses: kafka.map(|node| node.address).collect(),
        })
    }

    pub(super) async fn close_or_open(
        &self,
        caller: &GrpcCaller,
        request: v1::SetClosedRequest,
    ) -> Result<v1::SetClosedResponse, v1::Error> {
        let change = AccessChange::SetClosed(request.closed);
        let counts = self.broker.change_access(&caller.identity, change).await;
        let changed = counts.map_err(not_changed)?.added > 0;
        let pending = self.spread_closed(request.closed).await;
        Ok(v1::SetClosedResponse {
            changed,
            pending_brokers: pending.into_iter().map(broker_id).collect(),
        })
    }

    /// This broker's findings and, unless the request was forwarded, those of the others.
    pub(super) async fn report(
        &self,
        caller: &GrpcCaller,
        _: v1::GetReportRequest,
    ) -> Result<v1::GetReportResponse, v1::Error> {
        let here = self.broker.settings().identity.broker;
        let SecurityFindings { findings, dropped } = self.broker.findings();
        let mut report = v1::GetReportResponse {
            closed: self.broker.is_closed(),
            findings: (findings.iter())
                .map(|finding| v1::Finding::new(here, finding))
                .collect(),
            obstacles: self.broker.obstacles_to_closing(),
            silent_brokers: Vec::new(),
            dropped: count(dropped),
            warnings: Vec::new(),
        };
        let Some(forward) = self.forward.for_caller(caller) else {
            return Ok(report);
        };
        report.warnings = self.broker.access_warnings();
        let others: Vec<_> = self.others().iter().map(|member| member.id).collect();
        let answers = join_all(others.iter().map(|id| report_of(&forward, *id))).await;
        for (id, answer) in others.into_iter().zip(answers) {
            match answer {
                Some(answer) => {
                    report.findings.extend(answer.findings);
                    report.dropped = report.dropped.saturating_add(answer.dropped);
                }
                None => report.silent_brokers.push(broker_id(id)),
            }
        }
        Ok(report)
    }
}

async fn report_of(forward: &Forwarder, broker: BrokerId) -> Option<v1::GetReportResponse> {
    let mut client = forward.security(&forward.broker(broker)?).ok()?;
    let request = forward.request(v1::GetReportRequest {}, None);
    let answer = timeout(REPORT_WAIT_MAX, client.get_report(request)).await;
    Some(answer.ok()?.ok()?.into_inner())
}
