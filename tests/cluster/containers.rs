//! Brokers that see their data directory through a mount of their own at each start, as in containers and in services with
//! `ProtectSystem`.

use std::process::Command;

use strandline_tests::harness::{Cluster, Location, skip};

const UNSHARE: [&str; 2] = ["unshare", "--mount"];

#[test]
fn a_page_cache_topic_needs_no_operator_after_most_brokers_were_killed_in_their_containers() {
    let test = "containers::a_page_cache_topic_needs_no_operator_after_most_brokers_were_killed_in_their_containers";
    let unshared = Command::new(UNSHARE[0]).args([UNSHARE[1], "true"]).status();
    if !unshared.is_ok_and(|status| status.success()) {
        return skip(test, "it may not make mount namespaces");
    }
    let location = Location {
        under: UNSHARE.map(str::to_owned).to_vec(),
        ..Location::default()
    };
    let mut cluster = Cluster::start_at(vec![location; 3], &[]);
    cluster
        .create_topic("lax", 1, 3, &["durability=page-cache"])
        .ok();
    let written = "one\ntwo\nthree\n";
    cluster.piped("produce lax", written.as_bytes()).ok();
    for id in [0, 1] {
        cluster.kill(id);
    }
    for id in [0, 1] {
        cluster.launch(id);
    }
    cluster.await_all_ready();
    let consume = ["consume", "lax", "--from-beginning", "--until-end"];
    assert_eq!(cluster.strand(&consume).ok().text(), written);
}
