//! The cluster key, certificates, and sockets that speak TLS or plain TCP on one port.
//!
//! - [`ClusterKey`] holds the certificate authorities (CAs) that all brokers share. Each broker issues its own
//!   certificate from it, and no other CA can make a broker.
//! - [`BrokerTls`] loads and reloads the files, accepts connections and dials other brokers.
//! - [`Socket`] is the resulting connection.
//!
//! The crate knows no application protocol, no users and no rules: it reports whose certificate the other end showed.

mod broker_tls;
mod cluster_key;
mod configs;
mod error;
mod files;
mod handshake;
mod identity;
mod operator;
mod pem;
mod plain_sockets;
mod socket;

pub use broker_tls::BrokerTls;
pub use cluster_key::{BROKER_NAME, ClusterKey};
pub use error::TlsError;
pub use files::TlsSettings;
pub use plain_sockets::ClosedKnowledge;
pub use socket::{DetachedSocket, Socket};
