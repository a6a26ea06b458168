//! The interface between a broker and the services built on it, such as the queues.
//!
//! A service is a crate that depends on this one. It owns an `Arc<Broker>`, and registers with the [`StartingBroker`]
//! what the broker runs or watches for it. The broker holds no strong reference to a service, except in its tasks.

mod logs;
mod peer_calls;
mod resources;
mod state_group;
mod validation;

use std::ops::RangeInclusive;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use model::TopicName;
use replication::{AttachedMachine, PeerService, StateMachine};
use tokio::time::Instant;

use crate::Broker;
pub(crate) use logs::register_log_calls;
pub use logs::{AppendTerms, LogAddress, LogBound, LogCallError, LogExcerpt};
pub(crate) use peer_calls::PeerCallRouter;
pub(crate) use state_group::AnyStateGroup;
pub use state_group::{StateGroupFounding, StateGroupSlot};
pub use validation::BatchValidator;

/// A task of a service. It must end once [`Broker::wait_for_shutdown`] returns.
pub type ServiceTask = BoxFuture<'static, ()>;

/// What a service does before the broker transfers its leaderships. It must end by the given deadline.
pub type LeaveHook = Box<dyn Fn(Instant) -> BoxFuture<'static, ()> + Send + Sync>;

/// Names the ordinary topics that a service has created for its own use. The broker calls it every second.
pub(crate) type ServiceTopicList = Box<dyn Fn() -> Vec<TopicName> + Send + Sync>;

/// A broker whose metadata is open, but no partition yet. Services register here, before [`StartingBroker::start`].
pub struct StartingBroker {
    pub(crate) broker: Arc<Broker>,
    pub(crate) services: RegisteredServices,
    /// Spawned before the broker joins its cluster.
    pub(crate) openers: Vec<ServiceTask>,
    /// Spawned once the partitions are open.
    pub(crate) tasks: Vec<ServiceTask>,
    pub(crate) peer_calls: PeerCallRouter,
}

/// What a running broker keeps of its services.
#[derive(Default)]
pub(crate) struct RegisteredServices {
    pub(crate) state_groups: Vec<Arc<dyn AnyStateGroup>>,
    pub(crate) leave_hooks: Vec<LeaveHook>,
    pub(crate) growing_topics: Vec<ServiceTopicList>,
    pub(crate) validator: Option<std::sync::Weak<dyn BatchValidator>>,
}

impl StartingBroker {
    /// The broker, which a service may keep. It serves no requests until it has started.
    pub fn broker(&self) -> &Arc<Broker> {
        &self.broker
    }

    /// Adds a state group and the task that opens it. The broker keeps the group's members equal to the metadata
    /// group's, gossips its leader, transfers its leadership before a shutdown, and is ready only while the group
    /// serves.
    pub fn add_state_group<M: StateMachine>(
        &mut self,
        slot: &Arc<StateGroupSlot<M>>,
        opener: ServiceTask,
    ) {
        self.services.state_groups.push(slot.clone());
        self.openers.push(opener);
    }

    /// Makes `M` the machine that applies the commands in partitions' logs. A broker has one such type.
    pub fn attach_to_logs<M: AttachedMachine + Default>(&mut self) {
        self.broker.replication.attach::<M>();
    }

    /// Adds a task that runs from the time that the partitions are open. A shutdown waits for it.
    pub fn add_task(&mut self, task: ServiceTask) {
        self.tasks.push(task);
    }

    /// Routes each peer call whose head starts with one of `first_bytes` to `service`.
    pub fn add_peer_calls(
        &mut self,
        first_bytes: RangeInclusive<u8>,
        service: Arc<dyn PeerService>,
    ) {
        self.peer_calls.add(first_bytes, service);
    }

    /// Lets these topics get three replicas once there are three brokers, as the internal topics do.
    pub fn add_growing_topics(&mut self, list: ServiceTopicList) {
        self.services.growing_topics.push(list);
    }

    /// Adds a step of [`Broker::leave`] that runs while the partitions still have their leaders.
    pub fn add_leave_hook(&mut self, hook: LeaveHook) {
        self.services.leave_hooks.push(hook);
    }
}
