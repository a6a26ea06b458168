//! Brokers whose names resolve only among themselves, as in a Compose network: a client needs to reach just one.

use std::fs;

use strandline_tests::harness::{
    Cluster, Location, Ran, TIMEOUT, command_exists, is_root, run, skip, strand_under,
};

use crate::cluster::lines::{all_there, numbered};
use crate::cluster::names::with_hosts;

const TOPIC: &str = "numbered";
const NAME: &str = "strand-inside.test";

#[test]
#[ignore = "long"]
fn a_client_that_reaches_one_broker_only_produces_and_consumes_while_leaders_change() {
    if !is_root() || !command_exists("unshare") {
        return skip("names from inside", "it needs root and `unshare`");
    }
    let home = tempfile::tempdir().unwrap();
    let hosts = |file: &str, address: &str| {
        let file = home.path().join(file);
        fs::write(&file, format!("{address} {NAME}\n")).unwrap();
        with_hosts(&file)
    };
    let inside = Location {
        name: Some(NAME.to_owned()),
        under: hosts("inside", "127.0.0.1"),
        ..Location::default()
    };
    // Nothing listens there.
    let outside = hosts("outside", "127.0.78.1");
    let mut cluster = Cluster::start_at(vec![inside; 3], &[]);
    cluster.create_topic(TOPIC, 1, 3, &[]).ok();
    let via = (cluster.await_leader(TOPIC, 0) + 1) % 3;
    let client = |cluster: &Cluster, arguments: &[&str], input: &[u8]| -> Ran {
        let mut command = strand_under(&outside, None);
        command
            .args(arguments)
            .args(["--partition", "0", "--timeout", "60s"])
            .args(["--server", &cluster.grpc(via)]);
        run(command, input, TIMEOUT)
    };
    let consume = ["consume", TOPIC, "--from-beginning", "--until-end"];
    for round in 0..3 {
        let input = numbered(round * 100, (round + 1) * 100);
        client(&cluster, &["produce", TOPIC], &input).ok();
        let read = client(&cluster, &consume, b"").ok();
        assert_eq!(read.stdout, numbered(0, (round + 1) * 100));
        let leader = cluster.await_leader(TOPIC, 0);
        if leader != via {
            cluster.kill(leader);
            cluster.restart(leader);
        }
    }
    all_there(&cluster, TOPIC, 300);
}
