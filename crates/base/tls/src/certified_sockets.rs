//! Tracks the connections whose other end has shown a certificate, so that removing a CA can cut them.

use std::io;
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use model::access::ClientCertificate;
use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, UnixTime};
use tokio::net::TcpStream;

use crate::configs::TlsConfigs;

/// The other end of one connection. Its socket owns it.
pub(crate) struct CertifiedEnd {
    pub(crate) owner: ClientCertificate,
    chain: Vec<CertificateDer<'static>>,
    /// The chain is verified again for this time: a connection between brokers may outlast their certificates.
    verified_at: UnixTime,
    /// A second descriptor, whose shutdown ends an idle connection. Only brokers have one, because it would double the
    /// open files of clients: their connections end at the next read or write.
    duplicate: Option<std::net::TcpStream>,
    is_cut: AtomicBool,
}

impl CertifiedEnd {
    pub(crate) fn new(
        tcp: &TcpStream,
        owner: ClientCertificate,
        chain: Vec<CertificateDer<'static>>,
        verified_at: UnixTime,
    ) -> io::Result<Arc<Self>> {
        let duplicate = match owner {
            ClientCertificate::Broker(_) => Some(tcp.as_fd().try_clone_to_owned()?.into()),
            ClientCertificate::User { .. } => None,
        };
        Ok(Arc::new(Self {
            owner,
            chain,
            verified_at,
            duplicate,
            is_cut: AtomicBool::new(false),
        }))
    }

    /// Fails once the connection is cut.
    #[inline]
    pub(crate) fn check(&self) -> io::Result<()> {
        match self.is_cut.load(Ordering::Acquire) {
            true => Err(removed_ca()),
            false => Ok(()),
        }
    }

    /// Cuts the connection unless `configs` take its chain for the same owner. Returns whether this call has cut it.
    pub(crate) fn cut_unless_trusted(&self, configs: &TlsConfigs) -> bool {
        let owner = configs.identify(&self.chain, self.verified_at);
        if owner.is_ok_and(|owner| owner.as_ref() == Some(&self.owner)) {
            return false;
        }
        let was_cut = self.is_cut.swap(true, Ordering::AcqRel);
        if let Some(duplicate) = &self.duplicate {
            // This fails only if the connection has already ended.
            let _ = duplicate.shutdown(Shutdown::Both);
        }
        !was_cut
    }
}

#[derive(Default)]
pub(crate) struct CertifiedSockets(Mutex<Vec<Weak<CertifiedEnd>>>);

impl CertifiedSockets {
    pub(crate) fn track(&self, end: &Arc<CertifiedEnd>) {
        let mut open = self.0.lock();
        if open.len() == open.capacity() {
            open.retain(|end| end.strong_count() > 0);
        }
        open.push(Arc::downgrade(end));
    }

    /// Verifies every chain again, which blocks, and returns how many connections it has cut.
    pub(crate) fn cut_untrusted(&self, configs: &TlsConfigs) -> usize {
        let open = self.0.lock().clone();
        let ends = open.iter().filter_map(Weak::upgrade);
        ends.filter(|end| end.cut_unless_trusted(configs)).count()
    }
}

#[cold]
fn removed_ca() -> io::Error {
    let reason = "the CA of the other end's certificate was removed";
    io::Error::new(io::ErrorKind::ConnectionAborted, reason)
}
