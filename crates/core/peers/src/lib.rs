//! Connections between brokers: request transport for Raft groups, discovery, leader gossip and cluster bootstrap.
//!
//! - [`Peers`] is the interface through which a group calls its replicas on other brokers. [`PeerNetwork`] implements
//!   it over gRPC and [`NoPeers`] for a single broker. The real and the simulated transport run one conformance suite.
//! - [`AddressBook`] holds peer addresses; [`LeaderTable`] holds the gossip about leaders and load.
//! - With a cluster key, streams use TLS and each `Hello` must name the broker of its certificate.
//! - [`form`] founds a cluster or joins an existing one.
//!
//! The crate does not know Raft's logic, the log or the metadata's format, and stores nothing on disk. Payloads are
//! opaque bytes; a [`RequestKind`] only determines how a request is queued and which peers may send or receive it. The
//! caller supplies the rest through [`GroupInbox`], [`PeerPolicy`], [`JoinCodec`] and [`PromiseStore`].
//!
//! ```text
//! group ──call──▶ Peers ══ one queue per peer, bounded in bytes ══▶ Peers ──deliver──▶ GroupInbox
//!       ◀─────────────────────── reply, in any order ───────────────────── ReplySlot ──┘
//! ```

mod accept;
mod address_book;
mod admission;
mod authentication;
mod call_error;
mod closed;
#[doc(hidden)]
#[cfg(feature = "testing")]
pub mod conformance;
mod dial;
mod discovery;
pub mod forming;
mod hello;
mod inboxes;
mod leader_table;
mod link;
mod membership;
mod network;
mod no_peers;
mod outbox;
mod queue;
mod replies;
mod reply_slot;
mod request;
mod roster;
mod settings;
mod stats;
mod stream;
mod transport;
pub mod wakes;
mod wire;

pub use address_book::{AddressBook, RegisteredBroker};
pub use call_error::PeerCallError;
pub use forming::{FormError, JoinCodec, announce, form};
pub use hello::{Hello, PEER_FORMAT, PeerPolicy};
pub use inboxes::Inboxes;
pub use leader_table::{
    GossipedLoad, GroupLeadership, LeaderTable, ReportedLeadership, ReportedLoad,
};
pub use membership::{ClusterMembership, MembershipStatus, Promise, PromiseStore};
pub use network::PeerNetwork;
pub use no_peers::NoPeers;
pub use reply_slot::{ReplyOutcome, ReplySlot};
pub use request::{PeerReply, PeerRequest, RequestKind};
pub use roster::KnownPeer;
pub use settings::{PeerLimits, PeerSettings, Seeds};
pub use stats::PeerStats;
pub use transport::{Called, GroupInbox, Peers, Registration, Replied};
