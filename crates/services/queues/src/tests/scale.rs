//! Memory, and the bounds on the work of one command.

use super::*;

#[test]
fn four_billion_messages_in_a_run_cost_as_much_as_one() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(plain(u32::MAX));
    assert_eq!(log.take(u32::MAX).len(), 1);
    log.settle(lease(5, u32::MAX - 10, 1), Settlement::Accept);
    assert_eq!(log.states(), [0, 0, 10, 0]);
    assert!(log.engine.encode().len() < 200);
}

#[test]
fn the_bytes_of_lists_include_held_and_dead_messages() {
    let mut log = TestLog::list(|_| {});
    log.enqueue(EnqueueRun {
        bytes: 400,
        ..plain(4)
    });
    log.take(3);
    log.settle(lease(0, 1, 1), Settlement::Reject);
    log.settle(lease(1, 1, 1), Settlement::Accept);
    assert_eq!(log.engine.list_bytes(), 300);
}

#[test]
fn a_purge_empties_a_list_at_once_and_ticks_release_its_records() {
    let steps = crate::engine::TIMER_STEPS_MAX;
    let count = 2 * steps + 1;
    let mut log = TestLog::scattered(count, |_| None);
    assert_eq!(log.op(Op::Purge), Reply::Count(count.into()));
    assert_eq!(log.states(), [0, 0, 0, 0]);
    log.is_unchecked = false;
    for released in [steps, 2 * steps] {
        let floor = Offset::new(u64::from(released) * 2);
        assert_eq!(
            (log.engine.list_floor(), log.next_timer()),
            (Some(floor), Some(0))
        );
        log.tick(0);
    }
    assert_eq!((log.engine.list_floor(), log.next_timer()), (None, None));
}

#[test]
fn overdue_timers_take_several_commands_and_nothing_is_late_meanwhile() {
    let steps = crate::engine::TIMER_STEPS_MAX;
    let mut log = TestLog::scattered(3 * steps, |_| Some(ms(10)));
    log.take_as(1, timed(11));
    log.tick(10);
    assert_eq!(
        (log.counts().ready, log.next_timer()),
        (u64::from(2 * steps - 1), Some(10))
    );
    assert_eq!(log.take(1), []);
    assert_eq!(log.next_timer(), Some(11));
}

#[cfg(target_os = "linux")]
#[test]
fn memory_stays_within_its_bounds() {
    // Other tests would add to the memory of this process, so a child process measures.
    const ALONE: &str = "STRAND_TEST_ALONE";
    if std::env::var_os(ALONE).is_some() {
        return measure_memory();
    }
    let output = run_alone(
        "tests::scale::memory_stays_within_its_bounds",
        &[(ALONE, "1")],
    );
    let printed = String::from_utf8_lossy(&output.stdout);
    println!("{printed}");
    assert!(printed.contains("1 passed"), "{output:?}");
}

#[cfg(target_os = "linux")]
fn measure_memory() {
    let mut log = TestLog::list(|_| {});
    log.is_unchecked = true;
    let bytes = growth(|| {
        for first in (2..20_002).step_by(100) {
            let list = |number| {
                (
                    QueueNumber(number),
                    configure(1, MessageSource::List, |_| {}),
                )
            };
            log.round(A, None, (first..first + 100).map(list).collect());
        }
    });
    println!("{} bytes per empty queue", bytes / 20_000);
    assert!(bytes / 20_000 < 450);

    let bytes = growth(|| {
        for _ in 0..10_000 {
            log.now += 1;
            log.enqueue(plain(1000));
        }
    });
    println!("{bytes} bytes for ten million messages in runs");
    assert!(bytes < 1 << 20);

    let single = |first| {
        (
            QueueNumber(u64::from(first) + 2),
            Op::Enqueue(EnqueueRun { first, ..plain(1) }),
        )
    };
    let bytes = growth(|| {
        for _ in 0..500 {
            let batch = Some(log.batch(100));
            log.round(A, batch, (0..100).map(single).collect());
        }
    });
    println!("{} bytes per interleaved message", bytes / 50_000);
    assert!(bytes / 50_000 <= 52);
}

/// How many more bytes are resident after `work`.
#[cfg(target_os = "linux")]
fn growth(work: impl FnOnce()) -> u64 {
    let resident = || {
        let status = std::fs::read_to_string("/proc/self/status").unwrap();
        let line = status
            .lines()
            .find_map(|line| line.strip_prefix("RssAnon:"));
        line.unwrap()
            .trim_end_matches("kB")
            .trim()
            .parse::<u64>()
            .unwrap()
            * 1024
    };
    let before = resident();
    work();
    resident().saturating_sub(before)
}

#[test]
fn the_memory_of_a_high_priority_counts() {
    let mut log = TestLog::list(|settings| settings.priority_max = 255);
    log.enqueue(EnqueueRun {
        priority: 255,
        ..plain(1)
    });
    assert!(log.engine.message_memory() > 8_000);
}
