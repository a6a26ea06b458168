//! Incremental fetches (KIP-227).

use kafka_listener::KafkaMemory;
use kafka_wire::ErrorCode;
use kafka_wire::messages::fetch::{
    FetchPartition, FetchRequest, FetchResponse, FetchTopic, ForgottenTopic,
};

use crate::stage::{Client, Stage, batch, produce_request};

/// A request that names partitions of the topic `t`, each with its offset.
pub(crate) fn request(
    (session_id, session_epoch): (i32, i32),
    named: &[(i32, i64)],
) -> FetchRequest {
    let partitions = named
        .iter()
        .map(|&(partition, fetch_offset)| FetchPartition {
            partition,
            fetch_offset,
            partition_max_bytes: 1 << 20,
            ..FetchPartition::default()
        });
    let topic = FetchTopic {
        topic: "t".to_owned(),
        partitions: partitions.collect(),
        ..FetchTopic::default()
    };
    FetchRequest {
        session_id,
        session_epoch,
        min_bytes: 1,
        topics: Vec::from_iter((!named.is_empty()).then_some(topic)),
        ..FetchRequest::default()
    }
}

/// Each partition of a response, its error code, and whether it has records.
pub(crate) fn listed(response: &FetchResponse) -> Vec<(i32, i16, bool)> {
    assert_eq!(response.error_code, 0);
    let partitions = response.responses.iter().flat_map(|it| &it.partitions);
    partitions
        .map(|it| {
            let mut runs = it.records.iter().flat_map(|records| &records.0);
            (
                it.partition_index,
                it.error_code,
                runs.any(|run| !run.is_empty()),
            )
        })
        .collect()
}

async fn write_to_first(client: &mut Client, partitions: usize) {
    let batches = vec![batch(&["value"]).to_bytes(); partitions];
    let response = client.ask(&produce_request("t", -1, batches), 9).await;
    assert!(
        response.responses[0]
            .partition_responses
            .iter()
            .all(|it| it.error_code == 0)
    );
}

#[tokio::test]
async fn a_session_names_only_what_has_changed_and_repeats_what_the_client_has_not_passed() {
    let stage = Stage::open().await;
    let (mut client, mut producer) = (stage.client_of("t", 3).await, stage.client().await);
    write_to_first(&mut producer, 3).await;
    let full = client
        .ask(&request((0, 0), &[(0, 1), (1, 1), (2, 1)]), 12)
        .await;
    assert_eq!(listed(&full), [(0, 0, false), (1, 0, false), (2, 0, false)]);
    let id = full.session_id;
    assert_eq!(listed(&client.ask(&request((id, 1), &[]), 12).await), []);
    let waiting = FetchRequest {
        max_wait_ms: 20_000,
        ..request((id, 2), &[])
    };
    let (woken, ()) = tokio::join!(client.ask(&waiting, 12), write_to_first(&mut producer, 1));
    assert_eq!((listed(&woken), woken.session_id), (vec![(0, 0, true)], id));
    let beyond = ErrorCode::OffsetOutOfRange.into();
    let steps: [(&[_], &[_]); 5] = [
        (&[], &[(0, 0, true)]),
        (&[(0, 2)], &[]),
        (
            &[(1, 9), (2, -5)],
            &[(1, beyond, false), (2, beyond, false)],
        ),
        (&[], &[(1, beyond, false), (2, beyond, false)]),
        (&[(1, 1), (2, 1)], &[(1, 0, false), (2, 0, false)]),
    ];
    for (epoch, (named, expected)) in (3..).zip(steps) {
        assert_eq!(
            listed(&client.ask(&request((id, epoch), named), 12).await),
            expected,
            "{epoch}"
        );
    }
    write_to_first(&mut producer, 2).await;
    let mut forgetting = request((id, 8), &[]);
    forgetting.forgotten_topics_data.push(ForgottenTopic {
        topic: "t".to_owned(),
        partitions: vec![0],
        ..ForgottenTopic::default()
    });
    assert_eq!(listed(&client.ask(&forgetting, 12).await), [(1, 0, true)]);
}

