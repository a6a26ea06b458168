//! A member of the share group `workers` that speaks the raw protocol, and reads the topic `t`.

use std::collections::BTreeMap;

use bytes::Bytes;
use kafka_wire::messages::share_acknowledge::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch, ShareAcknowledgeRequest,
    ShareAcknowledgeResponse,
};
use kafka_wire::messages::share_fetch::{ShareFetchRequest, ShareFetchResponse};
use kafka_wire::messages::share_group_heartbeat::{
    ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};
use model::batch::Batch;

use crate::stage::{Client, Stage};

pub(super) const GROUP: &str = "workers";

pub(super) const GAP: i8 = 0;
pub(super) const ACCEPT: i8 = 1;
pub(super) const RELEASE: i8 = 2;
pub(super) const REJECT: i8 = 3;
pub(super) const RENEW: i8 = 4;

/// The first and last offset in partition 0, and their acknowledge types.
pub(super) type Ack<'a> = (i64, i64, &'a [i8]);

pub(super) struct Member {
    pub(super) client: Client,
    id: &'static str,
    pub(super) topic_id: [u8; 16],
    pub(super) partitions: Vec<i32>,
    /// The next session epoch.
    pub(super) epoch: i32,
}

pub(super) async fn heartbeat(
    client: &mut Client,
    member: &str,
    member_epoch: i32,
) -> ShareGroupHeartbeatResponse {
    let request = ShareGroupHeartbeatRequest {
        group_id: GROUP.to_owned(),
        member_id: member.to_owned(),
        member_epoch,
        rack_id: None,
        subscribed_topic_names: Some(vec!["t".to_owned(), "missing".to_owned()]),
    };
    client.ask(&request, 1).await
}

impl Member {
    pub(super) async fn join(stage: &Stage, id: &'static str) -> Self {
        let mut client = stage.client().await;
        let joined = heartbeat(&mut client, id, 0).await;
        assert_eq!(joined.error_code, 0, "{joined:?}");
        let assigned = joined.assignment.unwrap().topic_partitions;
        let [topic] = &assigned[..] else {
            panic!("only `t` exists: {assigned:?}");
        };
        Self {
            client,
            id,
            topic_id: topic.topic_id,
            partitions: topic.partitions.clone(),
            epoch: 0,
        }
    }

    pub(super) async fn leave(&mut self) {
        let left = heartbeat(&mut self.client, self.id, -1).await;
        assert_eq!((left.error_code, left.member_epoch), (0, -1));
    }

    /// The session's next request. It does not wait.
    pub(super) fn request(&mut self, max_records: i32, acks: &[Ack<'_>]) -> ShareFetchRequest {
        let batch = |&(first_offset, last_offset, types): &Ack<'_>| AcknowledgementBatch {
            first_offset,
            last_offset,
            acknowledge_types: types.to_vec(),
        };
        let named = self
            .partitions
            .iter()
            .filter(|at| self.epoch == 0 || (**at == 0 && !acks.is_empty()));
        let partitions = named.map(|at| AcknowledgePartition {
            partition_index: *at,
            acknowledgement_batches: acks.iter().map(batch).collect(),
        });
        let request = ShareFetchRequest {
            group_id: Some(GROUP.to_owned()),
            member_id: Some(self.id.to_owned()),
            share_session_epoch: self.epoch,
            max_records,
            topics: vec![AcknowledgeTopic {
                topic_id: self.topic_id,
                partitions: partitions.collect(),
            }],
            ..ShareFetchRequest::default()
        };
        self.epoch += 1;
        request
    }

    /// The offset and delivery count of each acquired record.
    pub(super) async fn fetch(&mut self, max_records: i32) -> Vec<(i64, i16)> {
        let request = self.request(max_records, &[]);
        let mut acquired = acquired(self.client.ask(&request, 2).await);
        acquired.remove(&0).unwrap_or_default()
    }

    pub(super) async fn send_acks(&mut self, acks: &[Ack<'_>]) -> ShareAcknowledgeResponse {
        let fetch = self.request(0, acks);
        let request = ShareAcknowledgeRequest {
            group_id: fetch.group_id,
            member_id: fetch.member_id,
            share_session_epoch: fetch.share_session_epoch,
            is_renew_ack: acks.iter().any(|(_, _, types)| types.contains(&RENEW)),
            topics: fetch.topics,
        };
        self.client.ask(&request, 2).await
    }

    /// The partition's error code.
    pub(super) async fn acknowledge(&mut self, acks: &[Ack<'_>]) -> i16 {
        let response = self.send_acks(acks).await;
        assert_eq!(response.error_code, 0, "{response:?}");
        response.responses[0].partitions[0].error_code
    }
}

/// Each partition's acquired records. Checks that exactly the batches that hold them were sent.
pub(super) fn acquired(response: ShareFetchResponse) -> BTreeMap<i32, Vec<(i64, i16)>> {
    assert_eq!(response.error_code, 0, "{response:?}");
    let mut all = BTreeMap::new();
    for data in response.responses.iter().flat_map(|one| &one.partitions) {
        assert_eq!(
            (data.error_code, data.acknowledge_error_code),
            (0, 0),
            "{data:?}"
        );
        let mut records = Vec::new();
        for run in &data.acquired_records {
            records.extend((run.first_offset..=run.last_offset).map(|at| (at, run.delivery_count)));
        }
        let (mut bytes, mut covered) = (Bytes::from(data.records.0.concat()), 0);
        while let Ok(batch) = Batch::split_off(&mut bytes) {
            batch.check_crc().unwrap();
            let offsets = batch.header().base_offset().get()..batch.header().end_offset().get();
            let inside = records
                .iter()
                .filter(|(at, _)| offsets.contains(&at.cast_unsigned()));
            let inside = inside.count();
            assert!(inside > 0, "{offsets:?} is not needed for {records:?}");
            covered += inside;
        }
        assert_eq!((covered, bytes.len()), (records.len(), 0));
        if !records.is_empty() {
            all.insert(data.partition_index, records);
        }
    }
    all
}
