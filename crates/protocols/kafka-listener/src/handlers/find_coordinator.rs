//! Finds the coordinator of a group or a transactional id.

use std::time::Duration;

use kafka_wire::ErrorCode;
use kafka_wire::messages::find_coordinator::{
    Coordinator, FindCoordinatorRequest, FindCoordinatorResponse,
};
use model::access::Operation;

use super::KafkaHandler;
use crate::call::KafkaRequestContext;
use crate::nodes::{self, Node};
use crate::rights::{self, KafkaRefusal};

const OF_GROUPS: i8 = 0;
const OF_TRANSACTIONS: i8 = 1;

/// First version with several keys per request. Its clients display the error message.
const SEVERAL_SINCE: i16 = 4;

impl KafkaHandler for FindCoordinatorRequest {
    fn patience(response: &Self::Response, call: &KafkaRequestContext) -> Option<Duration> {
        let mut codes =
            (response.coordinators.iter().map(|one| one.error_code)).chain([response.error_code]);
        codes.find(|code| *code == i16::from(ErrorCode::CoordinatorNotAvailable))?;
        (call.broker).client_patience(&[call.broker.coordinator_candidates()])
    }

    async fn handle(self, call: &KafkaRequestContext) -> FindCoordinatorResponse {
        let find = |key: &String| find(key, self.key_type, call);
        if call.version >= SEVERAL_SINCE {
            rights::allow_empty(call, &self.coordinator_keys);
            return FindCoordinatorResponse {
                coordinators: self.coordinator_keys.iter().map(find).collect(),
                ..FindCoordinatorResponse::default()
            };
        }
        let found = find(&self.key);
        FindCoordinatorResponse {
            error_code: found.error_code,
            error_message: found.error_message,
            node_id: found.node_id,
            host: found.host,
            port: found.port,
            ..FindCoordinatorResponse::default()
        }
    }
}

fn find(key: &str, key_type: i8, call: &KafkaRequestContext) -> Coordinator {
    match node_of(key, key_type, call) {
        Ok(node) => Coordinator {
            key: key.to_owned(),
            node_id: node.id,
            host: node.host,
            port: node.port,
            ..Coordinator::default()
        },
        Err(KafkaRefusal { code, reason }) => Coordinator {
            key: key.to_owned(),
            node_id: -1,
            port: -1,
            error_code: code.into(),
            error_message: call.message(reason),
            ..Coordinator::default()
        },
    }
}

fn node_of(key: &str, key_type: i8, call: &KafkaRequestContext) -> Result<Node, KafkaRefusal> {
    let (what, key) = match key_type {
        OF_GROUPS => ("group", rights::group(call, Operation::Describe, key)?),
        OF_TRANSACTIONS => {
            let id = rights::transactional_id(call, Operation::Describe, key)?;
            ("transactional id", id.coordinator_key().clone())
        }
        _ => {
            call.caller.nothing_to_check();
            let reason = "only groups and transactional ids have coordinators here";
            return Err(KafkaRefusal::invalid(reason));
        }
    };
    let coordinator = call.broker.coordinator_of(&key);
    let mut nodes = nodes::all(call).into_iter();
    let found = nodes.find(|node| Some(node.id) == coordinator.map(|id| id.get().cast_signed()));
    found.ok_or_else(|| {
        let reason = format!("{what} `{key}` has no coordinator at the moment; try again");
        KafkaRefusal::new(ErrorCode::CoordinatorNotAvailable, reason)
    })
}
