//! Says what creating definitions would do, by the checks of the calls that create them.

use grpc_api::access::GrpcCaller;
use grpc_api::amqp_fields;
use grpc_api::queue::check_not_exclusive;
use grpc_api::queue::definitions::allowed_declaration;
use model::access::{Operation, Resource};
use queue_service::{BindingTarget, QueueRights, TopologyChange, TopologyRehearsal};
use rpc::{InvalidField, v1};
use tokio::task::coop::consume_budget;

use super::ExchangeService;
use super::bindings::allowed_binding;
use super::definitions::allowed_exchange;
use super::vhosts::allowed_policy;

const DEFINITIONS_MAX: usize = 10_000;

/// Whether the definition would be created.
type DefinitionCheck = Result<bool, v1::Error>;

impl ExchangeService {
    pub(super) async fn rehearse(
        &self,
        caller: &GrpcCaller,
        request: v1::CheckDefinitionsRequest,
    ) -> Result<v1::CheckDefinitionsResponse, v1::Error> {
        let vhost = amqp_fields::vhost(&request.vhost)?;
        let count = request.policies.len()
            + request.exchanges.len()
            + request.queues.len()
            + request.bindings.len();
        if count > DEFINITIONS_MAX {
            let expected = format!("at most {DEFINITIONS_MAX}");
            return Err(InvalidField::new("definitions", count, expected).into());
        }
        (self.queues.refresh_topology().await).map_err(rpc_errors::queue)?;
        let rehearsal = &mut TopologyRehearsal::default();
        let may_alter = || caller.require(|who| who.check(Operation::Alter, Resource::CLUSTER));
        let mut checks = vec![
            match self.queues.topology(|known| known.has_vhost(&vhost)) {
                true => Ok(false),
                false => may_alter().and_then(|()| {
                    self.try_out(rehearsal, TopologyChange::CreateVhost(vhost.clone()))
                }),
            },
        ];
        for given in request.policies {
            let policy = allowed_policy(caller, &vhost, given);
            checks
                .push(policy.and_then(|it| self.try_out(rehearsal, TopologyChange::SetPolicy(it))));
            // Compiling a pattern takes long.
            tokio::task::yield_now().await;
        }
        for given in request.exchanges {
            let change =
                allowed_exchange(caller, &vhost, given).map(TopologyChange::DeclareExchange);
            checks.push(change.and_then(|change| self.try_out(rehearsal, change)));
            consume_budget().await;
        }
        for given in request.queues {
            checks.push(self.try_queue(rehearsal, caller, &vhost, given).await);
            consume_budget().await;
        }
        for given in request.bindings {
            checks.push(self.try_binding(rehearsal, caller, &vhost, given));
            consume_budget().await;
        }
        let verdicts = checks.into_iter().map(|check| v1::DefinitionVerdict {
            created: matches!(check, Ok(true)),
            error: check.err(),
        });
        let verdicts = verdicts.collect();
        Ok(v1::CheckDefinitionsResponse { verdicts })
    }

    fn try_out(
        &self,
        rehearsal: &mut TopologyRehearsal,
        change: TopologyChange,
    ) -> DefinitionCheck {
        let created = self.queues.topology(|real| rehearsal.create(real, change));
        created.map_err(rpc_errors::topology)
    }

    async fn try_queue(
        &self,
        rehearsal: &mut TopologyRehearsal,
        caller: &GrpcCaller,
        vhost: &str,
        mut given: v1::CreateQueueRequest,
    ) -> DefinitionCheck {
        if !given.vhost.is_empty() && given.vhost != vhost {
            let found = given.vhost.escape_debug();
            return Err(InvalidField::new("queues.vhost", found, "the request's vhost").into());
        }
        given.vhost = vhost.to_owned();
        let (declaration, _) = allowed_declaration(&self.queues, caller, given)?;
        let created = self.queues.rehearse_queue(rehearsal, &declaration).await;
        created.map_err(rpc_errors::queue)
    }

    fn try_binding(
        &self,
        rehearsal: &mut TopologyRehearsal,
        caller: &GrpcCaller,
        vhost: &str,
        given: v1::BindingInfo,
    ) -> DefinitionCheck {
        let binding = allowed_binding(caller, vhost, Some(given))?;
        if let BindingTarget::Queue(name) = &binding.target
            && let Some(queue) = (self.queues).topology(|real| rehearsal.queue(real, vhost, name))
        {
            caller.require(|who| who.check_queue_topic(Operation::Write, &queue))?;
            check_not_exclusive(&queue)?;
        }
        self.try_out(rehearsal, TopologyChange::Bind(binding))
    }
}
