//! Adds, removes and lists bindings.

mod position;

use std::iter;
use std::sync::Arc;

use grpc_api::access::GrpcCaller;
use grpc_api::queue::check_not_exclusive;
use grpc_api::queue::listing::{first_page, refresh_vhost};
use grpc_api::{amqp_fields, page};
use model::access::Operation;
use queue_service::{
    BindingStart, BindingTarget, ExchangeBinding, ExchangePath, QueuePath, QueueRights, Topology,
    TopologyChange,
};
use rpc::{InvalidField, v1};

use super::ExchangeService;
use super::definitions::audited;
use position::BindingPosition;

/// How many bindings are copied under one lock of the topology.
const BINDINGS_AT_ONCE: usize = 512;

type NextBindings = fn(&Topology, &str, &mut Option<BindingStart>, usize) -> Vec<ExchangeBinding>;

impl ExchangeService {
    pub(super) async fn add_binding(
        &self,
        caller: &GrpcCaller,
        request: v1::BindRequest,
    ) -> Result<v1::BindResponse, v1::Error> {
        let binding = allowed_binding(caller, &request.vhost, request.binding)?;
        if let BindingTarget::Queue(name) = &binding.target {
            let path = queue_in(&binding.source.vhost, name);
            let queue = self.queues.find_queue(&path).await;
            let queue = queue.map_err(rpc_errors::queue)?;
            caller.require(|who| who.check_queue_topic(Operation::Write, &queue))?;
            check_not_exclusive(&queue)?;
        }
        let description = format!("bound {}", described(&binding));
        let change = TopologyChange::Bind(binding);
        let created = self.change(caller, description, change).await?;
        Ok(v1::BindResponse { created })
    }

    pub(super) async fn remove_binding(
        &self,
        caller: &GrpcCaller,
        request: v1::UnbindRequest,
    ) -> Result<v1::UnbindResponse, v1::Error> {
        let binding = allowed_binding(caller, &request.vhost, request.binding)?;
        if let BindingTarget::Queue(name) = &binding.target {
            let path = queue_in(&binding.source.vhost, name);
            // A missing queue has no binding, which is no error.
            if let Ok(queue) = self.queues.find_queue(&path).await {
                check_not_exclusive(&queue)?;
            }
        }
        let description = format!("unbound {}", described(&binding));
        let change = TopologyChange::Unbind(binding);
        let removed = self.change(caller, description, change).await?;
        Ok(v1::UnbindResponse { removed })
    }

    pub(super) async fn binding_page(
        &self,
        caller: &GrpcCaller,
        request: v1::ListBindingsRequest,
    ) -> Result<v1::ListBindingsResponse, v1::Error> {
        caller.check_admitted()?;
        let vhost = amqp_fields::vhost(&request.vhost)?;
        let size = page::size(request.page_size)?;
        let target = request.destination.map(read_target).transpose()?;
        let after =
            page::position(&request.page_token, BindingPosition::parse)?.unwrap_or_default();
        refresh_vhost(&self.queues, &vhost).await?;
        let source = request.source.as_deref();
        let visible = self.bindings_by_source(caller, &vhost, source, target.as_ref(), &after);
        let unlisted = visible.skip_while(|one| BindingPosition::of(one) <= after);
        let (bindings, has_more) = first_page(unlisted, size, |one| &one.arguments);
        caller.check_still_admitted()?;
        let last = bindings.last().filter(|_| has_more);
        let token = last.map(|last| page::token(&BindingPosition::of(last)));
        Ok(v1::ListBindingsResponse {
            bindings: bindings.iter().map(info).collect(),
            next_page_token: token.unwrap_or_default(),
        })
    }

