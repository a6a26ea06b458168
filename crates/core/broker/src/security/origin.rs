//! Where a client connects from.

use std::net::{IpAddr, Ipv6Addr};

use model::access::ClientCertificate;

/// What a listener knows about a connection before any login.
#[derive(Clone, Debug)]
pub struct ClientOrigin {
    /// `kafka`, `amqp`, `grpc` or `http`.
    pub listener: &'static str,
    /// The client's address.
    pub host: IpAddr,
    /// Whether the connection uses TLS.
    pub is_encrypted: bool,
    /// What the client's verified certificate names.
    pub certificate: Option<ClientCertificate>,
}

/// The address under which a host's share of a limit is counted. An IPv6 host may own a whole /64.
pub(super) fn network_of(host: IpAddr) -> IpAddr {
    match host.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() & (u128::MAX << 64)).into(),
        address @ IpAddr::V4(_) => address,
    }
}
