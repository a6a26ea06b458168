//! The limit of open files bounds neither the partitions of a broker nor what is written to them.

use strandline_tests::harness::{Broker, Plan};

fn start_with_limit(flags: &str) -> Broker {
    let limited = format!("ulimit {flags} && exec \"$0\" \"$@\"");
    Broker::start_as(Plan {
        under: ["sh", "-c", &limited].map(str::to_owned).to_vec(),
        ..Plan::default()
    })
}

#[test]
fn a_topic_of_more_partitions_than_the_soft_limit_of_open_files_is_served() {
    let broker = start_with_limit("-S -n 128");
    broker.typed("topic create many --partitions 150").ok();
    // The topic that comes after it is the first to lack a file.
    for (topic, partition) in [("many", "149"), ("later", "0")] {
        let target = format!("{topic} --partition {partition}");
        broker.piped(&format!("produce {target}"), b"line\n").ok();
        let consume = format!("consume {target} --from-beginning --until-end");
        assert_eq!(broker.typed(&consume).ok().text(), "line\n");
    }
}

#[test]
#[ignore = "long"]
fn more_partitions_than_the_hard_limit_of_open_files_are_written_read_and_recovered() {
    // Segments leave a quarter of the limit, which must cover an empty broker's three dozen files and those of one
    // fetch.
    let mut broker = start_with_limit("-n 280");
    let lines: String = (0..200).map(|key| format!("{key}:{key}\n")).collect();
    let topics: Vec<_> = (0..15).map(|number| format!("t{number}")).collect();
    for (topic, durability) in topics.iter().zip(["fsync", "page-cache"].iter().cycle()) {
        let create =
            format!("topic create {topic} --partitions 20 --config durability={durability}");
        broker.typed(&create).ok();
    }
    for written in 1..=2 {
        for topic in &topics {
            let produce = ["produce", topic, "--key-separator", ":"];
            broker.strand_in(&produce, lines.as_bytes()).ok();
        }
        broker.kill();
        broker.restart();
        for topic in &topics {
            let text = broker.read(topic);
            let mut values: Vec<usize> = text.lines().map(|line| line.parse().unwrap()).collect();
            values.sort_unstable();
            let expected: Vec<_> = (0..200 * written).map(|at| at / written).collect();
            assert_eq!(values, expected, "{topic}");
        }
    }
}
