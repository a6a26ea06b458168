//! Encodes frames.

use std::mem;

use bytes::Bytes;
use model::GroupId;
use peer_rpc::framing::{MessageWriter, field_bytes};
use peer_rpc::internal as wire;
use peer_rpc::internal::frame::Body;

use super::{PeerFrame, WireOutcome};
use crate::forming::PromiseBallot;
use crate::{GroupLeadership, Hello, MembershipStatus, PeerReply, PeerRequest};

/// The protobuf field number of `entries` in `Request` and in `Reply`.
const ENTRIES_FIELD: u32 = 5;
/// The protobuf field number of `request` in `Frame`.
const REQUEST_FIELD: u32 = 3;
/// The protobuf field number of `reply` in `Frame`.
const REPLY_FIELD: u32 = 4;

pub(crate) fn write(writer: &mut MessageWriter, message: PeerFrame) {
    match message {
        PeerFrame::Request(correlation, mut request) => {
            let entries = mem::take(&mut request.entries);
            let request = to_request(correlation, request);
            with_entries(writer, REQUEST_FIELD, &request, entries);
        }
        PeerFrame::Reply(correlation, WireOutcome::Reply(mut reply)) => {
            let entries = mem::take(&mut reply.entries);
            let reply = to_reply(correlation, WireOutcome::Reply(reply));
            with_entries(writer, REPLY_FIELD, &reply, entries);
        }
        other => writer.message(&wire::Frame {
            body: Some(to_body(other)),
        }),
    }
}

/// Writes a frame whose body `field` is `message` followed by `entries`, which `message` must not contain.
fn with_entries(
    writer: &mut MessageWriter,
    field: u32,
    message: &impl prost::Message,
    entries: Vec<Bytes>,
) {
    let of_entries = entries
        .iter()
        .map(|entry| field_bytes(ENTRIES_FIELD, entry.len()));
    let body = message.encoded_len() + of_entries.sum::<usize>();
    writer.begin(field_bytes(field, body));
    writer.nested(field, body);
    writer.fields(message);
    for entry in entries {
        writer.bytes_field(ENTRIES_FIELD, entry);
    }
}

fn to_body(message: PeerFrame) -> Body {
    match message {
        PeerFrame::Hello(hello) => Body::Hello(to_hello(hello)),
        PeerFrame::Refusal { reason } => Body::Refusal(wire::Refusal { reason, by: None }),
        PeerFrame::Request(correlation, request) => Body::Request(to_request(correlation, request)),
        PeerFrame::Reply(correlation, answer) => Body::Reply(to_reply(correlation, answer)),
        PeerFrame::Heartbeats(requests) => Body::Heartbeats(wire::Heartbeats {
            requests: requests
                .into_iter()
                .map(|(correlation, request)| to_request(correlation, request))
                .collect(),
        }),
        PeerFrame::HeartbeatReplies(replies) => Body::HeartbeatReplies(wire::HeartbeatReplies {
            replies: replies
                .into_iter()
                .map(|(correlation, answer)| to_reply(correlation, answer))
                .collect(),
        }),
        PeerFrame::Standing { status, ballot } => Body::Standing(wire::StandingTold {
            standing: Some(to_standing(status)),
            round: ballot.map(to_ballot),
        }),
        PeerFrame::PromiseAsked { promise, ballot } => Body::PromiseAsked(wire::PromiseAsked {
            cluster: Bytes::copy_from_slice(promise.cluster.as_bytes()),
            initial_brokers: promise.initial_brokers,
            round: Some(to_ballot(ballot)),
        }),
        PeerFrame::Leaders { begins, leaders } => Body::Leaders(wire::Leaders {
            begins,
            leaders: leaders
                .into_iter()
                .map(|(group, leadership)| to_leader(group, leadership))
                .collect(),
        }),
        PeerFrame::Numbers(numbers) => Body::Numbers(wire::BrokerNumbers {
            disk_bytes: numbers.disk_bytes,
            replicas_max: numbers.replicas_max,
            free_bytes: numbers.free_bytes,
            headroom_bytes: numbers.headroom.map(|it| it.0.into()).unwrap_or_default(),
            queue_memory_full: numbers.is_queue_memory_full,
            replicas: numbers.replicas,
            leaders: numbers.leaders,
            draining: numbers.draining,
        }),
    }
}

fn to_request(correlation: u64, request: PeerRequest) -> wire::Request {
    wire::Request {
        correlation,
        group: group_bytes(request.group),
        kind: request.kind.number().into(),
        head: request.head,
        entries: request.entries,
    }
}

fn to_reply(correlation: u64, answer: WireOutcome) -> wire::Reply {
    let (outcome, reason, reply) = match answer {
        WireOutcome::Reply(reply) => (wire::Outcome::Reply, String::new(), reply),
        WireOutcome::Refused(reason) => (
            wire::Outcome::Refused,
            reason.to_string(),
            PeerReply::default(),
        ),
        WireOutcome::NoSuchGroup => (
            wire::Outcome::NoSuchGroup,
            String::new(),
            PeerReply::default(),
        ),
        WireOutcome::Dropped => (wire::Outcome::Dropped, String::new(), PeerReply::default()),
        WireOutcome::TooLarge(bytes) => (
            wire::Outcome::TooLarge,
            bytes.to_string(),
            PeerReply::default(),
        ),
    };
    wire::Reply {
        correlation,
        outcome: outcome.into(),
        reason,
        head: reply.head,
        entries: reply.entries,
    }
}

fn to_hello(hello: Hello) -> wire::Hello {
    wire::Hello {
        protocol: hello.protocol,
        peer_format: hello.peer_format,
        metadata_format: hello.metadata_format,
        cluster_name: hello.cluster_name,
        broker: hello.broker.get(),
        disk: Bytes::copy_from_slice(hello.disk.as_bytes()),
        start_counter: hello.start_counter,
        epoch: hello.epoch.number,
        nonce: hello.epoch.nonce,
        standing: Some(to_standing(hello.status)),
        initial_brokers: hello.initial_brokers,
        advertised_peer: hello.advertised_peer,
        advertised_grpc: hello.advertised_grpc,
        closed: hello.is_closed,
    }
}

fn to_standing(status: MembershipStatus) -> wire::Standing {
    let cluster = status
        .cluster()
        .map(|cluster| Bytes::copy_from_slice(cluster.as_bytes()));
    let (replica, initial_brokers) = match status {
        MembershipStatus::Empty => (None, None),
        MembershipStatus::Promised(promise) => (None, Some(promise.initial_brokers)),
        MembershipStatus::Member(member) => (Some(member.replica.get()), member.initial_brokers),
    };
    wire::Standing {
        cluster: cluster.unwrap_or_default(),
        replica,
        initial_brokers,
    }
}

fn to_ballot(ballot: PromiseBallot) -> wire::Round {
    wire::Round {
        sitting: ballot.start_counter,
        number: ballot.number,
    }
}

fn to_leader(group: GroupId, leadership: GroupLeadership) -> wire::Leader {
    wire::Leader {
        group: group_bytes(group),
        term: leadership.term,
        replica: leadership.leader.map(|leader| leader.get()),
        in_sync: leadership.in_sync.iter().map(|r| r.get()).collect(),
    }
}

fn group_bytes(group: GroupId) -> Bytes {
    Bytes::copy_from_slice(&group.encode())
}
