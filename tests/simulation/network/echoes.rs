//! Late copies of service calls. A sender that retries, or a former coordinator, causes them too, but rarely.

use std::time::Duration;

use model::ReplicaId;
use peers::{PeerRequest, RequestKind};
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};

use super::{Network, Sent};

/// One in this many calls is repeated.
const ODDS: u64 = 4;

impl Network {
    /// From now on some service calls arrive again later. Transactions must tolerate that; queues need not.
    pub(crate) fn start_echoes(&self) {
        self.0.state.lock().unwrap().echoes = Some(0);
    }

    /// Returns how many there were.
    pub(crate) fn stop_echoes(&self) -> Option<u64> {
        self.0.state.lock().unwrap().echoes.take()
    }

    pub(super) fn echo(&self, from: ReplicaId, to: ReplicaId, request: &PeerRequest) {
        let connection = self.connection(from, to);
        let state = &mut *self.0.state.lock().unwrap();
        let (Some(count), RequestKind::Service) = (&mut state.echoes, request.kind) else {
            return;
        };
        if state.chance.below(ODDS) > 0 {
            return;
        }
        *count += 1;
        let delay_max = Duration::from_millis(100 << state.chance.below(6));
        let sent = Sent {
            request: request.clone(),
            answer: oneshot::channel().0,
            connection,
            admitted: None,
            arrives: Instant::now() + state.chance.duration(Duration::ZERO, delay_max),
        };
        let network = self.clone();
        // Outside the sender's process, so it survives that.
        tokio::spawn(async move {
            sleep_until(sent.arrives).await;
            network.arrive(from, to, sent);
        });
    }
}
