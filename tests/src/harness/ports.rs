//! Allocates ports before brokers bind them, since each broker needs its peers' ports, and holds those of stopped ones.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicU32, Ordering};

use tokio::net::TcpSocket;

/// Below the range that the system takes ports of outgoing connections from.
const FIRST: u32 = 12_000;
const COUNT: u32 = 20_000;

/// Test processes that run at the same time begin far from each other.
const APART: u32 = 331;

static NEXT: AtomicU32 = AtomicU32::new(0);

/// A free loopback port that this process has not returned before.
pub fn free_port() -> u16 {
    let begin = std::process::id().wrapping_mul(APART);
    for _ in 0..COUNT {
        let offset = begin.wrapping_add(NEXT.fetch_add(1, Ordering::Relaxed));
        let port = u16::try_from(FIRST + offset % COUNT).expect("the range ends below 65536");
        // Without `SO_REUSEADDR`, so that a held port counts as taken.
        let probe = TcpSocket::new_v4().expect("a socket");
        if probe.bind((Ipv4Addr::LOCALHOST, port).into()).is_ok() {
            return port;
        }
    }
    panic!("every port from {FIRST} on is taken");
}

/// Keeps the system from giving an address to another test. Connections are refused, and a broker that names it can bind it.
pub(super) fn hold(address: &str) -> Option<TcpSocket> {
    let socket = TcpSocket::new_v4().ok()?;
    socket.set_reuseaddr(true).ok()?;
    socket.bind(address.parse().ok()?).ok()?;
    Some(socket)
}
