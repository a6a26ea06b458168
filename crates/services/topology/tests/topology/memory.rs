//! What a queue and a binding take, as resident memory.

use std::process::Command;

use topology::*;

use crate::fixture::*;

/// Enough that a huge page of 2 MiB changes the result little.
const COUNT: usize = 100_000;

/// Set in the child process that measures. Other tests would add to the memory of this one.
const ALONE: &str = "STRAND_TEST_ALONE";

#[test]
#[ignore = "long"]
fn memory_stays_within_its_bounds() {
    if std::env::var_os(ALONE).is_some() {
        return measure();
    }
    let output = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "memory::memory_stays_within_its_bounds"])
        .args(["--include-ignored", "--nocapture"])
        .env(ALONE, "1")
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    println!("{printed}");
    assert!(printed.contains("1 passed"), "{output:?}");
}

fn measure() {
    let mut topology = Topology::default();
    let of_queue = growth(|number| drop(topology.add_queue(&format!("queue-{number}"), &[])));
    let of_binding = growth(|number| {
        let (queue, key) = (
            format!("queue-{}", number % 100),
            format!("key-{number:07}"),
        );
        topology.bind("amq.direct", &queue, &key, &[]);
    });
    println!("{of_queue} bytes per queue, {of_binding} per binding");
    assert!(of_queue < 480 && of_binding < 215);
}

/// How many more bytes are resident for each call of `add`.
fn growth(add: impl FnMut(usize)) -> usize {
    let resident = || {
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let (_, rest) = status.split_once("RssAnon:").unwrap();
        let kibibytes: usize = rest.split_whitespace().next().unwrap().parse().unwrap();
        kibibytes << 10
    };
    let before = resident();
    (0..COUNT).for_each(add);
    resident().saturating_sub(before) / COUNT
}
