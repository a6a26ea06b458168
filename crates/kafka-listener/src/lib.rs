//! The broker's Kafka protocol listener. Kafka clients need only a new address.
//!
//! ```text
//! Listener::serve ── one connection
//!   ├─ frames     reads requests within a memory budget
//!   ├─ handlers   one module per Kafka API
//!   └─ send       responses, in the order of the requests; records go from the page cache to the socket
//! failure ── maps broker errors to Kafka error codes
//! ```
//! As in Kafka, a connection's requests are handled one at a time. Only produce requests are pipelined: their batches are
//! submitted before earlier responses are sent.

mod call;
mod closed;
mod connection;
mod failure;
mod frames;
mod handlers;
mod leads_back;
mod listener;
mod load;
mod meters;
mod nodes;
mod numbers;
mod pass_on;
mod reply;
mod room;
mod send;
mod settings;

pub use leads_back::LeadsElsewhere;
pub use listener::Listener;
pub use room::Room;
pub use settings::Settings;
