//! The result of writing a batch.

use std::pin::Pin;
use std::task::{Context, Poll};

use model::{Durability, Offset, PartitionIndex};
use rpc::v1;
use tokio::sync::oneshot;

use super::error::ProduceError;
use super::unread::ErrorInTransit;
use crate::refusal::Refusal;
use crate::wire::{self, Problem};

/// A batch's successful outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivered {
    /// The broker has acknowledged it.
    Acknowledged(Acknowledgement),
    /// The batch was sent without requesting an acknowledgement.
    Sent,
}

/// A broker's acknowledgement of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acknowledgement {
    /// The partition that the batch was written to.
    pub partition: PartitionIndex,
    /// The offset of its first record.
    pub base_offset: Offset,
    /// Number of records written.
    pub records: u64,
    /// The durability that the acknowledgement guarantees.
    pub durability: Durability,
    /// Whether an earlier attempt had written it.
    pub duplicate: bool,
}

/// A future that resolves to one batch's result.
#[derive(Debug)]
pub struct BatchDelivery {
    result: oneshot::Receiver<Result<Delivered, ErrorInTransit>>,
}

impl BatchDelivery {
    pub(super) fn new(result: oneshot::Receiver<Result<Delivered, ErrorInTransit>>) -> Self {
        Self { result }
    }
}

impl Future for BatchDelivery {
    type Output = Result<Delivered, ProduceError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.result)
            .poll(context)
            .map(|result| match result {
                Ok(result) => result.map_err(ErrorInTransit::read),
                Err(_) => Err(ProduceError::Abandoned),
            })
    }
}

/// Decodes a batch's result. The outer error is a malformed response.
pub(super) fn read_result(
    result: v1::ProduceResult,
) -> Result<Result<Acknowledgement, Refusal>, Problem> {
    if let Some(error) = result.error {
        return Ok(Err(Refusal::from(error)));
    }
    Ok(Ok(Acknowledgement {
        partition: wire::partition(result.partition)?,
        base_offset: wire::offset("base_offset", result.base_offset)?,
        records: wire::count("records", result.records.into())?,
        durability: wire::durability(result.durability)?,
        duplicate: result.duplicate,
    }))
}
