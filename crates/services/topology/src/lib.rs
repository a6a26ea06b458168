//! Virtual hosts, exchanges, queues, bindings and policies, and the router.
//!
//! [`Topology`] is a state machine that every broker replicates: a [`TopologyChange`] goes in, a [`TopologyAnswer`]
//! comes out. [`Topology::route`] turns an [`AmqpMessage`] into the records to write. The crate has no I/O and no
//! clock, and knows nothing of connections, rights or the messages in a queue.
//!
//! Every replica applies a change itself, so [`Topology::apply`] must decide as all releases do. Further rules run on
//! the broker that proposes, and restate a definition in terms that every replica knows: [`Topology::admit_queue`] and
//! [`TopologyPolicy::in_stored_form`].
//!
//! Rules and error texts follow RabbitMQ 4, because its clients depend on them.

#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod binding;
mod change;
mod equivalence;
mod error;
mod exchange;
mod format;
mod limits;
mod message;
mod path;
mod policy;
mod queue;
mod route;
mod selector;
mod share_group;
mod state;
mod topic_readers;
mod vhost;

pub use amqp_wire::{BasicProperties, FieldTable, FieldValue, RoutingKey};
pub use binding::{BindingStart, BindingTarget, ExchangeBinding};
pub use change::{TopologyAnswer, TopologyChange, TopologyOutcome};
pub use error::{TopologyError, TopologyErrorKind};
pub use exchange::ExchangeDefinition;
pub use format::{decode_topology_answer, encode_topology_answer};
pub use message::{AmqpMessage, IMPORT_HEADER, is_amqp_record_header};
pub use model::exchange::ExchangeKind;
pub use path::{DEFAULT_VHOST, ExchangePath, QueuePath};
pub use policy::TopologyPolicy;
pub use queue::admission::QueueAdmission;
pub use queue::arguments::parse_age;
pub use queue::storage::{QueueStorage, WantedStorage, WindowStart};
pub use queue::{ConnectionOwner, DeadLetterTarget, QueueDeclaration, QueueDefinition};
pub use route::RouteStep;
pub use route::publication::Publication;
pub use share_group::{
    SHARE_GROUP_CONFIGS, ShareGroupConfig, share_group_isolation, share_group_start,
};
pub use state::Topology;
pub use state::rehearsal::TopologyRehearsal;
pub use topic_readers::TopicReaders;
pub use vhost::VhostSettings;
