//! Lists the mechanisms and iteration counts of users that have a password (KIP-554).

use std::collections::BTreeMap;

use broker::UserRecord;
use kafka_wire::ErrorCode;
use kafka_wire::messages::describe_user_scram_credentials::{
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult, ScramCredentialInfo,
};
use model::access::{Operation, UserName};

use super::KafkaHandler;
use super::access::check_request;
use crate::call::KafkaRequestContext;

impl KafkaHandler for DescribeUserScramCredentialsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> DescribeUserScramCredentialsResponse {
        let named = self.users.unwrap_or_default();
        if let Err(rejection) = check_request(call, Operation::Describe, named.len()) {
            return DescribeUserScramCredentialsResponse {
                error_code: rejection.code.into(),
                error_message: Some(rejection.message),
                ..DescribeUserScramCredentialsResponse::default()
            };
        }
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for user in named {
            *counts.entry(user.name).or_default() += 1;
        }
        let results = if counts.is_empty() {
            let users = call.broker.users().into_iter();
            let users = users.filter(|(_, record)| !record.scram.is_empty());
            users
                .map(|(name, record)| described(name.to_string(), &record))
                .collect()
        } else {
            counts
                .into_iter()
                .map(|(user, count)| look_up(user, count, call))
                .collect()
        };
        DescribeUserScramCredentialsResponse {
            results,
            ..DescribeUserScramCredentialsResponse::default()
        }
    }
}

/// `count` is how often the request names the user.
fn look_up(
    user: String,
    count: usize,
    call: &KafkaRequestContext,
) -> DescribeUserScramCredentialsResult {
    let record = UserName::new(&user)
        .ok()
        .and_then(|name| call.broker.user(&name));
    let (code, message) = match record {
        _ if count > 1 => (
            ErrorCode::DuplicateResource,
            "the request names this user twice",
        ),
        Some(record) if !record.scram.is_empty() => return described(user, &record),
        _ => (
            ErrorCode::ResourceNotFound,
            "this user does not exist or has no password",
        ),
    };
    DescribeUserScramCredentialsResult {
        user,
        error_code: code.into(),
        error_message: Some(message.to_owned()),
        credential_infos: Vec::new(),
    }
}

fn described(user: String, record: &UserRecord) -> DescribeUserScramCredentialsResult {
    let infos = record.scram.iter().map(|credential| ScramCredentialInfo {
        mechanism: credential.mechanism.code(),
        iterations: credential.iterations.cast_signed(),
    });
    DescribeUserScramCredentialsResult {
        user,
        credential_infos: infos.collect(),
        ..DescribeUserScramCredentialsResult::default()
    }
}
