//! From open to closed and back, under load and without losing a record.

use std::path::Path;

use kafka_wire::ErrorCode;
use strandline_client::{FindingKind, Principal};
use strandline_tests::harness::{Cluster, Login, SecretFiles, eventually, kafka, new_cluster_key};

use super::load::{Load, TOPIC};
use super::{add_app, admin, assert_app_was_never_refused, report};
use crate::cluster::released::LAST_RELEASE;

#[test]
#[ignore = "long"]
fn a_cluster_of_the_last_release_is_upgraded_closed_and_opened_under_load() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let Some(released) = LAST_RELEASE.binary(&home, "closing an upgraded cluster") else {
        return;
    };
    let mut cluster = start(Some(&released));
    let load = Load::start(&cluster, Login::default());
    for id in cluster.ids() {
        if id > 0 {
            let add = ["security", "user", "add", "app", "--no-password", "--json"];
            let refused = cluster.admin_at(0, &add).exits(4);
            assert_eq!(refused.json_error()["reason"], "UPGRADE_FIRST");
        }
        roll(&mut cluster, &load, id, |cluster| cluster.run_as(id, None));
    }
    close_and_open(cluster, load);
}

#[test]
#[ignore = "long"]
fn a_cluster_without_a_key_is_closed_and_opened_under_load() {
    let cluster = start(None);
    let load = Load::start(&cluster, Login::default());
    close_and_open(cluster, load);
}

fn start(binary: Option<&Path>) -> Cluster {
    let mut cluster = Cluster::plan(3, &[]);
    for id in cluster.ids() {
        cluster.run_as(id, binary);
        cluster.launch(id);
    }
    cluster.await_all_ready();
    cluster
}

/// Stops a broker, changes it and starts it again.
#[track_caller]
fn roll(cluster: &mut Cluster, load: &Load, id: u32, change: impl FnOnce(&mut Cluster)) {
    assert_eq!(cluster.terminate(id).code, Some(0), "broker {id}");
    change(cluster);
    cluster.restart(id);
    load.await_progress();
}

fn close_and_open(mut cluster: Cluster, mut load: Load) {
    let (files, key) = (SecretFiles::default(), new_cluster_key());
    let flag = format!("--cluster-key={}", files.write("cluster.pem", &key));
    for id in cluster.ids() {
        if id == 2 {
            let refused = cluster.admin_at(0, &["security", "close", "--yes", "--json"]);
            let error = refused.exits(4).json_error();
            assert_eq!(error["reason"], "CLUSTER_KEY_NEEDED");
            assert!(error.to_string().contains("broker 2"), "{error}");
        }
        roll(&mut cluster, &load, id, |cluster| {
            cluster.give_flag(id, flag.clone())
        });
    }
    eventually("TLS between all brokers", || {
        report(&cluster).obstacles.is_empty().then_some(())
    });
    let token = add_app(&cluster, TOPIC);
    load.move_to(Login::default().trusting(&key).bearer(&token));
    assert_anonymous_load_is_reported(&cluster);
    assert_app_was_never_refused(&cluster);

    admin(&cluster, "security close --yes");
    for id in cluster.ids() {
        assert!(refuses_anonymous(&cluster, id), "broker {id}");
    }
    load.await_progress();
    assert_app_was_never_refused(&cluster);
    cluster.kill(1);
    cluster.restart(1);
    assert!(refuses_anonymous(&cluster, 1));
    load.await_progress();

    admin(&cluster, "security open --yes");
    for id in cluster.ids() {
        eventually("an open broker", || {
            Login::default().principal_at(&cluster.grpc(id)).ok()
        });
    }
    assert_app_was_never_refused(&cluster);
    load.move_to(Login::default());
    load.finish();
}

#[track_caller]
fn assert_anonymous_load_is_reported(cluster: &Cluster) {
    let report = report(cluster);
    assert!(!report.is_closed);
    let findings = || report.findings.iter().map(|(_, finding)| finding);
    assert!(
        findings().all(|finding| finding.principal == Principal::Anonymous),
        "{report:#?}"
    );
    for kind in [FindingKind::Anonymous, FindingKind::Plaintext] {
        assert!(
            findings().any(|finding| finding.kind == kind),
            "{report:#?}"
        );
    }
    let remedy = format!("strand security allow anonymous write topic {TOPIC}");
    assert!(
        findings().any(|finding| finding.remedy == remedy),
        "{report:#?}"
    );
    assert!(admin(cluster, "security report --json").contains(&remedy));
}

/// Whether both ports refuse an anonymous client. The Kafka request would change nothing.
fn refuses_anonymous(cluster: &Cluster, id: u32) -> bool {
    let over_grpc = Login::default().principal_at(&cluster.grpc(id));
    let over_kafka = kafka::ask(&cluster.kafka(id), &kafka::metadata([TOPIC]), 9);
    over_grpc.is_err_and(|reason| reason == "NOT_PROVEN")
        && over_kafka.topics[0].error_code == i16::from(ErrorCode::TopicAuthorizationFailed)
}
