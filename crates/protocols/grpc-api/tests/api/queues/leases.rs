//! Taking and settling messages, and dead letters.

use rpc::v1;

use super::{WAIT_MS, entry, list, of_q, text, texts};
use crate::stage::{Stage, reason, reason_in};

pub(super) fn without_backoff(attempts: i64) -> v1::QueueOptions {
    v1::QueueOptions {
        attempts: Some(attempts),
        backoff_ms: Some(0),
        ..Default::default()
    }
}

pub(super) fn leases(messages: &[v1::LeasedMessage]) -> Vec<String> {
    messages.iter().map(|leased| leased.lease.clone()).collect()
}

pub(super) fn reasons(results: Vec<v1::LeaseResult>) -> Vec<String> {
    results
        .into_iter()
        .map(|result| reason_in(result.error))
        .collect()
}

async fn acknowledge(stage: &Stage, leases: Vec<String>) -> Vec<String> {
    let answer = stage
        .queues()
        .acknowledge(of_q!(AcknowledgeRequest, leases: leases))
        .await;
    reasons(answer.unwrap().into_inner().results)
}

async fn release(stage: &Stage, request: v1::ReleaseRequest) {
    let answer = stage.queues().release(request).await;
    assert_eq!(reasons(answer.unwrap().into_inner().results), [""]);
}

async fn dead_letters(stage: &Stage) -> Vec<v1::DeadLetterInfo> {
    let (mut all, mut request) = (Vec::new(), of_q!(ListDeadLettersRequest, page_size: 1));
    loop {
        let page = stage.queues().list_dead_letters(request.clone()).await;
        let page = page.unwrap().into_inner();
        assert!(page.dead_letters.len() <= 1);
        all.extend(page.dead_letters);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return all;
        }
    }
}

#[tokio::test]
async fn a_waiting_take_gets_the_next_message_and_it_is_acknowledged_once() {
    let stage = Stage::with_queue(Default::default()).await;
    let nothing = stage.queues().take(of_q!(TakeRequest)).await;
    assert_eq!(nothing.unwrap().into_inner().messages, []);
    let (taken, ()) = tokio::join!(stage.take(1), stage.send_values(&["job"]));
    assert_eq!(texts(&taken), ["job"]);
    assert_eq!((taken[0].attempt, taken[0].lease_ms), (1, 30_000));
    assert!((1..=30_000).contains(&taken[0].lease_left_ms));
    assert_eq!(acknowledge(&stage, leases(&taken)).await, [""]);
    assert_eq!(acknowledge(&stage, leases(&taken)).await, ["UNKNOWN_LEASE"]);
    assert_eq!(stage.counts().await.acknowledged_total, 1);
}

#[tokio::test]
async fn an_expired_lease_settles_nothing_even_beside_its_successor() {
    let stage = Stage::with_queue(without_backoff(5)).await;
    stage.send_values(&["job"]).await;
    let first = leases(&stage.take(1).await);
    let shorten = of_q!(ExtendLeaseRequest, leases: first.clone(), lease_ms: Some(100));
    let shortened = stage.queues().extend_lease(shorten.clone()).await;
    assert_eq!(reasons(shortened.unwrap().into_inner().results), [""]);
    let second = stage.take(1).await;
    assert_eq!((second[0].attempt, second[0].redelivered), (2, true));
    let late = stage.queues().extend_lease(shorten).await;
    assert_eq!(
        reasons(late.unwrap().into_inner().results),
        ["LEASE_EXPIRED"]
    );
    assert_eq!(acknowledge(&stage, first.clone()).await, ["LEASE_EXPIRED"]);
    let both = [first, leases(&second)].concat();
    assert_eq!(acknowledge(&stage, both).await, ["LEASE_EXPIRED", ""]);
}