    /// The matching bindings that the caller may see, from about `after` on.
    fn bindings_by_source<'a>(
        &'a self,
        caller: &'a GrpcCaller,
        vhost: &'a Arc<str>,
        source: Option<&'a str>,
        target: Option<&BindingTarget>,
        after: &'a BindingPosition,
    ) -> impl Iterator<Item = ExchangeBinding> + use<'a> {
        let first = &after.source;
        let from = move |name: Arc<str>| {
            let start = match name == *first {
                true => after.start(),
                false => BindingStart::of_source(name),
            };
            self.in_steps(vhost, start, Topology::next_bindings_from)
        };
        let found: Box<dyn Iterator<Item = ExchangeBinding> + 'a> = match (source, target) {
            (_, Some(target)) => {
                let target = target.clone();
                let start = BindingStart {
                    target,
                    ..after.start()
                };
                Box::new(self.in_steps(vhost, start, Topology::next_bindings_to))
            }
            (Some(source), None) => Box::new(from(source.into())),
            (None, None) => {
                let later = self.visible_exchanges(caller, vhost, Some(Arc::clone(first)));
                let sources = iter::once(Arc::clone(first)).chain(later.map(|one| one.path.name));
                Box::new(sources.flat_map(from))
            }
        };
        found.filter(move |one| {
            one.source.name >= *first
                && source.is_none_or(|source| *one.source.name == *source)
                && may_see(caller, &one.source, &one.target)
        })
    }

    /// The bindings from `start` on, in the order of their positions.
    fn in_steps<'a>(
        &'a self,
        vhost: &'a str,
        start: BindingStart,
        next: NextBindings,
    ) -> impl Iterator<Item = ExchangeBinding> + use<'a> {
        let mut start = Some(start);
        let steps = iter::from_fn(move || {
            let mut step =
                (self.queues).topology(|known| next(known, vhost, &mut start, BINDINGS_AT_ONCE));
            step.sort_by_cached_key(BindingPosition::of);
            (!step.is_empty()).then_some(step)
        });
        steps.flatten()
    }
}

/// Whether a response may show that an exchange routes to this target.
pub(super) fn may_see(caller: &GrpcCaller, source: &ExchangePath, target: &BindingTarget) -> bool {
    let (who, vhost, describe) = (&caller.identity, &source.vhost, Operation::Describe);
    who.may_exchange(describe, source)
        && match target {
            BindingTarget::Queue(name) => who.may_queue(describe, &queue_in(vhost, name)),
            BindingTarget::Exchange(name) => who.may_exchange(describe, &exchange_in(vhost, name)),
        }
}

/// Reads a binding, and checks for Write on its destination and Read on its source.
pub(super) fn allowed_binding(
    caller: &GrpcCaller,
    vhost: &str,
    given: Option<v1::BindingInfo>,
) -> Result<ExchangeBinding, v1::Error> {
    let given = given.ok_or_else(|| InvalidField::missing("binding", "a binding"))?;
    let binding = ExchangeBinding {
        source: amqp_fields::exchange_path(vhost, &given.source)?,
        target: read_target(given.destination.unwrap_or_default())?,
        key: amqp_fields::short_text("binding.key", &given.key)?.into(),
        arguments: amqp_fields::read_table("binding.arguments", given.arguments)?,
    };
    let (vhost, write) = (&binding.source.vhost, Operation::Write);
    caller.require(|who| match &binding.target {
        BindingTarget::Queue(name) => who.check_bind_queue(&queue_in(vhost, name).resource_name()),
        BindingTarget::Exchange(name) => who.check_exchange(write, &exchange_in(vhost, name)),
    })?;
    caller.require(|who| who.check_exchange(Operation::Read, &binding.source))?;
    Ok(binding)
}

pub(super) fn queue_in(vhost: &Arc<str>, name: &Arc<str>) -> QueuePath {
    let (vhost, name) = (Arc::clone(vhost), Arc::clone(name));
    QueuePath { vhost, name }
}

pub(super) fn exchange_in(vhost: &Arc<str>, name: &Arc<str>) -> ExchangePath {
    let (vhost, name) = (Arc::clone(vhost), Arc::clone(name));
    ExchangePath { vhost, name }
}

fn read_target(destination: v1::Destination) -> Result<BindingTarget, InvalidField> {
    let name = amqp_fields::name("destination.name", &destination.name)?.into();
    Ok(match destination.is_exchange {
        true => BindingTarget::Exchange(name),
        false => BindingTarget::Queue(name),
    })
}

pub(super) fn show_target(target: &BindingTarget) -> v1::Destination {
    let (BindingTarget::Queue(name) | BindingTarget::Exchange(name)) = target;
    v1::Destination {
        name: name.to_string(),
        is_exchange: matches!(target, BindingTarget::Exchange(_)),
    }
}

fn info(binding: &ExchangeBinding) -> v1::BindingInfo {
    v1::BindingInfo {
        source: binding.source.name.to_string(),
        destination: Some(show_target(&binding.target)),
        key: binding.key.to_string(),
        arguments: amqp_fields::show_table(&binding.arguments),
    }
}

/// A binding in the audit log.
fn described(binding: &ExchangeBinding) -> String {
    let (kind, name) = match &binding.target {
        BindingTarget::Queue(name) => ("queue", name),
        BindingTarget::Exchange(name) => ("exchange", name),
    };
    let (key, source) = (&binding.key, audited(&binding.source));
    format!("{kind} {name:?} with key {key:?} at {source}")
}
