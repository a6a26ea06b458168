//! Group member transport over gRPC, to any broker.

use std::collections::BTreeSet;
use std::time::Duration;

use checker::history::{Action, Kind, Member, Open};
use rpc::v1::{
    CommitOffset, CommitOffsetsRequest, Error, FetchOffsetsRequest, HeartbeatRequest,
    JoinGroupRequest, LeaveGroupRequest, TopicPartitions,
};
use rpc::{Reason, Retry};
use tokio::time::{sleep, timeout};
use tonic::{Response, Status};

use super::readers::poll;
use super::stage::Stage;
use crate::chance::Chance;
use crate::harness::Api;
use crate::members::{Floor, GROUP, MemberTransport, Next, SESSION, Setback, Told, share};

/// Response timeout. A paused or partitioned broker never responds.
const ANSWER_WITHIN: Duration = Duration::from_secs(4);

/// A member that reaches its group over the network.
struct Remote {
    stage: Stage,
    api: Api,
    chance: Chance,
    open: Option<Open>,
}

/// A member heartbeats two to eight times in this time. More often, a hundred of them saturate unoptimised brokers, whose
/// sessions then expire faster than they begin.
const PAUSE: Duration = Duration::from_secs(2);

/// Runs successive group members until the load stops. A member occasionally stalls beyond its session timeout.
pub async fn take_part(stage: Stage, floor: Floor, chance: Chance, life: Duration) {
    let transport = Remote {
        api: stage.connect().await,
        stage,
        chance,
        open: None,
    };
    share(transport, floor, PAUSE, life).await;
}

impl Remote {
    async fn ask<T>(
        &mut self,
        request: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Result<T, Setback> {
        let setback = match timeout(ANSWER_WITHIN, request).await {
            Ok(Ok(answer)) => return Ok(answer.into_inner()),
            Ok(Err(status)) => setback(&Error::from_status(&status)),
            Err(_) => Setback::Unanswered,
        };
        if setback != Setback::Unknown {
            // Another broker may know better.
            self.api = self.stage.connect().await;
        }
        Err(setback)
    }

    fn holds(&self, partitions: impl IntoIterator<Item = u32>) -> Vec<TopicPartitions> {
        vec![TopicPartitions {
            topic: self.stage.topic.clone(),
            partitions: partitions.into_iter().map(|one| one as i32).collect(),
        }]
    }
}

/// What an error means for a member.
fn setback(error: &Error) -> Setback {
    match error.known_reason() {
        Some(Reason::UnknownMember) => Setback::Unknown,
        Some(reason) if reason.retry() != Retry::OnlyIfIdempotent => Setback::Refused,
        _ => Setback::Unanswered,
    }
}

fn told(generation: i32, assigned: &[TopicPartitions]) -> Told {
    let partitions = assigned.iter().flat_map(|of| &of.partitions);
    Told {
        generation: generation as u32,
        partitions: partitions.map(|one| *one as u32).collect(),
    }
}

impl MemberTransport for Remote {
    async fn join(&mut self, member: &str) -> Result<Told, Setback> {
        let request = JoinGroupRequest {
            group: GROUP.to_owned(),
            member: member.to_owned(),
            topics: vec![self.stage.topic.clone()],
            session_timeout_ms: SESSION.as_millis() as i32,
            ..JoinGroupRequest::default()
        };
        let mut api = self.api.group.clone();
        let answer = self.ask(api.join_group(request)).await?;
        Ok(told(answer.generation, &answer.assigned))
    }

    async fn heartbeat(
        &mut self,
        member: &str,
        generation: u32,
        holds: &BTreeSet<u32>,
    ) -> Result<Told, Setback> {
        if self.chance.below(100) == 0 {
            // Simulate a stalled process.
            sleep(SESSION + Duration::from_secs(1)).await;
        }
        let request = HeartbeatRequest {
            group: GROUP.to_owned(),
            member: member.to_owned(),
            generation: generation as i32,
            holds: self.holds(holds.iter().copied()),
            max_wait_ms: 0,
        };
        let mut api = self.api.group.clone();
        let answer = self.ask(api.heartbeat(request)).await?;
        Ok(told(answer.generation, &answer.assigned))
    }

    async fn leave(&mut self, member: &str) {
        let request = LeaveGroupRequest {
            group: GROUP.to_owned(),
            member: member.to_owned(),
        };
        let mut api = self.api.group.clone();
        // If this fails, the session expires.
        let _ = self.ask(api.leave_group(request)).await;
    }

    async fn committed(&mut self, partition: u32) -> Result<Option<u64>, Setback> {
        let request = FetchOffsetsRequest {
            group: GROUP.to_owned(),
            require_stable: false,
            partitions: self.holds([partition]),
        };
        let mut api = self.api.group.clone();
        let answer = self.ask(api.fetch_offsets(request)).await?;
        let found = answer.offsets.first().and_then(|found| found.offset);
        Ok(found.map(|offset| offset as u64))
    }

    async fn commit(&mut self, by: &Member, partition: u32, offset: u64) -> Result<(), Setback> {
        let request = CommitOffsetsRequest {
            group: GROUP.to_owned(),
            member: by.name.clone(),
            generation: by.generation as i32,
            offsets: vec![CommitOffset {
                topic: self.stage.topic.clone(),
                partition: partition as i32,
                offset: offset as i64,
                ..CommitOffset::default()
            }],
        };
        let mut api = self.api.group.clone();
        let answer = self.ask(api.commit_offsets(request)).await?;
        let refused = answer.results.into_iter().find_map(|result| result.error);
        refused.map_or(Ok(()), |error| Err(setback(&error)))
    }

    async fn poll(&mut self, process: u32, partition: u32, from: u64) -> Option<Next> {
        let read = poll(&self.stage, &mut self.api, process, partition, from, false).await;
        let Some(result) = read else {
            self.api = self.stage.connect().await;
            return None;
        };
        Some(Next {
            offset: result.next_offset as u64,
            is_jump: false,
        })
    }

    fn begin(&mut self, process: u32, action: Action) {
        self.open = Some(self.stage.recorder.invoke(process, action));
    }

    fn end(&mut self, kind: Kind, action: Action) {
        if let Some(open) = self.open.take() {
            self.stage.recorder.end(&open, kind, action);
        }
    }

    fn new_process(&self) -> u32 {
        self.stage.new_process()
    }

    fn violation(&self, what: String) {
        panic!("{what}");
    }

    fn chance(&mut self) -> &mut Chance {
        &mut self.chance
    }

    fn stops(&self) -> bool {
        self.stage.is_stopping()
    }
}
