//! Accepts connections and hands them to the cores in turn, so that each has its share.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use broker::Broker;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::windows::Windows;
use super::{Accepted, CoreQueues};
use crate::connections::{Activity, Connections};

/// What a client must take of its responses between two sweeps, a second, while fetches wait for memory.
const SENT_BYTES_MIN: usize = 64 << 10;

/// The loop that accepts. It ends, and closes the listener, once it is told to stop.
///
/// # Errors
/// The listener cannot be watched by the caller's runtime.
pub(super) fn accept(
    listener: std::net::TcpListener,
    queues: Vec<CoreQueues>,
    connections: Connections,
    windows: Windows,
    broker: Arc<Broker>,
    mut stopped: watch::Receiver<bool>,
) -> io::Result<impl Future<Output = ()>> {
    let listener = TcpListener::from_std(listener)?;
    Ok(async move {
        let accept_all = async {
            for core in queues.iter().cycle() {
                let (stream, slot) = connections.accept(&listener).await;
                let window = windows.take();
                if let (Some(queue), Ok(stream)) = (core.get(window.width), stream.into_std()) {
                    // The core is gone only when the process ends, and then the connection may go too.
                    let _ = queue
                        .send(Accepted {
                            stream,
                            slot,
                            window,
                        })
                        .await;
                }
            }
        };
        let is_in_the_way =
            |activity: &Activity| is_slow(activity) && broker.is_short_of_fetch_memory();
        tokio::select! {
            () = accept_all => {}
            () = connections.sweep(is_in_the_way) => {}
            // An error means that the sender is gone: stop as well.
            _ = stopped.wait_for(|stop| *stop) => {}
        }
    })
}

/// Whether a response was blocked at the last sweep and now, and hardly anything was sent in between. Only closing the connection
/// frees what HTTP/2 has buffered of it.
fn is_slow(activity: &Activity) -> bool {
    let is_blocked = activity.blocked_responses.load(Ordering::Relaxed) > 0;
    // Where none is blocked the next interval counts as fast: a response may begin at its very end.
    let begins_at = if is_blocked { 0 } else { SENT_BYTES_MIN };
    activity.sent_bytes.swap(begins_at, Ordering::Relaxed) < SENT_BYTES_MIN && is_blocked
}
