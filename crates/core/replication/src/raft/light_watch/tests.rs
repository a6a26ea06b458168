use std::time::Duration;

use futures_util::FutureExt;
use openraft::AsyncRuntime;
use openraft::testing::runtime::Suite;

use super::*;
use crate::raft::runtime::Runtime;

/// xorshift: small steps that differ between the threads.
struct Random(u64);

impl Random {
    fn below(&mut self, end: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0 % end
    }
}

/// Sends a number, waits for the other side's, and so on. No later value makes up for a wake-up that is lost.
async fn play(
    mut random: Random,
    ours: LightWatchSender<u64>,
    mut theirs: LightWatchReceiver<u64>,
) {
    for round in 1..=20_000 {
        for _ in 0..random.below(300) {
            std::hint::spin_loop();
        }
        assert!(ours.send_if_greater(round));
        while *theirs.borrow_watched() < round {
            if random.below(4) == 0 {
                // A wait that is given up must not take the wake-up of the next one with it.
                let _ = theirs.changed().now_or_never();
            } else {
                theirs.changed().await.unwrap();
            }
        }
    }
}

#[test]
fn no_wake_up_is_lost_between_threads() {
    let seed = std::env::var("STRAND_WATCH_SEED").map_or_else(
        |_| crate::process::random_u64() | 1,
        |seed| seed.parse().unwrap(),
    );
    println!("STRAND_WATCH_SEED={seed}");
    let (ping, pinged) = LightWatch::channel(0);
    let (pong, ponged) = LightWatch::channel(0);
    let run = |random, ours, theirs| {
        let runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = { runtime }.enable_time().build().unwrap();
        runtime.block_on(async {
            let play = play(random, ours, theirs);
            let played = tokio::time::timeout(Duration::from_secs(60), play).await;
            played.expect("a wake-up was lost");
        });
    };
    std::thread::scope(|scope| {
        scope.spawn(|| run(Random(seed), ping, ponged));
        scope.spawn(|| run(Random(seed.rotate_left(32)), pong, pinged));
    });
}

#[tokio::test]
async fn the_last_value_is_seen_before_the_end() {
    let (sender, mut receiver) = LightWatch::channel(0);
    sender.send(1).unwrap();
    drop(sender);
    receiver.changed().await.unwrap();
    assert_eq!(*receiver.borrow_watched(), 1);
    assert!(receiver.changed().await.is_err());
}

#[tokio::test]
async fn a_receiver_that_waits_is_woken_when_the_last_sender_is_dropped() {
    let (sender, mut receiver) = LightWatch::channel(0);
    let other = sender.clone();
    let waits = tokio::spawn(async move { receiver.changed().await });
    tokio::task::yield_now().await;
    drop(sender);
    tokio::task::yield_now().await;
    assert!(!waits.is_finished());
    drop(other);
    assert!(waits.await.unwrap().is_err());
}

#[test]
fn the_runtime_passes_openrafts_suite() {
    Suite::test_all_on(&mut Runtime::new(1));
}
