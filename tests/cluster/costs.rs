//! What pipelined Kafka requests for 50 partitions cost their leader and a follower, in system calls.

use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

use kafka_wire::messages::produce::{PartitionProduceData, ProduceRequest};
use strandline_tests::harness::kafka::{ask_over, frame, produce, read_response};
use strandline_tests::harness::{Cluster, eventually};

const TOPIC: &str = "keyed";
const PARTITIONS: usize = 50;
const IN_FLIGHT: usize = 4;

/// Calls of `pwritev` for segments, `writev` for sockets, and `write` for waking a core.
fn writes_of(process: u32) -> usize {
    let counts = std::fs::read_to_string(format!("/proc/{process}/io")).unwrap();
    let count = counts.lines().find_map(|it| it.strip_prefix("syscw: "));
    count.unwrap().parse().unwrap()
}

#[test]
#[ignore = "long"]
fn pipelined_requests_share_one_append_for_each_partition_and_a_few_writes_to_each_peer() {
    let flags = [
        "--cores=2",
        "--heartbeat-interval=1s",
        "--election-timeout=6s",
        "--hibernate-after=1h",
    ];
    let mut cluster = Cluster::start_with(3, &flags);
    cluster
        .create_topic(TOPIC, 3 * PARTITIONS as u32, 3, &["durability=page-cache"])
        .ok();
    let mut request = produce(TOPIC, b"record");
    let batch = request.topic_data[0].partition_data[0].clone();
    let to = |index| PartitionProduceData {
        index,
        ..batch.clone()
    };
    request.topic_data[0].partition_data = (0..3 * PARTITIONS as i32).map(to).collect();
    let (leader, mut connection, led) = eventually("a broker leads 50 partitions", || {
        cluster.ids().into_iter().find_map(|id| {
            let mut connection = TcpStream::connect(cluster.kafka(id)).unwrap();
            connection
                .set_read_timeout(Some(Duration::from_secs(60)))
                .unwrap();
            let answer = ask_over(&mut connection, &request, 9).unwrap();
            let taken =
                (answer.responses[0].partition_responses.iter()).filter(|it| it.error_code == 0);
            let led: Vec<_> = taken.take(PARTITIONS).map(|it| to(it.index)).collect();
            (led.len() == PARTITIONS).then_some((id, connection, led))
        })
    });
    request.topic_data[0].partition_data = led;
    let requests = frame(&request, 9).repeat(IN_FLIGHT);
    let processes = [leader, (leader + 1) % 3].map(|id| cluster.pid(id));
    let mut rounds = [(); 31].map(|()| {
        let before = processes.map(writes_of);
        connection.write_all(&requests).unwrap();
        for _ in 0..IN_FLIGHT {
            let answer = read_response::<ProduceRequest>(&mut connection, 9).unwrap();
            assert!((answer.responses[0].partition_responses.iter()).all(|it| it.error_code == 0));
        }
        [0, 1].map(|role| writes_of(processes[role]) - before[role])
    });
    for role in [0, 1] {
        rounds.sort_unstable_by_key(|round| round[role]);
        let median = rounds[rounds.len() / 2][role];
        eprintln!("writes for {IN_FLIGHT} requests: {median}");
        assert!(
            (PARTITIONS / 2..2 * PARTITIONS).contains(&median),
            "{rounds:?}"
        );
    }
}
