//! Repeats Kafka requests that a single broker cannot serve yet.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use kafka_wire::messages::produce::ProduceRequest;
use kafka_wire::{ApiRequest, ErrorCode};

use crate::wire::KafkaConnection;

const RETRY_WITHIN: Duration = Duration::from_secs(60);
/// Far below the backoff of Kafka's clients, which would otherwise be what is measured.
const RETRY_INTERVAL: Duration = Duration::from_millis(1);
const TRANSIENT: [ErrorCode; 5] = [
    ErrorCode::NotLeaderOrFollower,
    ErrorCode::CoordinatorLoadInProgress,
    ErrorCode::CoordinatorNotAvailable,
    ErrorCode::NotCoordinator,
    ErrorCode::ConcurrentTransactions,
];

/// Returns the first response without an error.
pub(super) fn retried<R: ApiRequest>(
    connection: &mut KafkaConnection,
    request: &R,
    error_code: fn(&R::Response) -> Option<i16>,
) -> Result<R::Response> {
    let deadline = Instant::now() + RETRY_WITHIN;
    loop {
        let response = connection.call(request)?;
        let code = error_code(&response).context("an empty response")?;
        if code == 0 {
            return Ok(response);
        }
        let is_transient = TRANSIENT.iter().any(|it| *it as i16 == code);
        ensure!(
            is_transient && Instant::now() < deadline,
            "{:?} failed: error {code}",
            R::API
        );
        thread::sleep(RETRY_INTERVAL);
    }
}

/// For a request with one partition.
pub(super) fn produce(connection: &mut KafkaConnection, request: &ProduceRequest) -> Result<()> {
    retried(connection, request, |response| {
        let topic = response.responses.first()?;
        Some(topic.partition_responses.first()?.error_code)
    })?;
    Ok(())
}
