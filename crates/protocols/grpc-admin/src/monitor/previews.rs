//! What a drain, a decommission or more partitions would do. For the first two, the access layer has checked the right.

use grpc_api::access::GrpcCaller;
use grpc_api::numbers::count;
use model::access::Operation;
use rpc::v1;

use super::MonitorService;
use crate::cluster::move_sizes::complete_sizes;
use crate::cluster::movements::{self, leader_move, wire_move};
use crate::topic::requests;

const MOVES_SHOWN_MAX: usize = 1_000;
const NEEDED_SHOWN_MAX: usize = 100;

impl MonitorService {
    pub(super) async fn partitions_preview(
        &self,
        caller: &GrpcCaller,
        request: v1::PreviewPartitionsRequest,
    ) -> Result<v1::PreviewPartitionsResponse, v1::Error> {
        let name = requests::allowed_name(caller, Operation::Alter, &request.name).await?;
        let total = requests::count("total", request.total)?;
        self.broker.refresh_metadata().await;
        let checked = self.broker.check_partitions(&name, total, None);
        checked.map_err(|error| rpc_errors::change(&error).in_topic(name.as_str()))?;
        Ok(v1::PreviewPartitionsResponse {})
    }

    pub(super) async fn drain_preview(
        &self,
        caller: &GrpcCaller,
        request: v1::PreviewDrainRequest,
    ) -> Result<v1::PreviewDrainResponse, v1::Error> {
        let id = movements::broker("broker", request.broker)?;
        self.broker.refresh_metadata().await;
        let preview = self
            .off_thread(move |this| this.broker.preview_drain(id))
            .await;
        let mut preview = preview.map_err(|error| rpc_errors::change(&error))?;
        let needed_by_total = count(preview.needed_by.len() as u64);
        (preview.moving).retain(|one| caller.may_describe(one.topic.as_str()));
        for partitions in [&mut preview.staying, &mut preview.needed_by] {
            partitions.retain(|(topic, _)| caller.may_describe(topic.as_str()));
        }
        caller.check_still_admitted()?;
        let needed = preview.needed_by.iter().take(NEEDED_SHOWN_MAX);
        let needed_by = rpc::by_topic(needed.map(|(topic, partition)| (topic, *partition)));
        let moving = count(preview.moving.len() as u64);
        let shown = preview.moving.into_iter().take(MOVES_SHOWN_MAX);
        Ok(v1::PreviewDrainResponse {
            leader_moves: shown.map(leader_move).collect(),
            moving,
            staying: count(preview.staying.len() as u64),
            needed_by,
            needed_by_total,
            is_needed_by_metadata: preview.is_needed_by_metadata,
        })
    }

    pub(super) async fn decommission_preview(
        &self,
        caller: &GrpcCaller,
        request: v1::PreviewDecommissionRequest,
    ) -> Result<v1::PreviewDecommissionResponse, v1::Error> {
        let id = movements::broker("broker", request.broker)?;
        self.broker.refresh_metadata().await;
        let moves = self
            .off_thread(move |this| this.broker.preview_decommission(id))
            .await;
        let mut moves = moves.map_err(|error| rpc_errors::change(&error))?;
        moves.retain(|one| caller.may_describe(one.topic.as_str()));
        let total = count(moves.len() as u64);
        // Blocked moves come first, so that the limit hides none of them behind others.
        moves.sort_by_key(|one| one.problem.is_none());
        moves.truncate(MOVES_SHOWN_MAX);
        complete_sizes(&self.broker, &self.forward, moves.iter_mut().collect()).await;
        caller.check_still_admitted()?;
        Ok(v1::PreviewDecommissionResponse {
            moves: moves.into_iter().map(wire_move).collect(),
            total,
        })
    }
}
