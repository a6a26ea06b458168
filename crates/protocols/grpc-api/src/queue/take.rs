//! Leases messages in a single call.

use std::time::Duration;

use model::access::{Operation, QuotaKey};
use queue_service::{LeaseTerm, TakeMessages};
use rpc::v1;

use super::deliver::{READ_BYTES, read_bytes};
use super::{QueueRpcService, fields};
use crate::access::GrpcCaller;
use crate::deadline::Deadline;
use crate::numbers::count;
use crate::permit_body::ResponsePermit;
use crate::stop::shutting_down;

const WAIT_MAX: Duration = Duration::from_secs(60);

impl QueueRpcService {
    pub(super) async fn lease_messages(
        &self,
        caller: &GrpcCaller,
        request: v1::TakeRequest,
        deadline: Deadline,
    ) -> Result<(v1::TakeResponse, ResponsePermit), v1::Error> {
        let queue = self
            .find(caller, Operation::Read, &request.vhost, &request.queue)
            .await?;
        let lease = fields::lease_or_default(request.lease_ms, &queue)?;
        let bytes_max = match rpc::bytes("max_bytes", request.max_bytes)? {
            0 => READ_BYTES,
            bytes => (bytes as usize).min(self.response_bytes_max),
        };
        let wait = rpc::millis("max_wait_ms", request.max_wait_ms)?.min(WAIT_MAX);
        let wanted = TakeMessages {
            count: fields::message_count("max_messages", request.max_messages)?,
            bytes_max: read_bytes(caller, bytes_max),
            lease: LeaseTerm::Timed(lease),
            // The rest of the time is for committing the leases.
            wait: wait.min(deadline.left().map_or(wait, |left| left * 3 / 4)),
        };
        caller.check_debt(QuotaKey::FetchBytes)?;
        let mut stop = self.stop.clone();
        let taken = tokio::select! {
            taken = self.queues.take_messages(&queue, wanted) => taken.map_err(rpc_errors::queue)?,
            () = stop.stopped() => return Err(shutting_down()),
        };
        let unsent = self
            .prepare(caller, &queue, taken.deliveries, lease)
            .await?;
        let (messages, permit) = unsent.into_sent();
        let ready = count(taken.ready);
        Ok((
            v1::TakeResponse { messages, ready },
            ResponsePermit::new(permit),
        ))
    }
}
