//! The gRPC services that administer a cluster. No batch passes through them.
//!
//! ```text
//! routes ── these services, those of `grpc-api`, health, reflection
//!   ├─ exchange   AMQP's exchanges, bindings, vhosts, policies, connections
//!   ├─ topic      topics, partitions, deleting records
//!   ├─ cluster    the cluster, its brokers, where partitions are
//!   ├─ monitor    sizes, rates, lag and findings, from every broker's samples
//!   ├─ schema     the schema registry; decoding and encoding records
//!   ├─ transform  transforms
//!   └─ security   users, tokens, rules, quotas, the report
//! ```

mod cluster;
mod exchange;
#[doc(hidden)]
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod health;
mod monitor;
mod routes;
mod schema;
mod security;
mod topic;
mod transform;

pub use health::{LIVENESS, SERVICES, STARTUP, set_serving, set_started};
pub use monitor::{GroupLag, GrpcMonitor};
pub use routes::{GrpcApi, routes};
