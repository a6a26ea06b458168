//! Power cuts under load: what was acknowledged on an fsync topic is found at its offset when the power is back.
//!
//! `STRAND_POWER_CUTS` sets the number of cuts (3 unless set).

use std::process::{Command, Stdio};

use checker::history::Action;
use strandline_tests::chance::Chance;
use strandline_tests::harness::{
    Broker, LoopDisk, Plan, Running, TIMEOUT, lines_of, number_from_environment, skip,
};
use strandline_tests::load::{PARTITIONS, Stage, Workload, judge, read_to_end, verify};
use tokio::runtime::Runtime;

#[test]
fn no_acknowledged_record_is_lost_when_the_power_of_a_broker_alone_is_cut() {
    let disk = match LoopDisk::make(512) {
        Ok(disk) => disk,
        Err(lacking) => return skip("power cuts of one broker", &lacking),
    };
    let mut chance = Chance::seeded();
    let mut broker = Broker::start_as(Plan {
        data: Some(disk.path().join("data")),
        ..Plan::default()
    });
    let topic = "cut";
    let create =
        format!("topic create {topic} --partitions {PARTITIONS} --config segment.bytes=65536");
    broker.typed(&create).ok();
    let stage = Stage::new(topic.into(), vec![broker.grpc().to_owned()]);
    let runtime = Runtime::new().expect("a runtime starts");
    runtime.block_on(async {
        let load = Workload::start(&stage, &mut chance);
        let mut verified = [0; PARTITIONS as usize];
        for cut in 1..=number_from_environment("STRAND_POWER_CUTS", 3) {
            stage.acknowledgements(chance.below(200)).await;
            // A broker without power neither acknowledges records nor reports disk errors.
            broker.freeze();
            disk.cut_power();
            broker.kill();
            disk.restore_power();
            broker.restart();
            stage.moved_to(vec![broker.grpc().to_owned()]);
            verify(&stage, &mut verified).await;
            println!("cut {cut}: {} batches acknowledged", stage.acknowledged());
        }
        stage.recorder.invoke(0, Action::Heal);
        stage.acknowledgements(100).await;
        load.stop().await;
        for partition in 0..PARTITIONS {
            read_to_end(&stage, partition, 0, true).await;
        }
    });
    judge(&stage);
    assert_eq!(broker.terminate().code, Some(0));
}

#[test]
fn the_power_returns_although_another_mount_namespace_has_the_disk() {
    let disk = match LoopDisk::make(32) {
        Ok(disk) => disk,
        Err(lacking) => return skip("a power cut beside a mount namespace", &lacking),
    };
    let mut other = Command::new("unshare");
    other.args(["--mount", "sh", "-c", "echo made && exec sleep 600"]);
    let (_other, pipes) = Running::spawn(other.stdout(Stdio::piped()));
    let lines = lines_of(pipes.stdout.unwrap());
    lines.recv_timeout(TIMEOUT).unwrap();
    disk.cut_power();
    disk.restore_power();
    std::fs::write(disk.path().join("file"), "written").unwrap();
}
