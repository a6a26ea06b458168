//! Creates, lists, describes and deletes exchanges.

use std::sync::Arc;

use amqp_wire::FieldValue;
use grpc_api::access::GrpcCaller;
use grpc_api::queue::listing::{SCAN_STEP, first_page, refresh_vhost, scan};
use grpc_api::{amqp_fields, page};
use model::access::Operation;
use queue_service::{ExchangeDefinition, ExchangeKind, ExchangePath, QueueRights, TopologyChange};
use rpc::{InvalidField, Reason, v1};

use super::ExchangeService;

impl ExchangeService {
    pub(super) async fn declare(
        &self,
        caller: &GrpcCaller,
        request: v1::CreateExchangeRequest,
    ) -> Result<v1::CreateExchangeResponse, v1::Error> {
        let given = request.exchange.unwrap_or_default();
        let exchange = allowed_exchange(caller, &request.vhost, given)?;
        let description = format!("created {}", audited(&exchange.path));
        let change = TopologyChange::DeclareExchange(exchange);
        let created = self.change(caller, description, change).await?;
        Ok(v1::CreateExchangeResponse { created })
    }

    pub(super) async fn remove(
        &self,
        caller: &GrpcCaller,
        request: v1::DeleteExchangeRequest,
    ) -> Result<v1::DeleteExchangeResponse, v1::Error> {
        let path = amqp_fields::exchange_path(&request.vhost, &request.exchange)?;
        caller.require(|who| who.check_exchange(Operation::Delete, &path))?;
        let description = format!("deleted {}", audited(&path));
        let unknown = v1::Error::new(Reason::UnknownExchange, format!("no {path}"));
        let if_unused = request.if_unused;
        let change = TopologyChange::DeleteExchange { path, if_unused };
        match self.change(caller, description, change).await? {
            true => Ok(v1::DeleteExchangeResponse {}),
            false => Err(unknown),
        }
    }

    pub(super) async fn show(
        &self,
        caller: &GrpcCaller,
        request: v1::DescribeExchangeRequest,
    ) -> Result<v1::DescribeExchangeResponse, v1::Error> {
        let path = amqp_fields::exchange_path(&request.vhost, &request.exchange)?;
        caller.require(|who| who.check_exchange(Operation::Describe, &path))?;
        let from_it = v1::ListBindingsRequest {
            vhost: request.vhost,
            source: Some(request.exchange),
            ..v1::ListBindingsRequest::default()
        };
        let page = self.binding_page(caller, from_it).await?;
        Ok(v1::DescribeExchangeResponse {
            exchange: Some(info(&self.known_exchange(&path)?)),
            bindings: page.bindings,
            next_page_token: page.next_page_token,
        })
    }

    /// Looks in the local copy of the topology.
    pub(super) fn known_exchange(
        &self,
        path: &ExchangePath,
    ) -> Result<ExchangeDefinition, v1::Error> {
        let found = self
            .queues
            .topology(|known| known.exchange(&path.vhost, &path.name).cloned());
        found.map_err(rpc_errors::topology)
    }

    pub(super) async fn exchange_page(
        &self,
        caller: &GrpcCaller,
        request: v1::ListExchangesRequest,
    ) -> Result<v1::ListExchangesResponse, v1::Error> {
        caller.check_admitted()?;
        let vhost = amqp_fields::vhost(&request.vhost)?;
        let size = page::size(request.page_size)?;
        let after = page::position(&request.page_token, |name| Some(Arc::from(name)))?;
        refresh_vhost(&self.queues, &vhost).await?;
        let visible = self.visible_exchanges(caller, &vhost, after);
        let (exchanges, has_more) = first_page(visible, size, |one| &one.arguments);
        caller.check_still_admitted()?;
        let last = exchanges.last().filter(|_| has_more);
        Ok(v1::ListExchangesResponse {
            exchanges: exchanges.iter().map(info).collect(),
            next_page_token: (last.map(|last| page::token(&last.path.name))).unwrap_or_default(),
        })
    }

    /// The exchanges after a name that the caller may describe.
    pub(super) fn visible_exchanges(
        &self,
        caller: &GrpcCaller,
        vhost: &str,
        after: Option<Arc<str>>,
    ) -> impl Iterator<Item = ExchangeDefinition> {
        let all = scan::<ExchangeDefinition>(
            &self.queues,
            after,
            move |known, after| {
                known
                    .exchanges(vhost, after)
                    .take(SCAN_STEP)
                    .cloned()
                    .collect()
            },
            |exchange| &exchange.path.name,
        );
        all.filter(move |one| caller.identity.may_exchange(Operation::Describe, &one.path))
    }
}

/// Reads an exchange, and checks the rights to create it.
pub(super) fn allowed_exchange(
    caller: &GrpcCaller,
    vhost: &str,
    given: v1::ExchangeInfo,
) -> Result<ExchangeDefinition, v1::Error> {
    let exchange = definition(vhost, given)?;
    let path = &exchange.path;
    caller.require(|who| who.check_exchange(Operation::Create, path))?;
    // An alternate exchange routes as a binding does, so it needs a binding's rights.
    let alternate = exchange.arguments.get("alternate-exchange");
    if let Some(alternate) = alternate.as_ref().and_then(FieldValue::as_str) {
        let alternate = amqp_fields::exchange_path(&path.vhost, alternate)?;
        caller.require(|who| who.check_exchange(Operation::Read, path))?;
        caller.require(|who| who.check_exchange(Operation::Write, &alternate))?;
    }
    Ok(exchange)
}

fn definition(vhost: &str, given: v1::ExchangeInfo) -> Result<ExchangeDefinition, InvalidField> {
    amqp_fields::name("exchange.name", &given.name)?;
    amqp_fields::check_new_name("exchange.name", &given.name)?;
    let kind = match given.r#type.as_str() {
        "" => ExchangeKind::Direct,
        name => ExchangeKind::from_name(name).ok_or_else(|| {
            let [others @ .., last] = ExchangeKind::ALL.map(ExchangeKind::name);
            let expected = format!("{} or {last}", others.join(", "));
            InvalidField::new("exchange.type", name.escape_debug(), expected)
        })?,
    };
    Ok(ExchangeDefinition {
        path: amqp_fields::exchange_path(vhost, &given.name)?,
        kind,
        is_durable: !given.transient,
        is_auto_delete: given.auto_delete,
        is_internal: given.internal,
        arguments: amqp_fields::read_table("exchange.arguments", given.arguments)?,
    })
}

fn info(exchange: &ExchangeDefinition) -> v1::ExchangeInfo {
    v1::ExchangeInfo {
        name: exchange.path.name.to_string(),
        r#type: exchange.kind.name().to_owned(),
        transient: !exchange.is_durable,
        auto_delete: exchange.is_auto_delete,
        internal: exchange.is_internal,
        arguments: amqp_fields::show_table(&exchange.arguments),
    }
}

/// An exchange's name in the audit log.
pub(super) fn audited(path: &ExchangePath) -> String {
    format!("exchange {:?} in vhost {:?}", path.name, path.vhost)
}
