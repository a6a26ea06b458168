//! Has the other brokers confirm closing or opening: each catches up before it answers `WhoAmI`.

use std::time::Duration;

use broker::ClusterMember;
use futures_util::future::join_all;
use model::BrokerId;
use rpc::v1;
use tokio::time::{sleep, timeout};

use super::SecurityService;

/// How long closing and opening wait for their confirmations.
const CONFIRM_WAIT_MAX: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(50);

impl SecurityService {
    /// Waits until each broker reports this state, and returns those that have not. One that is cut off from its
    /// peers may still serve clients, so all are asked.
    pub(super) async fn spread_closed(&self, closed: bool) -> Vec<BrokerId> {
        let others = self.others();
        let confirmed =
            join_all(others.iter().map(|member| self.confirms(member.id, closed))).await;
        let pending = others
            .iter()
            .zip(confirmed)
            .filter(|(_, is_confirmed)| !is_confirmed);
        pending.map(|(member, _)| member.id).collect()
    }

    pub(super) fn others(&self) -> Vec<ClusterMember> {
        let here = self.broker.settings().identity.broker;
        let members = self.broker.cluster_members().into_iter();
        members.filter(|member| member.id != here).collect()
    }

    async fn confirms(&self, broker: BrokerId, closed: bool) -> bool {
        let confirmed = async {
            while self.is_closed_at(broker).await != Some(closed) {
                sleep(RETRY_INTERVAL).await;
            }
        };
        timeout(CONFIRM_WAIT_MAX, confirmed).await.is_ok()
    }

    /// Asks with this broker's own rights. `None` without an answer.
    async fn is_closed_at(&self, broker: BrokerId) -> Option<bool> {
        let forward = self.forward.for_broker();
        let mut client = forward.security(&forward.broker(broker)?).ok()?;
        let request = forward.request(v1::WhoAmIRequest {}, None);
        Some(client.who_am_i(request).await.ok()?.into_inner().closed)
    }
}
