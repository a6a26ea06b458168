//! The broker's AMQP 0-9-1 listener. RabbitMQ's clients need only a new address.
//!
//! ```text
//! AmqpProtocolListener::serve ── one connection, one task
//!   ├─ handshake    protocol header, login, limits, vhost
//!   ├─ connection   reads frames, assembles messages, and queues both in each channel's inbox
//!   ├─ channel      one future per channel: its methods in order, confirms, deliveries
//!   └─ output       gathers the frames of all channels into few writes
//! fault ── maps broker errors to reply codes
//! ```
//! A channel that waits for the broker delays only itself, until the inboxes are full and reading stops. Where the
//! specification leaves a choice, the listener answers as RabbitMQ 4 does.

mod channel;
mod client;
mod connection;
mod declared;
mod fault;
mod handshake;
mod inbox;
mod input;
mod listener;
mod login;
mod memory;
mod meters;
mod output;
mod reply_to;
mod settings;
mod warnings;

pub use listener::AmqpProtocolListener;
pub use memory::AmqpMemory;
pub use settings::AmqpListenerSettings;
