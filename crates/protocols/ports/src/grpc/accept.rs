//! Accepts connections and assigns them to the cores round-robin. Each negotiates TLS on its own task there.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use broker::Broker;
use tls::BrokerTls;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::CoreQueues;
use super::windows::WindowBudget;
use crate::connections::{ConnectionActivity, ConnectionSlot, Connections};
use crate::tracked_stream::TrackedStream;

/// Bytes that a client must read per sweep (one second) while fetches wait for memory.
const SENT_BYTES_MIN: usize = 64 << 10;

/// Returns the accept loop, which closes the listener and exits on the stop signal.
pub(super) fn accept(
    listener: std::net::TcpListener,
    cores: Vec<Arc<CoreQueues>>,
    connections: Connections,
    (tls, windows): (BrokerTls, WindowBudget),
    broker: Arc<Broker>,
    mut stopped: watch::Receiver<bool>,
) -> io::Result<impl Future<Output = ()>> {
    let listener = TcpListener::from_std(listener)?;
    Ok(async move {
        let accept_all = async {
            let mut handshakes = JoinSet::new();
            for core in cores.iter().cycle() {
                let (stream, slot) = connections.accept(&listener).await;
                while handshakes.try_join_next().is_some() {}
                if let Ok(stream) = stream.into_std() {
                    let (tls, windows) = (tls.clone(), windows.clone());
                    let negotiate = negotiate(stream, slot, tls, windows, core.clone());
                    handshakes.spawn_on(negotiate, &core.runtime);
                }
            }
        };
        let is_in_the_way =
            |activity: &ConnectionActivity| is_slow(activity) && broker.is_short_of_fetch_memory();
        tokio::select! {
            () = accept_all => {}
            () = connections.sweep_with(is_in_the_way) => {}
            // A dropped sender also means stop.
            _ = stopped.wait_for(|stop| *stop) => {}
        }
    })
}

/// Queues the connection for one of its core's servers. A window is granted only after the TLS handshake, so that
/// stalled handshakes take none.
async fn negotiate(
    stream: std::net::TcpStream,
    slot: ConnectionSlot,
    tls: BrokerTls,
    windows: WindowBudget,
    core: Arc<CoreQueues>,
) {
    let accepted = async { tls.accept(TcpStream::from_std(stream)?).await };
    let Some(socket) = slot.negotiate(accepted).await else {
        return;
    };
    let window = windows.take();
    if let Some(queue) = core.by_width.get(window.width) {
        let stream = TrackedStream::new(socket, "grpc", slot, window);
        // The queue closes only at shutdown, when the connection may be dropped.
        let _ = queue.send(stream).await;
    }
}

/// Whether a response was blocked at this sweep and the last, with little sent in between. Only closing the connection
/// frees the data that HTTP/2 has buffered.
fn is_slow(activity: &ConnectionActivity) -> bool {
    let is_blocked = activity.blocked_responses.load(Ordering::Relaxed) > 0;
    // With no blocked response the next interval counts as fast, because a response may start at its very end.
    let begins_at = if is_blocked { 0 } else { SENT_BYTES_MIN };
    activity.sent_bytes.swap(begins_at, Ordering::Relaxed) < SENT_BYTES_MIN && is_blocked
}
