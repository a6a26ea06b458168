//! The cluster key is replaced while the brokers run: append the new one, move it to the front, remove the old one.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc::{self, TryRecvError};
use std::thread;

use strandline_tests::harness::{Login, eventually, kafka, new_cluster_key};

use super::load::{Load, TOPIC};
use super::{ClosedCluster, add_app, assert_app_was_never_refused};

#[test]
#[ignore = "long"]
fn the_cluster_key_is_rotated_under_load_without_a_failed_request() {
    let ClosedCluster {
        mut cluster,
        files,
        key: old,
    } = ClosedCluster::start();
    let new = new_cluster_key();
    let token = add_app(&cluster, TOPIC);
    let trusting = |keys: &str| Login::default().trusting(keys).bearer(&token);
    let steps = [format!("{old}{new}"), format!("{new}{old}"), new.clone()];
    let app = trusting(&steps[0]);
    let load = Load::start(&cluster, app.clone());
    let rounds = AtomicU32::new(0);
    thread::scope(|scope| {
        // Dropped also where an assertion fails.
        let (_goes_on, ended) = mpsc::channel::<()>();
        let ports = |id| (cluster.grpc(id), cluster.kafka(id));
        let ports: Vec<_> = cluster.ids().into_iter().map(ports).collect();
        let (app, token, rounds) = (&app, &token, &rounds);
        let client = scope.spawn(move || {
            while ended.try_recv() == Err(TryRecvError::Empty) {
                log_in_everywhere(&ports, app, token);
                rounds.fetch_add(1, Ordering::Relaxed);
            }
        });
        for keys in &steps {
            for id in cluster.ids() {
                let reloads = || {
                    cluster
                        .log(id)
                        .matches("reloaded a changed TLS file")
                        .count()
                };
                let before = reloads();
                files.write(&format!("{id}.pem"), keys);
                eventually("the reload", || (reloads() > before).then_some(()));
                // Two more rounds include a whole one in this mixture of keys.
                let goal = rounds.load(Ordering::Relaxed) + 2;
                eventually("new connections", || {
                    assert!(!client.is_finished(), "a new connection has failed");
                    (rounds.load(Ordering::Relaxed) >= goal).then_some(())
                });
            }
        }
    });
    for id in cluster.ids() {
        trusting(&new).principal_at(&cluster.grpc(id)).unwrap();
        trusting(&old).principal_at(&cluster.grpc(id)).unwrap_err();
    }
    assert_app_was_never_refused(&cluster);
    let has_cut = |id| {
        cluster
            .log(id)
            .contains("cut the connections whose CA was removed")
    };
    assert!(
        has_cut(0),
        "the old key had authenticated the first connections between brokers"
    );
    cluster.terminate(2);
    cluster.restart(2);
    load.finish();
}

/// Logs in over new connections to each broker's gRPC and Kafka port.
fn log_in_everywhere(ports: &[(String, String)], app: &Login, token: &str) {
    for (grpc_port, kafka_port) in ports {
        assert_eq!(app.principal_at(grpc_port).unwrap(), "User:app");
        let mut connection = app.connect(kafka_port).unwrap();
        assert_eq!(kafka::log_in(&mut connection, "app", token).unwrap(), 0);
    }
}
