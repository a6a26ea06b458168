//! The broker's Kafka protocol listener. Kafka clients need only a new address.
//!
//! ```text
//! KafkaProtocolListener::serve ── one connection
//!   ├─ frames     reads requests within a memory budget
//!   ├─ login      who the client is: its certificate, or SASL
//!   ├─ handlers   one module per Kafka API
//!   └─ send       responses, in the order of the requests; records go from the page cache to the socket
//! share_sessions ── what the members of share groups fetch from this broker
//! rights  ── what each API requires of its caller
//! failure ── maps broker errors to Kafka error codes
//! ```
//! As in Kafka, a connection's requests are handled one at a time. Only produce requests are pipelined: their batches
//! are submitted before earlier responses are sent.

mod call;
mod closed;
mod connection;
mod failure;
mod forward;
mod frames;
mod handlers;
mod listener;
mod load;
mod login;
mod memory;
mod meters;
mod nodes;
mod numbers;
mod patience;
mod reply;
mod rights;
mod self_probe;
mod send;
mod settings;
mod share_sessions;

pub use listener::KafkaProtocolListener;
pub use memory::KafkaMemory;
pub use self_probe::AddressProbeError;
pub use settings::KafkaListenerSettings;
