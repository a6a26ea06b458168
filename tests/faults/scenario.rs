//! The target of a fault: brokers under load, and the random generator that picks among them.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::thread::sleep;
use std::time::Duration;

use serde_json::Value;
use strandline_tests::chance::Chance;
use strandline_tests::harness::{Cluster, eventually, runs_shipped_binary};
use strandline_tests::load::{PARTITIONS, Stage, Workload};
use tokio::runtime::Handle;

use crate::fixture::Fixture;
use crate::injection::BROKERS;

/// The topic under load.
pub(crate) const TOPIC: &str = "under-load";

/// Each producer's rest between batches. The shorter one saturates unoptimised brokers on a busy machine.
fn pace() -> Duration {
    Duration::from_millis(if runs_shipped_binary() { 10 } else { 40 })
}

/// Scrub sealed segments continuously.
const FLAGS: [&str; 1] = ["--scrub-interval=1s"];

/// Brokers of which three belong to the cluster.
pub(crate) struct Scenario<'a> {
    pub(crate) cluster: Cluster,
    pub(crate) fixture: &'a Fixture,
    pub(crate) stage: Stage,
    pub(crate) chance: Chance,
    topic_id: String,
    members: BTreeSet<u32>,
    runtime: Handle,
}

impl<'a> Scenario<'a> {
    /// Starts brokers with these flags, and creates a topic with this config.
    #[track_caller]
    pub(crate) fn set(
        fixture: &'a Fixture,
        flags: &[&str],
        config: &[&str],
        runtime: Handle,
    ) -> Self {
        let chance = Chance::seeded();
        let mut cluster = fixture.start(&[&FLAGS, flags].concat());
        cluster.add_at(fixture.location(BROKERS));
        let members: BTreeSet<_> = (0..BROKERS).collect();
        let addresses = members.iter().map(|id| cluster.grpc(*id)).collect();
        let stage = Stage::new(TOPIC.to_owned(), addresses).at_pace(pace());
        // Small segments: faults also hit rolling.
        let config = [&["segment.bytes=65536"], config].concat();
        let created = cluster.create_topic(TOPIC, PARTITIONS, BROKERS, &config);
        created.ok();
        let described = cluster
            .strand(&["topic", "describe", TOPIC, "--json"])
            .json();
        Self {
            topic_id: described["id"].as_str().expect("an id").to_owned(),
            cluster,
            fixture,
            stage,
            chance,
            members,
            runtime,
        }
    }

    /// The brokers that belong to the cluster.
    pub(crate) fn members(&self) -> Vec<u32> {
        self.members.iter().copied().collect()
    }

    /// The directory of a partition of the topic on a broker's disk.
    pub(crate) fn log(&self, id: u32, partition: u32) -> PathBuf {
        let log = format!("partitions/{}/{partition}", self.topic_id);
        self.cluster.data(id).join(log)
    }

    /// A random member.
    pub(crate) fn any(&mut self) -> u32 {
        let members = self.members();
        members[self.chance.index(members.len())]
    }

    /// All but one of them.
    pub(crate) fn others(&self, than: u32) -> Vec<u32> {
        let mut others = self.members();
        others.retain(|id| *id != than);
        others
    }

    /// All of them, beginning with any.
    pub(crate) fn shuffled(&mut self) -> Vec<u32> {
        let mut members = self.members();
        let first = self.chance.index(members.len());
        members.rotate_left(first);
        members
    }

    /// The broker that does not belong to the cluster.
    pub(crate) fn spare(&self) -> u32 {
        let mut ids = self.cluster.ids().into_iter();
        let spare = ids.find(|id| !self.members.contains(id));
        spare.expect("there are more locations than members")
    }

    /// One broker has left, another one has come.
    pub(crate) fn swap(&mut self, gone: u32, come: u32) {
        self.members.remove(&gone);
        self.members.insert(come);
        self.tell_addresses();
    }

    /// Gives the clients the members' current addresses.
    pub(crate) fn tell_addresses(&self) {
        let address = |id: &u32| self.cluster.grpc(*id);
        self.stage
            .moved_to(self.members.iter().map(address).collect());
    }

    /// Lets some time go by.
    pub(crate) fn pause(&mut self, least: Duration, end: Duration) {
        sleep(self.chance.duration(least, end));
    }

    /// Sends SIGTERM and expects a clean exit.
    #[track_caller]
    pub(crate) fn stop(&mut self, id: u32) {
        assert_eq!(self.cluster.terminate(id).code, Some(0), "broker {id}");
    }

    /// Waits for `more` acknowledged batches.
    pub(crate) fn acknowledgements(&self, more: u64) {
        self.runtime.block_on(self.stage.acknowledgements(more));
    }

    /// Waits for `more` acknowledged batches in each partition.
    pub(crate) fn progress_everywhere(&self, more: u64) {
        let progress = self.stage.acknowledgements_everywhere(more);
        self.runtime.block_on(progress);
    }

    /// Adds `count` workloads for `lasts`.
    pub(crate) fn add_workloads(&mut self, count: usize, lasts: Duration) {
        let (stage, chance) = (self.stage.without_rest(), &mut self.chance);
        self.runtime.block_on(async {
            let workloads = (0..count).map(|_| Workload::start(&stage, chance));
            let workloads: Vec<_> = workloads.collect();
            tokio::time::sleep(lasts).await;
            for workload in workloads {
                workload.stop().await;
            }
        });
    }

    /// A broker as `strand cluster describe` shows it.
    #[track_caller]
    pub(crate) fn described(&self, id: u32) -> Value {
        let described = self.cluster.describe();
        let mut brokers = described["brokers"].as_array().into_iter().flatten();
        let found = brokers.find(|broker| broker["id"] == id).cloned();
        found.unwrap_or_else(|| panic!("broker {id} is not in {described}"))
    }

    /// Waits until every member is ready and every partition has all its replicas in sync, on members only.
    #[track_caller]
    pub(crate) fn settle(&mut self) {
        for id in self.members() {
            self.cluster.await_ready(id);
        }
        eventually("all replicas in sync", || {
            let topic = self.cluster.strand(&["topic", "describe", TOPIC, "--json"]);
            if topic.code != 0 {
                return None;
            }
            let topic = topic.json();
            let whole = |partition: &Value| {
                let ids = |name: &str| -> BTreeSet<u32> {
                    let listed = partition[name].as_array().into_iter().flatten();
                    listed
                        .filter_map(|id| id.as_u64().map(|id| id as u32))
                        .collect()
                };
                ids("in_sync") == self.members
                    && ids("replicas") == self.members
                    && ids("removing").is_empty()
            };
            let all = topic["partitions"].as_array()?.iter().all(whole);
            all.then_some(())
        });
    }
}
