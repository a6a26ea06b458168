//! What a Kafka request with a batch for each of 50 partitions costs.

use std::net::TcpStream;

use kafka_wire::messages::produce::PartitionProduceData;
use strandline_tests::harness::kafka::{ask_over, produce};

use super::{Call, TOPIC, trace_of};

const PARTITIONS: i32 = 50;
const REQUESTS: usize = 40;

#[test]
fn a_request_costs_one_write_for_each_partition_and_one_wake_up_each_way() {
    let traced = trace_of("%desc,%network", PARTITIONS, "page-cache", |broker| {
        let mut request = produce(TOPIC, b"record");
        let batches = &mut request.topic_data[0].partition_data;
        *batches = (0..PARTITIONS)
            .map(|index| PartitionProduceData {
                index,
                ..batches[0].clone()
            })
            .collect();
        let mut connection = TcpStream::connect(broker.kafka()).unwrap();
        for _ in 0..REQUESTS {
            ask_over(&mut connection, &request, 9).unwrap();
        }
    });
    let Some(calls) = traced else { return };
    let is_response =
        |call: &Call| call.is_send() && !call.name.starts_with("re") && call.result > 1_000;
    // The median leaves out the first requests, and those beside background work.
    let median = |counts: fn(&Call) -> bool| {
        let requests = calls.rsplit(is_response).take(REQUESTS);
        let mut all: Vec<_> = requests
            .map(|calls| calls.iter().filter(|it| counts(it)).count())
            .collect();
        all.sort_unstable();
        all[REQUESTS / 2]
    };
    assert_eq!(median(Call::is_write), PARTITIONS as usize);
    // A core is woken through its eventfd.
    let (wake_ups, others) = (median(|it| it.name == "write"), median(|it| !it.is_write()));
    assert!(
        (1..=2).contains(&wake_ups) && others <= 20,
        "{wake_ups} wake-ups in {others} calls"
    );
}
