//! Fetch and ListOffsets with the caller's rights: a refused partition gets its error, and the others are served.

use model::access::{Operation, QuotaKey, Resource};
use prost::Message as _;
use rpc::v1;

use super::gather::failed_fetch;
use super::offsets::failed_query;
use super::{ConsumerService, request};
use crate::access::{GrpcCaller, ends_call};
use crate::deadline::Deadline;
use crate::permit_body::ResponsePermit;

impl ConsumerService {
    pub(super) async fn read_allowed(
        &self,
        caller: &GrpcCaller,
        mut request: v1::FetchRequest,
        deadline: Deadline,
    ) -> Result<(v1::FetchResponse, ResponsePermit), v1::Error> {
        let partitions = &mut request.partitions;
        // The errors must fit a message too.
        request::bytes_max(0, partitions.len(), self.settings.message_bytes_max)?;
        let _memory = self.memory.hold_partitions(partitions.len())?;
        let refused = caller.take_refused(Operation::Read, partitions, |part| part.topic.as_str());
        let refused = refused.await?;
        let offsets: Vec<_> = request.partitions.iter().map(|part| part.offset).collect();
        if !refused.is_empty() {
            request.max_wait_ms = request.max_wait_ms.min(0);
        }
        if let Ok(within_quota) = i32::try_from(caller.fetch_bytes_max()) {
            request.max_bytes = match request.max_bytes {
                0 => within_quota.min(request::BYTES_MAX_DEFAULT as i32),
                asked => within_quota.min(asked),
            };
        }
        let (mut results, held) = if refused.is_everything() {
            (Vec::new(), ResponsePermit::default())
        } else {
            let forward = self.forward.for_caller(caller);
            let (response, held) = Box::pin(self.read(request, deadline, forward)).await?;
            (response.results, held)
        };
        caller.check_debt(QuotaKey::FetchBytes)?;
        withhold_revoked(caller, &mut results, offsets)?;
        let response = v1::FetchResponse {
            results: refused.merge(results, failed_fetch),
        };
        caller.charge(QuotaKey::FetchBytes, || response.encoded_len());
        Ok((response, held))
    }

    pub(super) async fn find_allowed(
        &self,
        caller: &GrpcCaller,
        mut request: v1::ListOffsetsRequest,
        deadline: Deadline,
    ) -> Result<v1::ListOffsetsResponse, v1::Error> {
        let queries = &mut request.queries;
        let _memory = self.memory.hold_partitions(queries.len())?;
        let refused = caller.take_refused(Operation::Describe, queries, |part| part.topic.as_str());
        let refused = refused.await?;
        let results = if refused.is_everything() {
            Vec::new()
        } else {
            let forward = self.forward.for_caller(caller);
            Box::pin(self.find(request, forward, deadline))
                .await?
                .results
        };
        Ok(v1::ListOffsetsResponse {
            results: refused.merge(results, failed_query),
        })
    }
}

/// Checks again after a read, which may have waited long. `offsets` are the requested ones.
fn withhold_revoked(
    caller: &GrpcCaller,
    results: &mut [v1::FetchResult],
    offsets: Vec<i64>,
) -> Result<(), v1::Error> {
    for (result, offset) in results.iter_mut().zip(offsets) {
        if result.records.is_empty() && result.batches.is_empty() {
            continue;
        }
        let error = match caller.check_now(Operation::Read, Resource::topic(&result.topic)) {
            Ok(()) => continue,
            Err(error) if ends_call(&error) => return Err(error),
            Err(error) => error,
        };
        let asked = v1::FetchPartition {
            topic: std::mem::take(&mut result.topic),
            partition: result.partition,
            offset,
            max_bytes: 0,
        };
        *result = failed_fetch(asked, error);
    }
    Ok(())
}
