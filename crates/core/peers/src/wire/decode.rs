//! Decodes frames and validates everything: the sender is untrusted.

use bytes::{Buf, Bytes};
use model::{BrokerId, ClusterId, DiskEpoch, DiskId, GroupId, ReplicaId};
use peer_rpc::internal as wire;
use peer_rpc::internal::frame::Body;
use prost::Message as _;
use prost::encoding::decode_varint;
use thiserror::Error;

use super::{PeerFrame, WireOutcome};
use crate::forming::PromiseBallot;
use crate::{
    ClusterMembership, GossipedLoad, GroupLeadership, Hello, MembershipStatus, PeerReply,
    PeerRequest, Promise, RequestKind,
};

/// Limit on the entries, heartbeats or leaders in one frame. Each takes more memory decoded than encoded.
const ELEMENTS_MAX: usize = 1 << 18;

#[derive(Debug, Error, PartialEq, Eq)]
pub(crate) enum Malformed {
    #[error("the frame is not valid protobuf: {0}")]
    Protobuf(#[from] prost::DecodeError),
    #[error("the frame has more than {ELEMENTS_MAX} parts")]
    TooManyParts,
    #[error("the frame's {0} is missing or malformed")]
    Field(&'static str),
    #[error("the frame is of a kind that this version does not know")]
    Unknown,
}

pub(crate) fn decode(bytes: Bytes) -> Result<PeerFrame, Malformed> {
    if has_too_many_parts(&bytes) {
        return Err(Malformed::TooManyParts);
    }
    let body = wire::Frame::decode(bytes)?.body.ok_or(Malformed::Unknown)?;
    Ok(match body {
        Body::Hello(hello) => PeerFrame::Hello(of_hello(hello)?),
        Body::Refusal(refusal) => PeerFrame::Refusal {
            reason: refusal.reason,
        },
        Body::Request(request) => {
            let (correlation, request) = of_request(request)?;
            PeerFrame::Request(correlation, request)
        }
        Body::Reply(reply) => {
            let (correlation, answer) = of_reply(reply)?;
            PeerFrame::Reply(correlation, answer)
        }
        Body::Heartbeats(all) => {
            let requests = all.requests.into_iter().map(of_request);
            PeerFrame::Heartbeats(requests.collect::<Result<_, _>>()?)
        }
        Body::HeartbeatReplies(all) => {
            let replies = all.replies.into_iter().map(of_reply);
            PeerFrame::HeartbeatReplies(replies.collect::<Result<_, _>>()?)
        }
        Body::Standing(report) => PeerFrame::Standing {
            status: of_standing(report.standing)?,
            ballot: report.round.map(of_ballot),
        },
        Body::PromiseAsked(asked) => PeerFrame::PromiseAsked {
            promise: Promise {
                cluster: cluster(&asked.cluster)?,
                initial_brokers: asked.initial_brokers,
            },
            ballot: asked
                .round
                .map(of_ballot)
                .ok_or(Malformed::Field("round"))?,
        },
        Body::Leaders(report) => {
            let leaders = report.leaders.into_iter().map(of_leader);
            PeerFrame::Leaders {
                begins: report.begins,
                leaders: leaders.collect::<Result<_, _>>()?,
            }
        }
        Body::Numbers(numbers) => PeerFrame::Numbers(GossipedLoad {
            disk_bytes: numbers.disk_bytes,
            replicas_max: numbers.replicas_max,
            free_bytes: numbers.free_bytes,
            headroom: numbers
                .headroom_bytes
                .first_chunk()
                .copied()
                .map(model::DiskHeadroom),
            is_queue_memory_full: numbers.queue_memory_full,
            replicas: numbers.replicas,
            leaders: numbers.leaders,
            draining: numbers.draining,
        }),
    })
}

/// Frame fields with repeated nested messages: heartbeats, heartbeat replies and leaders.
const NESTED_FIELDS: [u64; 3] = [5, 6, 9];

/// Counts the fields of the frame's bodies and their nested messages in the encoded bytes, before anything is
/// allocated.
fn has_too_many_parts(mut frame: &[u8]) -> bool {
    let mut parts = 0;
    while let Some((field, mut body)) = next_field(&mut frame) {
        parts += 1;
        while let Some((_, mut inner)) = next_field(&mut body) {
            parts += 1;
            while NESTED_FIELDS.contains(&field) && next_field(&mut inner).is_some() {
                parts += 1;
                if parts > ELEMENTS_MAX {
                    return true;
                }
            }
            if parts > ELEMENTS_MAX {
                return true;
            }
        }
    }
    false
}

/// Skips one field and returns its number and its content, which is empty unless the field is length-delimited. Returns
/// `None` at the end and for malformed input, which decoding then rejects: prost does not read past any point where
/// this stops.
fn next_field<'a>(message: &mut &'a [u8]) -> Option<(u64, &'a [u8])> {
    if message.is_empty() {
        return None;
    }
    let key = decode_varint(message).ok()?;
    match key & 7 {
        0 => {
            decode_varint(message).ok()?;
        }
        1 => {
            message.try_get_u64().ok()?;
        }
        2 => {
            let length = usize::try_from(decode_varint(message).ok()?).ok()?;
            let (content, rest) = message.split_at_checked(length)?;
            *message = rest;
            return Some((key >> 3, content));
        }
        5 => {
            message.try_get_u32().ok()?;
        }
        // Start and end of a protobuf group: continue with the fields inside it.
        3 | 4 => {}
        _ => return None,
    }
    Some((key >> 3, &[]))
}

/// Limit on each name or address in a `Hello`. These strings are untrusted and are kept for a while.
const HELLO_TEXT_BYTES_MAX: usize = 1 << 10;

fn of_hello(hello: wire::Hello) -> Result<Hello, Malformed> {
    let texts = [
        &hello.cluster_name,
        &hello.advertised_peer,
        &hello.advertised_grpc,
    ];
    if texts.iter().any(|text| text.len() > HELLO_TEXT_BYTES_MAX) {
        return Err(Malformed::Field("name or address"));
    }
    let disk = <[u8; 16]>::try_from(&hello.disk[..]).map_err(|_| Malformed::Field("disk"))?;
    Ok(Hello {
        protocol: hello.protocol,
        peer_format: hello.peer_format,
        metadata_format: hello.metadata_format,
        cluster_name: hello.cluster_name,
        broker: BrokerId::new(hello.broker),
        disk: DiskId::from_bytes(disk),
        start_counter: hello.start_counter,
        epoch: DiskEpoch {
            number: hello.epoch,
            nonce: hello.nonce,
        },
        status: of_standing(hello.standing)?,
        initial_brokers: hello.initial_brokers,
        advertised_peer: hello.advertised_peer,
        advertised_grpc: hello.advertised_grpc,
        is_closed: hello.closed,
    })
}

fn of_standing(standing: Option<wire::Standing>) -> Result<MembershipStatus, Malformed> {
    let standing = standing.ok_or(Malformed::Field("standing"))?;
    if standing.cluster.is_empty() {
        return Ok(MembershipStatus::Empty);
    }
    let cluster = cluster(&standing.cluster)?;
    Ok(match (standing.replica, standing.initial_brokers) {
        (Some(replica), initial_brokers) => MembershipStatus::Member(ClusterMembership {
            cluster,
            replica: ReplicaId::new(replica),
            initial_brokers,
        }),
        (None, Some(initial_brokers)) => MembershipStatus::Promised(Promise {
            cluster,
            initial_brokers,
        }),
        (None, None) => return Err(Malformed::Field("number of initial brokers")),
    })
}

fn cluster(bytes: &[u8]) -> Result<ClusterId, Malformed> {
    let bytes = <[u8; 16]>::try_from(bytes).map_err(|_| Malformed::Field("cluster id"))?;
    Ok(ClusterId::from_bytes(bytes))
}

fn of_ballot(ballot: wire::Round) -> PromiseBallot {
    PromiseBallot {
        start_counter: ballot.sitting,
        number: ballot.number,
    }
}

fn of_request(request: wire::Request) -> Result<(u64, PeerRequest), Malformed> {
    let kind = u8::try_from(request.kind).ok();
    let kind = kind.and_then(RequestKind::from_number);
    let request_of_group = PeerRequest {
        group: GroupId::decode(&request.group).ok_or(Malformed::Field("group"))?,
        kind: kind.ok_or(Malformed::Field("kind"))?,
        head: request.head,
        entries: request.entries,
    };
    Ok((request.correlation, request_of_group))
}

fn of_reply(reply: wire::Reply) -> Result<(u64, WireOutcome), Malformed> {
    let outcome = wire::Outcome::try_from(reply.outcome);
    let answer = match outcome.map_err(|_| Malformed::Field("outcome"))? {
        wire::Outcome::Reply => WireOutcome::Reply(PeerReply {
            head: reply.head,
            entries: reply.entries,
        }),
        wire::Outcome::Refused => WireOutcome::Refused(reply.reason.into()),
        wire::Outcome::NoSuchGroup => WireOutcome::NoSuchGroup,
        wire::Outcome::Dropped => WireOutcome::Dropped,
        wire::Outcome::TooLarge => WireOutcome::TooLarge(reply.reason.parse().unwrap_or_default()),
    };
    Ok((reply.correlation, answer))
}

fn of_leader(leader: wire::Leader) -> Result<(GroupId, GroupLeadership), Malformed> {
    let group = GroupId::decode(&leader.group).ok_or(Malformed::Field("group"))?;
    let leadership = GroupLeadership {
        term: leader.term,
        leader: leader.replica.map(ReplicaId::new),
        in_sync: leader.in_sync.into_iter().map(ReplicaId::new).collect(),
    };
    Ok((group, leadership))
}
