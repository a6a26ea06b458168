//! Accepts connections and assigns them to the cores round-robin.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use broker::Broker;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::windows::WindowBudget;
use super::{AcceptedGrpcConnection, CoreQueues};
use crate::connections::{ConnectionActivity, Connections};

/// Bytes that a client must read per sweep (one second) while fetches wait for memory.
const SENT_BYTES_MIN: usize = 64 << 10;

/// Returns the accept loop, which closes the listener and exits on the stop signal.
pub(super) fn accept(
    listener: std::net::TcpListener,
    queues: Vec<CoreQueues>,
    connections: Connections,
    windows: WindowBudget,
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
                    // The queue closes only at shutdown, when the connection may be dropped.
                    let _ = queue
                        .send(AcceptedGrpcConnection {
                            stream,
                            slot,
                            window,
                        })
                        .await;
                }
            }
        };
        let is_in_the_way =
            |activity: &ConnectionActivity| is_slow(activity) && broker.is_short_of_fetch_memory();
        tokio::select! {
            () = accept_all => {}
            () = connections.sweep(is_in_the_way) => {}
            // A dropped sender also means stop.
            _ = stopped.wait_for(|stop| *stop) => {}
        }
    })
}

/// Whether a response was blocked at this sweep and the last, with little sent in between. Only closing the connection
/// frees the data that HTTP/2 has buffered.
fn is_slow(activity: &ConnectionActivity) -> bool {
    let is_blocked = activity.blocked_responses.load(Ordering::Relaxed) > 0;
    // With no blocked response the next interval counts as fast, because a response may start at its very end.
    let begins_at = if is_blocked { 0 } else { SENT_BYTES_MIN };
    activity.sent_bytes.swap(begins_at, Ordering::Relaxed) < SENT_BYTES_MIN && is_blocked
}
