//! Vhosts and policies. The table in `access` has checked the caller's right on the cluster, except
//! where a tag can take its place.

use std::sync::Arc;

use broker::AmqpAccount;
use grpc_api::access::GrpcCaller;
use grpc_api::amqp_fields;
use grpc_api::queue::listing::{refresh_vhost, unknown_vhost};
use model::access::{Operation, Resource, UserTag};
use queue_service::{QueueRights, TopologyChange, TopologyPolicy, VhostSettings};
use rpc::{InvalidField, Reason, v1};

use super::ExchangeService;
use crate::security::not_changed;

impl ExchangeService {
    pub(super) async fn add_vhost(
        &self,
        caller: &GrpcCaller,
        request: v1::CreateVhostRequest,
    ) -> Result<v1::CreateVhostResponse, v1::Error> {
        let name = amqp_fields::name("name", &request.name)?;
        let description = format!("created vhost {name:?}");
        let change = TopologyChange::CreateVhost(name.into());
        let created = self.change(caller, description, change).await?;
        Ok(v1::CreateVhostResponse { created })
    }

    pub(super) async fn change_vhost(
        &self,
        caller: &GrpcCaller,
        request: v1::ConfigureVhostRequest,
    ) -> Result<v1::ConfigureVhostResponse, v1::Error> {
        let vhost = amqp_fields::vhost(&request.vhost)?;
        let given = request.options.unwrap_or_default();
        let kind = given.default_queue_type.as_str();
        if !matches!(kind, "" | "classic" | "quorum") {
            let found = kind.escape_debug();
            return Err(InvalidField::new("default_queue_type", found, "classic or quorum").into());
        }
        let settings = VhostSettings {
            has_quorum_default: kind == "quorum",
            description: given.description,
            tags: given.tags,
        };
        let description = format!("configured vhost {vhost:?}");
        let change = TopologyChange::ConfigureVhost(vhost, settings);
        let changed = self.change(caller, description, change).await?;
        Ok(v1::ConfigureVhostResponse { changed })
    }

    pub(super) async fn remove_vhost(
        &self,
        caller: &GrpcCaller,
        request: v1::DeleteVhostRequest,
    ) -> Result<v1::DeleteVhostResponse, v1::Error> {
        let name = amqp_fields::name("name", &request.name)?;
        let description = format!("deleted vhost {name:?}");
        let change = TopologyChange::DeleteVhost(name.into());
        let existed = self.change(caller, description, change).await?;
        // Also if it is gone already, so that a repeated call finishes an interrupted one.
        let cleared = self.broker.clear_permissions(&caller.identity, name).await;
        cleared.map_err(not_changed)?;
        match existed {
            true => Ok(v1::DeleteVhostResponse {}),
            false => Err(unknown_vhost(name)),
        }
    }

    pub(super) async fn vhosts(
        &self,
        caller: &GrpcCaller,
        _: v1::ListVhostsRequest,
    ) -> Result<v1::ListVhostsResponse, v1::Error> {
        let manages = |account: &AmqpAccount| account.has_tag(UserTag::Management);
        caller.require(|who| {
            who.check_or_permitted(Operation::Describe, Resource::CLUSTER, &manages)
        })?;
        let refreshed = self.queues.refresh_topology().await;
        refreshed.map_err(rpc_errors::queue)?;
        let mut vhosts: Vec<String> = self
            .queues
            .topology(|known| known.vhosts().map(ToString::to_string).collect());
        if !caller.identity.may(Operation::Describe, Resource::CLUSTER) {
            let account = caller.identity.amqp_account().unwrap_or_default();
            vhosts.retain(|name| account.permissions.contains_key(name));
            caller.check_still_admitted()?;
        }
        let options = vhosts.iter().filter_map(|name| {
            let settings = self
                .queues
                .topology(|known| known.vhost_settings(name).cloned())?;
            (settings != VhostSettings::default()).then(|| (name.clone(), show_settings(settings)))
        });
        let options = options.collect();
        Ok(v1::ListVhostsResponse { vhosts, options })
    }

