//! Invalid requests from members of a consumer group.

use std::io::{Read, Write};
use std::net::TcpStream;

use kafka_wire::messages::join_group::{
    JoinGroupRequest as JoinGroupRequestOfKafka, JoinGroupRequestProtocol,
};
use kafka_wire::request_frame;
use rpc::v1::{CommitOffset, CommitOffsetsRequest, HeartbeatRequest, JoinGroupRequest};

use super::stage::{SOUND, Seen, Stage, as_status};

const GROUP: &str = "members";

fn joining(member: &str) -> JoinGroupRequest {
    JoinGroupRequest {
        group: GROUP.to_owned(),
        member: member.to_owned(),
        topics: vec![SOUND.to_owned()],
        ..JoinGroupRequest::default()
    }
}

/// A join request that `change` makes invalid.
pub(super) fn join(stage: &Stage, change: impl FnOnce(&mut JoinGroupRequest)) -> Seen {
    let mut request = joining("bad");
    change(&mut request);
    stage.call(|mut api| async move { api.group.join_group(request).await })
}

/// A member of a group of Kafka's first protocol is there before.
pub(super) fn join_among_connect_workers(stage: &Stage) -> Seen {
    const CLASSIC: &str = "classic";
    let request = JoinGroupRequestOfKafka {
        group_id: CLASSIC.to_owned(),
        session_timeout_ms: 30_000,
        protocol_type: "connect".to_owned(),
        protocols: vec![JoinGroupRequestProtocol {
            name: "range".to_owned(),
            ..JoinGroupRequestProtocol::default()
        }],
        ..JoinGroupRequestOfKafka::default()
    };
    let mut kafka = TcpStream::connect(stage.broker.kafka()).expect("the Kafka port is open");
    let frame = request_frame(&request, 2, 0, "test").expect("it is small");
    kafka.write_all(&frame.concat()).expect("it is sent");
    // The answer comes once the member is in.
    kafka.read_exact(&mut [0; 4]).expect("it is answered");
    join(stage, |request| request.group = CLASSIC.to_owned())
}

/// Joins another group with three members whose topic names together exceed its byte limit; only the first is accepted.
pub(super) fn join_with_many_names(stage: &Stage) -> Vec<Seen> {
    let names: Vec<String> = (0..9_000).map(|number| format!("{number:0>240}")).collect();
    let joins = (0..3).map(|member| {
        join(stage, |request| {
            request.group = "many-names".to_owned();
            request.member = format!("member-{member}");
            request.topics.clone_from(&names);
        })
    });
    joins.skip(1).collect()
}

/// Requests that only an empty group accepts.
pub(super) fn change_with_members(stage: &Stage) -> Vec<Seen> {
    member(stage);
    let reset = ["group", "reset-offsets", GROUP, "--to-earliest"];
    vec![
        stage.command(&[&reset[..], &["--topic", SOUND]].concat(), b""),
        stage.command(&["group", "delete", GROUP, "--yes"], b""),
        commit(stage, "", SOUND, ""),
    ]
}

/// A valid member of the group.
pub(super) fn member(stage: &Stage) -> String {
    let request = joining("sound");
    let joined = stage.answer(|mut api| async move { api.group.join_group(request).await });
    joined.member
}

pub(super) fn heartbeat(stage: &Stage, member: &str, generation: i32) -> Seen {
    let request = HeartbeatRequest {
        group: GROUP.to_owned(),
        member: member.to_owned(),
        generation,
        ..HeartbeatRequest::default()
    };
    stage.call(|mut api| async move { api.group.heartbeat(request).await })
}

/// A commit that is refused, as a whole or for its partition.
pub(super) fn commit(stage: &Stage, member: &str, topic: &str, metadata: &str) -> Seen {
    let request = CommitOffsetsRequest {
        group: GROUP.to_owned(),
        member: member.to_owned(),
        generation: 1,
        offsets: vec![CommitOffset {
            topic: topic.to_owned(),
            metadata: metadata.to_owned(),
            ..CommitOffset::default()
        }],
    };
    stage.call(|mut api| async move {
        let answer = api.group.commit_offsets(request).await?.into_inner();
        as_status(answer.results.into_iter().find_map(|result| result.error))
    })
}
