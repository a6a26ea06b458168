//! Counts open calls and reserves the last slots for clients with few.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;

use crate::connections::ConnectionActivity;

/// A connection with fewer open calls than this may use the last quarter of the slots.
const FEW_CALLS: usize = 16;

/// The open calls of all connections.
#[derive(Debug)]
pub(super) struct Calls {
    pub(super) calls_max: usize,
    open: Mutex<OpenCalls>,
}

#[derive(Debug, Default)]
struct OpenCalls {
    all: usize,
    of_host: HashMap<IpAddr, usize>,
}

/// A call's slot, released on drop.
#[derive(Debug)]
pub(super) struct CallSlot {
    calls: Arc<Calls>,
    host: IpAddr,
    pub(super) connection: Arc<ConnectionActivity>,
}

impl Calls {
    pub(super) fn new(most: usize) -> Arc<Self> {
        let open = Mutex::default();
        Arc::new(Self {
            calls_max: most,
            open,
        })
    }

    /// Takes a slot. The last quarter is reserved for connections with few calls, and the last eighth for those whose
    /// host also holds under a quarter. A greedy client thus leaves slots for others, while a sole client is not capped
    /// at a quarter.
    pub(super) fn open(
        self: &Arc<Self>,
        host: IpAddr,
        connection: Arc<ConnectionActivity>,
    ) -> Option<CallSlot> {
        let mut open = self.open.lock();
        let free = self.calls_max - open.all;
        let of_host = open.of_host.get(&host).copied().unwrap_or(0);
        let is_refused = free == 0
            || (free <= self.calls_max / 4 && connection.calls.load(Relaxed) >= FEW_CALLS)
            || (free <= self.calls_max / 8 && of_host >= (self.calls_max / 4).max(FEW_CALLS));
        if is_refused {
            return None;
        }
        open.all += 1;
        open.of_host.insert(host, of_host + 1);
        connection.calls.fetch_add(1, Relaxed);
        Some(CallSlot {
            calls: self.clone(),
            host,
            connection,
        })
    }
}

impl Drop for CallSlot {
    fn drop(&mut self) {
        self.connection.calls.fetch_sub(1, Relaxed);
        let mut open = self.calls.open.lock();
        open.all -= 1;
        match open.of_host.get_mut(&self.host) {
            Some(count @ 2..) => *count -= 1,
            _ => drop(open.of_host.remove(&self.host)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_connection_leaves_a_quarter_and_one_host_an_eighth() {
        let calls = Calls::new(800);
        let mut held = Vec::new();
        let mut take_all = |host: u8| {
            let connection = Arc::new(ConnectionActivity::new());
            let before = held.len();
            held.extend(std::iter::from_fn(|| {
                calls.open([10, 0, 0, host].into(), connection.clone())
            }));
            held.len() - before
        };
        assert_eq!(take_all(1), 600);
        assert_eq!(take_all(1), FEW_CALLS);
        assert_eq!((0..20).map(|_| take_all(1)).sum::<usize>(), 100 - FEW_CALLS);
        assert_eq!(take_all(2), FEW_CALLS);
        drop(held);
        assert!(calls.open.lock().of_host.is_empty());
    }
}