#[tokio::test]
async fn partitions_take_turns_in_responses_that_hold_one_batch() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 3).await;
    for _ in 0..3 {
        write_to_first(&mut client, 3).await;
    }
    let (mut id, mut named) = (0, vec![(0, 0), (1, 0), (2, 0)]);
    for epoch in 0..9 {
        let response = client
            .ask(
                &FetchRequest {
                    max_bytes: 1,
                    ..request((id, epoch), &named)
                },
                12,
            )
            .await;
        let served: Vec<_> = listed(&response).into_iter().filter(|it| it.2).collect();
        assert_eq!(served, [(epoch % 3, 0, true)]);
        (id, named) = (
            response.session_id,
            vec![(epoch % 3, i64::from(epoch / 3 + 1))],
        );
    }
}

#[tokio::test]
async fn a_session_takes_only_its_next_epoch_on_its_own_connection_until_it_is_closed() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let id = client.ask(&request((0, 0), &[(0, 0)]), 12).await.session_id;
    let stranger = stage.client().await.ask(&request((id, 1), &[]), 12).await;
    assert_eq!(
        stranger.error_code,
        i16::from(ErrorCode::FetchSessionIdNotFound)
    );
    for (epoch, code, kept) in [
        (2, ErrorCode::InvalidFetchSessionEpoch, 0),
        (1, ErrorCode::None, id),
        (1, ErrorCode::InvalidFetchSessionEpoch, 0),
        (-1, ErrorCode::None, 0),
        (2, ErrorCode::FetchSessionIdNotFound, 0),
    ] {
        let response = client.ask(&request((id, epoch), &[]), 12).await;
        assert_eq!(
            (response.error_code, response.session_id),
            (code.into(), kept),
            "{epoch}"
        );
    }
}

#[tokio::test]
async fn without_memory_a_session_is_declined_or_ended_and_full_requests_go_on() {
    let stage = Stage::open_with(|it| it.memory = KafkaMemory::new(1 << 16, 2 << 20)).await;
    let (mut first, mut second) = (stage.client_of("t", 1).await, stage.client().await);
    write_to_first(&mut first, 1).await;
    let named: Vec<_> = (0..200).map(|partition| (partition, 0)).collect();
    let opening = request((0, 0), &named[..90]);
    let id = first.ask(&opening, 12).await.session_id;
    let declined = second.ask(&opening, 12).await;
    assert!(id != 0 && declined.session_id == 0);
    assert_eq!(
        (listed(&declined).len(), listed(&declined)[0]),
        (90, (0, 0, true))
    );
    let grown = first.ask(&request((id, 1), &named), 12).await;
    assert_eq!(
        grown.error_code,
        i16::from(ErrorCode::FetchSessionIdNotFound)
    );
    assert_ne!(second.ask(&opening, 12).await.session_id, 0);
}

#[tokio::test]
async fn no_session_keeps_many_invented_partitions_or_serves_a_client_without_a_login() {
    let stage = Stage::open().await;
    let mut client = stage.client_of("t", 1).await;
    let named: Vec<_> = (0..200).map(|partition| (partition, 0)).collect();
    assert_eq!(client.ask(&request((0, 0), &named), 12).await.session_id, 0);
    let opening = request((0, 0), &named[..1]);
    let id = client.ask(&opening, 12).await.session_id;
    assert_eq!(
        client.ask(&request((id, 1), &named), 12).await.session_id,
        id
    );
    let next = client.ask(&request((id, 2), &[]), 12).await;
    assert_eq!(
        next.error_code,
        i16::from(ErrorCode::FetchSessionIdNotFound)
    );
    let closed = Stage::closed().await;
    assert_eq!(closed.client().await.ask(&opening, 12).await.session_id, 0);
}
