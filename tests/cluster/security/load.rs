//! The usual load, at a steady pace, for tests that act between its steps.

use std::time::Duration;

use checker::history::Action;
use strandline_tests::chance::Chance;
use strandline_tests::harness::{Cluster, Login};
use strandline_tests::load::{PARTITIONS, Stage, Workload, judge, read_to_end, verify};
use tokio::runtime::Runtime;

pub(super) const TOPIC: &str = "load";

/// Leaves the processors to the brokers.
const PACE: Duration = Duration::from_millis(40);

/// Producers and consumers of [`TOPIC`]. They panic at a refusal that no retry would cure.
pub(super) struct Load {
    workload: Workload,
    stage: Stage,
    chance: Chance,
    runtime: Runtime,
}

impl Load {
    /// Creates the topic and starts.
    pub(super) fn start(cluster: &Cluster, login: Login) -> Self {
        cluster.create_topic(TOPIC, PARTITIONS, 3, &[]).ok();
        let addresses = cluster.ids().into_iter().map(|id| cluster.grpc(id));
        let stage = Stage::new(TOPIC.to_owned(), addresses.collect());
        let stage = stage.at_pace(PACE).logged_in(login);
        let (mut chance, runtime) = (Chance::seeded(), Runtime::new().unwrap());
        let workload = runtime.block_on(async { Workload::start(&stage, &mut chance) });
        let load = Self {
            workload,
            stage,
            chance,
            runtime,
        };
        load.await_progress();
        load
    }

    /// Waits until more batches are acknowledged in every partition.
    pub(super) fn await_progress(&self) {
        (self.runtime).block_on(self.stage.acknowledgements_everywhere(10));
    }

    /// Starts clients with another login, then stops the previous ones.
    pub(super) fn move_to(&mut self, login: Login) {
        self.stage = self.stage.logged_in(login);
        let start = async { Workload::start(&self.stage, &mut self.chance) };
        let previous = std::mem::replace(&mut self.workload, self.runtime.block_on(start));
        self.runtime.block_on(previous.stop());
        self.await_progress();
    }

    /// Stops, and checks that every acknowledged record is there once and the history is sound.
    pub(super) fn finish(self) {
        let (workload, stage) = (self.workload, self.stage);
        self.runtime.block_on(async {
            stage.recorder.invoke(0, Action::Heal);
            stage.acknowledgements_everywhere(10).await;
            workload.stop().await;
            verify(&stage, &mut [0; PARTITIONS as usize]).await;
            for partition in 0..PARTITIONS {
                read_to_end(&stage, partition, 0, true).await;
            }
        });
        judge(&stage);
    }
}
