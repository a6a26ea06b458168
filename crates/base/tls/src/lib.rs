//! The cluster key, certificates, and sockets that speak TLS or plain TCP on one port.
//!
//! - [`ClusterKey`] holds the certificate authorities (CAs) that all brokers share. Each broker issues its own
//!   certificate from it, and no other CA can make a broker.
//! - [`BrokerTls`] loads and reloads the files, accepts connections and dials other brokers.
//! - [`HttpsDialer`] dials a server outside the cluster.
//! - [`Socket`] is the resulting connection.
//!
//! The crate knows no application protocol, no users and no rules: it reports whose certificate the other end showed.

mod broker_tls;
mod certified_sockets;
mod client_failures;
mod cluster_key;
mod configs;
mod error;
mod files;
mod handshake;
mod https;
mod identity;
mod operator;
mod pem;
mod plain_sockets;
mod refusals;
mod socket;

pub use broker_tls::BrokerTls;
pub use cluster_key::{BROKER_NAME, ClusterKey};
pub use error::TlsError;
pub use files::TlsSettings;
pub use https::HttpsDialer;
pub use plain_sockets::ClosedKnowledge;
pub use refusals::RefusalLimiter;
pub use socket::{DetachedSocket, Socket};
