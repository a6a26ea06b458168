//! Many new partitions do not all hold their elections at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use broker_fixture::{Stage, eventually};
use bytes::Bytes;
use model::GroupId;
use peers::RequestKind;

#[tokio::test]
async fn partitions_that_have_no_leader_yet_hold_up_the_opening_of_further_ones() {
    let stage = Stage::with_settings(3, |settings| settings.parallel_opens_max = 1).await;
    stage.create(0, "first", 1, 3).await;
    let votes_pass = Arc::new(AtomicBool::new(false));
    let passes = votes_pass.clone();
    stage.network.alter(move |_, _, request| {
        let is_vote = matches!(request.kind, RequestKind::Vote | RequestKind::PreVote);
        if is_vote && matches!(request.group, GroupId::Log { .. }) && !passes.load(Ordering::SeqCst)
        {
            request.head = Bytes::new();
        }
    });
    let began = Instant::now();
    let watch = async {
        let is_third_open = async || stage.broker(0).open_partitions().len() > 1 + 2;
        eventually("a third one is opened all the same", is_third_open).await;
        votes_pass.store(true, Ordering::SeqCst);
        began.elapsed()
    };
    let ((), held_up) = tokio::join!(stage.create(0, "t", 8, 3), watch);
    assert!(held_up >= Duration::from_secs(2), "{held_up:?}");
    stage.leader_of("t", 7).await;
}
