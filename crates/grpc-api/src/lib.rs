//! The broker's public gRPC API.
//!
//! ```text
//! routes ── the services, health, reflection; bulk ── their bulk calls, without copies
//!   ├─ producer   session: batches in, results out in order ◀── unary calls and streams alike
//!   ├─ consumer   fetch, subscribe, list offsets; plain: stored batches to records
//!   ├─ group      consumer groups, at their coordinators
//!   ├─ queue      work queues: sending, leases, dead letters
//!   ├─ exchange   AMQP's exchanges, bindings, vhosts, policies, connections
//!   ├─ topic      topics, partitions, deleting records
//!   ├─ cluster    the cluster, its brokers, where partitions are
//!   ├─ monitor    sizes, rates, lag and findings, from every broker's samples
//!   └─ security   users, tokens, rules, quotas, the report
//! access ── around every service: the caller, its rights and its quotas
//! forward ── forwards requests to leaders, one hop at most
//! failure ── maps broker errors to gRPC reasons
//! ```
//! The crate translates between protobuf and broker types. It binds no socket and does not know Kafka's protocol.

mod access;
mod amqp_fields;
mod broken_message;
mod bulk;
mod cluster;
mod codec_jobs;
mod consumer;
mod deadline;
mod exchange;
mod failure;
mod forward;
#[doc(hidden)]
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod group;
mod health;
mod meters;
mod monitor;
mod permit_body;
mod producer;
mod queue;
mod routes;
mod security;
mod served;
mod settings;
mod stop;
mod topic;
mod transport;

pub use access::GrpcOrigin;
pub use health::{LIVENESS, SERVICES, STARTUP, set_serving, set_started};
pub use monitor::{GroupLag, GrpcMonitor};
pub use routes::{GrpcApi, routes};
pub use settings::GrpcApiSettings;
pub use stop::StreamStopper;
pub use transport::tuned;
