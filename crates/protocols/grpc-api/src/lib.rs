//! The gRPC services of producers, consumers, groups and queues, and what they share with those of `grpc-admin`.
//!
//! ```text
//! routes ── the services; bulk ── their bulk calls, without copies
//!   ├─ producer   session: batches in, results out in order ◀── unary calls and streams alike
//!   ├─ consumer   fetch, subscribe, list offsets; plain: stored batches to records
//!   ├─ group      consumer groups, at their coordinators
//!   ├─ transaction  for producers and operators
//!   └─ queue      work queues: sending, leases, dead letters
//! access ── around every service: the caller, its rights and its quotas
//! forward ── forwards requests to leaders, one hop at most
//! failure ── maps broker errors to gRPC reasons
//! ```
//! The crate translates between protobuf and broker types. It binds no socket and does not know Kafka's protocol.

pub mod access;
pub mod amqp_fields;
mod broken_message;
mod bulk;
mod codec_jobs;
mod consumer;
pub mod deadline;
mod decoded_memory;
pub mod failure;
pub mod forward;
#[doc(hidden)]
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
pub mod group;
pub mod meters;
pub mod numbers;
pub mod page;
mod permit_body;
mod producer;
pub mod queue;
mod routes;
mod served;
mod settings;
mod stop;
pub mod transaction;
mod transport;

pub use access::GrpcOrigin;
pub use broken_message::ExplainBrokenMessages;
pub use routes::GuardedRoutes;
pub use settings::GrpcApiSettings;
pub use stop::StreamStopper;
pub use transport::tuned;