    pub(super) async fn put_policy(
        &self,
        caller: &GrpcCaller,
        request: v1::SetPolicyRequest,
    ) -> Result<v1::SetPolicyResponse, v1::Error> {
        let policy = allowed_policy(caller, &request.vhost, request.policy.unwrap_or_default())?;
        self.check_replacing(caller, &policy.vhost, &policy.name)
            .await?;
        let description = format!("set policy {:?} in vhost {:?}", policy.name, policy.vhost);
        let change = TopologyChange::SetPolicy(policy);
        self.change(caller, description, change).await?;
        Ok(v1::SetPolicyResponse {})
    }

    pub(super) async fn remove_policy(
        &self,
        caller: &GrpcCaller,
        request: v1::DeletePolicyRequest,
    ) -> Result<v1::DeletePolicyResponse, v1::Error> {
        let vhost = amqp_fields::vhost(&request.vhost)?;
        caller.require(|who| who.check_policies(Operation::Alter, &vhost))?;
        let name: Arc<str> = amqp_fields::name("name", &request.name)?.into();
        self.check_replacing(caller, &vhost, &name).await?;
        let description = format!("deleted policy {name:?} in vhost {vhost:?}");
        let unknown = format!("no policy '{name}' in vhost '{vhost}'");
        let change = TopologyChange::DeletePolicy { vhost, name };
        match self.change(caller, description, change).await? {
            true => Ok(v1::DeletePolicyResponse {}),
            false => Err(v1::Error::new(Reason::UnknownPolicy, unknown)),
        }
    }

    /// A policymaker may not change or delete a policy that applies to a window.
    async fn check_replacing(
        &self,
        caller: &GrpcCaller,
        vhost: &str,
        policy: &str,
    ) -> Result<(), v1::Error> {
        if caller.identity.may(Operation::Alter, Resource::CLUSTER) {
            return Ok(());
        }
        refresh_vhost(&self.queues, vhost).await?;
        let has_window = self.queues.topology(|known| {
            known
                .topic_queues()
                .any(|it| &*it.path().vhost == vhost && it.policy.as_deref() == Some(policy))
        });
        match has_window {
            true => caller.check_now(Operation::Alter, Resource::CLUSTER),
            false => Ok(()),
        }
    }

    pub(super) async fn policies(
        &self,
        caller: &GrpcCaller,
        request: v1::ListPoliciesRequest,
    ) -> Result<v1::ListPoliciesResponse, v1::Error> {
        let vhost = amqp_fields::vhost(&request.vhost)?;
        caller.require(|who| who.check_policies(Operation::Describe, &vhost))?;
        refresh_vhost(&self.queues, &vhost).await?;
        let info = |policy: TopologyPolicy| v1::PolicyInfo {
            name: policy.name.to_string(),
            pattern: policy.pattern,
            apply_to: policy.apply_to,
            priority: policy.priority,
            definition: amqp_fields::show_table(&policy.definition),
        };
        let (policies, kept_from_topics) = self.queues.topology(|known| {
            (
                known.policies(&vhost),
                known.policies_kept_from_topics(&vhost),
            )
        });
        let policies = policies.into_iter().map(info).collect();
        Ok(v1::ListPoliciesResponse {
            policies,
            kept_from_topics,
        })
    }
}

fn show_settings(settings: VhostSettings) -> v1::VhostOptions {
    let kind = match settings.has_quorum_default {
        true => "quorum",
        false => "classic",
    };
    v1::VhostOptions {
        description: settings.description,
        tags: settings.tags,
        default_queue_type: kind.to_owned(),
    }
}

/// Reads a policy, and checks the rights to set it.
pub(super) fn allowed_policy(
    caller: &GrpcCaller,
    vhost: &str,
    given: v1::PolicyInfo,
) -> Result<TopologyPolicy, v1::Error> {
    let vhost = amqp_fields::vhost(vhost)?;
    caller.require(|who| who.check_policies(Operation::Alter, &vhost))?;
    let apply_to = match amqp_fields::short_text("policy.apply_to", &given.apply_to)? {
        "" => "all",
        apply_to => apply_to,
    };
    let mut policy = TopologyPolicy {
        vhost,
        name: amqp_fields::name("policy.name", &given.name)?.into(),
        pattern: given.pattern,
        apply_to: apply_to.to_owned(),
        priority: given.priority,
        definition: amqp_fields::read_table("policy.definition", given.definition)?,
    };
    caller.require(|who| who.check_set_policy(&mut policy))?;
    Ok(policy)
}