#[tokio::test]
async fn each_bad_lease_has_its_own_error_and_the_good_one_is_settled() {
    let stage = Stage::with_queue(Default::default()).await;
    stage.send_values(&["of the deleted queue"]).await;
    let old = stage.take(1).await.remove(0).lease;
    stage
        .queues()
        .delete_queue(of_q!(DeleteQueueRequest))
        .await
        .unwrap();
    stage
        .create_queue(list("q", Default::default()))
        .await
        .unwrap();
    stage.send_values(&["job"]).await;
    let good = stage.take(1).await.remove(0).lease;
    let [queue, partition, message, _] = good.split('-').collect::<Vec<_>>()[..] else {
        panic!("{good}");
    };
    let cases = [
        (old, "UNKNOWN_LEASE"),
        (format!("{queue}-4000000-{message}-1"), "UNKNOWN_LEASE"),
        (
            format!("{queue}-{partition}-{}-1", u64::MAX),
            "UNKNOWN_LEASE",
        ),
        ("no lease".to_owned(), "INVALID_FIELD"),
        (good.clone(), ""),
        (good.clone(), "INVALID_FIELD"),
    ];
    let (given, expected): (Vec<_>, Vec<_>) = cases.into_iter().unzip();
    assert_eq!(acknowledge(&stage, given).await, expected);
    for leases in [Vec::new(), vec![good.clone(); 10_001]] {
        let refused = stage
            .queues()
            .reject(of_q!(RejectRequest, leases: leases))
            .await;
        assert_eq!(reason(refused), "INVALID_FIELD");
    }
    for request in [
        of_q!(TakeRequest, lease_ms: Some(99)),
        of_q!(TakeRequest, max_messages: -1),
        of_q!(TakeRequest, max_wait_ms: -1),
    ] {
        assert_eq!(reason(stage.queues().take(request).await), "INVALID_FIELD");
    }
}

#[tokio::test]
async fn a_release_counts_an_attempt_unless_it_says_otherwise() {
    let stage = Stage::with_queue(without_backoff(5)).await;
    stage.send_values(&["job"]).await;
    let mut attempts = Vec::new();
    for (uncounted, delay_ms) in [(true, None), (false, None), (false, Some(3_600_000))] {
        let taken = stage.take(1).await;
        attempts.push(taken[0].attempt);
        let request =
            of_q!(ReleaseRequest, leases: leases(&taken), uncounted: uncounted, delay_ms: delay_ms);
        release(&stage, request).await;
    }
    assert_eq!(attempts, [1, 1, 2]);
    assert_eq!(stage.counts().await.delayed, 1);
}

#[tokio::test]
async fn dead_letters_say_why_and_can_be_redriven_or_deleted() {
    let stage = Stage::with_queue(without_backoff(1)).await;
    stage.send_values(&["failed", "rejected"]).await;
    let taken = leases(&stage.take(2).await);
    release(&stage, of_q!(ReleaseRequest, leases: taken[..1].to_vec())).await;
    let mut api = stage.queues();
    api.reject(of_q!(RejectRequest, leases: taken[1..].to_vec()))
        .await
        .unwrap();
    let expiring = v1::SendEntry {
        ttl_ms: Some(0),
        ..entry("expired")
    };
    stage.send(vec![expiring]).await;
    let dead = dead_letters(&stage).await;
    let why = dead
        .iter()
        .map(|one| format!("{} {}", text(&one.message), one.reason));
    assert_eq!(
        why.collect::<Vec<_>>(),
        [
            "failed delivery_limit",
            "rejected rejected",
            "expired expired"
        ]
    );
    assert!(dead[0].attempts == 1 && dead[0].died_at_ms > 0);

    for ids in [Vec::new(), vec!["x".to_owned()]] {
        assert_eq!(
            reason(api.redrive(of_q!(RedriveRequest, ids: ids)).await),
            "INVALID_FIELD"
        );
    }
    let ids = vec![dead[0].message.clone().unwrap().id];
    let redriven = api.redrive(of_q!(RedriveRequest, ids: ids)).await;
    assert_eq!(redriven.unwrap().into_inner().messages, 1);
    let again = stage.take(9).await;
    assert_eq!(
        (texts(&again), again[0].attempt),
        (vec!["failed".to_owned()], 1)
    );
    let deleted = api
        .delete_dead_letters(of_q!(DeleteDeadLettersRequest, all: true))
        .await;
    assert_eq!(deleted.unwrap().into_inner().messages, 2);
    assert_eq!(dead_letters(&stage).await, []);
}

#[tokio::test]
async fn what_does_not_fit_a_response_goes_back_unseen() {
    let stage = Stage::open_with(|_| {}, |api| api.message_bytes_max = 10_000).await;
    stage
        .create_queue(list("q", Default::default()))
        .await
        .unwrap();
    stage.send_values(&["job"; 100]).await;
    let first = stage.take(100).await.len();
    assert!((1..100).contains(&first), "{first}");
    let next = stage.take(1).await;
    assert_eq!((next[0].attempt, next[0].redelivered), (1, false));
    assert_eq!(stage.counts().await.held, first as i64 + 1);
}

#[tokio::test]
async fn a_waiting_take_ends_at_shutdown() {
    let stage = Stage::with_queue(Default::default()).await;
    stage.stop.stop();
    let waited = stage
        .queues()
        .take(of_q!(TakeRequest, max_wait_ms: WAIT_MS))
        .await;
    assert_eq!(reason(waited), "SHUTTING_DOWN");
}
