//! Group member transport in the simulation: direct calls to brokers.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use broker::{
    Broker, CommitOffsets, Committer, FetchOffsets, GroupError, GroupHeartbeat, JoinGroup,
    LeaveGroup, MemberAssignment, MemberSettings, NamedPartition, NewOffset, TopicSubscription,
};
use checker::history::{Action, Kind, Member};
use model::{BrokerId, GroupName, MemberId, Offset, PartitionIndex};
use strandline_tests::chance::Chance;
use strandline_tests::members::{GROUP, MemberTransport, Next, SESSION, Setback, Told};
use tokio::time::{Instant, timeout};

use super::clients::Client;
use super::fleet::Found;
use super::topic;
use crate::recorder::Open;

/// Response timeout, on top of the long-poll wait.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
const NEWS_WAIT: Duration = Duration::from_secs(1);

/// A client and its cached coordinator.
pub(super) struct Simulated {
    pub(super) client: Client,
    pub(super) coordinator: Option<BrokerId>,
    pub(super) open: Option<Open>,
}

impl Simulated {
    /// Asks the coordinator, as far as it is known.
    async fn ask<T: Send + 'static, F>(
        &mut self,
        request: impl FnOnce(Arc<Broker>) -> F + Send,
    ) -> Result<T, Setback>
    where
        F: Future<Output = Result<T, GroupError>> + Send + 'static,
    {
        let Client { fleet, chance, .. } = &mut self.client;
        let mut up = fleet.up().into_iter();
        let known = up.find(|found| Some(found.id) == self.coordinator);
        let found = known.or_else(|| fleet.any(chance));
        let Found {
            process, broker, ..
        } = found.ok_or(Setback::Refused)?;
        let asking = process.spawn(request(broker));
        match timeout(NEWS_WAIT + ANSWER_WITHIN, asking).await {
            Ok(Ok(Ok(answer))) => Ok(answer),
            Ok(Ok(Err(GroupError::NotCoordinator { coordinator, .. }))) => {
                self.coordinator = coordinator;
                Err(Setback::Refused)
            }
            Ok(Ok(Err(GroupError::UnknownMember { .. }))) => Err(Setback::Unknown),
            Ok(Ok(Err(GroupError::StaleGeneration { .. }))) => Err(Setback::Refused),
            _ => {
                self.coordinator = None;
                Err(Setback::Unanswered)
            }
        }
    }
}

impl MemberTransport for Simulated {
    async fn join(&mut self, id: &str) -> Result<Told, Setback> {
        let member = member(id);
        let join = async move |broker: Arc<Broker>| {
            let request = JoinGroup::new(group(), member, settings(), None);
            broker.join_group(request).await
        };
        self.ask(join).await.map(told)
    }

    async fn heartbeat(
        &mut self,
        id: &str,
        generation: u32,
        holds: &BTreeSet<u32>,
    ) -> Result<Told, Setback> {
        let held: BTreeSet<_> = holds.iter().map(|one| named_partition(*one)).collect();
        let (member, holds) = (member(id), held);
        let beat = async move |broker: Arc<Broker>| {
            let by = Instant::now() + NEWS_WAIT;
            let request = GroupHeartbeat::new(group(), member, generation, holds, by);
            broker.heartbeat_group(request).await
        };
        self.ask(beat).await.map(told)
    }

    async fn leave(&mut self, id: &str) {
        let (group, member) = (group(), member(id));
        let request = LeaveGroup { group, member };
        let leave = async move |broker: Arc<Broker>| broker.leave_group(request).await;
        // If this fails, the session expires.
        let _ = self.ask(leave).await;
    }

    async fn committed(&mut self, partition: u32) -> Result<Option<u64>, Setback> {
        let fetch = async move |broker: Arc<Broker>| {
            let request = FetchOffsets {
                group: group(),
                partitions: Some(vec![named_partition(partition)]),
            };
            broker.committed_offsets(request).await
        };
        let found = self.ask(fetch).await?;
        let kept = found.into_iter().next().and_then(|(_, kept)| kept);
        Ok(kept.map(|kept| kept.offset.get()))
    }

    async fn commit(&mut self, by: &Member, partition: u32, offset: u64) -> Result<(), Setback> {
        let new = NewOffset {
            offset: Some(Offset::new(offset)),
            leader_epoch: None,
            metadata: String::new(),
        };
        let request = CommitOffsets {
            group: group(),
            by: Some(Committer {
                member: member(&by.name),
                instance: None,
                epoch: by.generation,
                must_own: true,
            }),
            offsets: vec![(named_partition(partition), new)],
        };
        let commit = async move |broker: Arc<Broker>| broker.commit_offsets(request).await;
        let results = self.ask(commit).await?;
        let is_done = results.iter().all(Result::is_ok);
        is_done.then_some(()).ok_or(Setback::Refused)
    }

    async fn poll(&mut self, process: u32, partition: u32, from: u64) -> Option<Next> {
        self.client.process = process;
        let (next, _) = self.client.poll(partition, from, false).await?;
        Some(next)
    }

    fn begin(&mut self, process: u32, action: Action) {
        self.open = Some(self.client.recorder.invoke(process, action));
    }

    fn end(&mut self, kind: Kind, action: Action) {
        if let Some(open) = self.open.take() {
            self.client.recorder.end(&open, kind, action);
        }
    }

    fn new_process(&self) -> u32 {
        self.client.fleet.new_process()
    }

    fn violation(&self, what: String) {
        self.client.fleet.violation(what);
    }

    fn chance(&mut self) -> &mut Chance {
        &mut self.client.chance
    }

    fn stops(&self) -> bool {
        self.client.stops()
    }
}

fn told(told: MemberAssignment) -> Told {
    let partitions = told.partitions.iter().map(|(_, one)| one.get());
    Told {
        generation: told.epoch,
        partitions: partitions.collect(),
    }
}

fn group() -> GroupName {
    GroupName::new(GROUP).unwrap()
}

fn member(name: &str) -> MemberId {
    MemberId::new(name).unwrap()
}

fn named_partition(partition: u32) -> NamedPartition {
    (topic(), PartitionIndex::new(partition))
}

fn settings() -> MemberSettings {
    MemberSettings {
        subscription: TopicSubscription {
            topics: [topic()].into(),
            pattern: None,
        },
        session_timeout_ms: SESSION.as_millis() as u32,
        rebalance_timeout_ms: 20_000,
        ..MemberSettings::default()
    }
}
