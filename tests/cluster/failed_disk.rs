//! A leader's disk fails: clients continue with the next leader.

use strandline_tests::harness::{Cluster, TamperedSyncs, skip};

#[test]
fn strand_continues_after_the_leaders_disk_fails() {
    let mut cluster = Cluster::start(3);
    cluster.create_topic("t", 1, 3, &[]).ok();
    cluster.strand_in(&["produce", "t"], b"before\n").ok();
    let leader = cluster.await_leader("t", 0);
    let failing = match TamperedSyncs::attach(cluster.pid(leader), "error=EIO") {
        Ok(failing) => failing,
        Err(lacking) => return skip("a leader's failing disk", &lacking),
    };
    let server = cluster.grpc(leader);
    for line in ["during\n", "after\n"] {
        let produce = ["produce", "t", "--server", &server];
        strandline_tests::harness::strand(&produce, line.as_bytes()).ok();
    }
    let read = cluster.strand_at(leader, &["consume", "t", "--from-beginning", "--until-end"]);
    assert_eq!(read.ok().text(), "before\nduring\nafter\n");
    failing.detach();
}
