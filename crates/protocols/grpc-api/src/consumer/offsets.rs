//! ListOffsets: routes each query to its partition's leader.

use broker::OffsetQuery;
use futures_util::future::join_all;
use rpc::{v1, wire_offset};

use super::{ConsumerService, request};
use crate::deadline::Deadline;
use crate::failure;
use crate::forward::{ForwardTarget, Forwarder, TargetParts, groups};

type Queries = TargetParts<(v1::OffsetQuery, OffsetQuery)>;

impl ConsumerService {
    /// Checks no rights.
    pub(crate) async fn find(
        &self,
        request: v1::ListOffsetsRequest,
        forward: Option<Forwarder>,
        deadline: Deadline,
    ) -> Result<v1::ListOffsetsResponse, v1::Error> {
        let queries = request::list_offsets(&request)?;
        let isolation = request::isolation(request.isolation)?;
        let asked = request.queries.into_iter().zip(queries).collect();
        let groups = groups(asked, |(_, query): &(_, OffsetQuery)| {
            forward
                .as_ref()?
                .remote_leader(&query.topic, query.partition)
        });
        let answers = groups.iter().map(|group| async {
            match (&group.target, &forward) {
                (Some(target), Some(forward)) => {
                    find_there(group, target, isolation, forward, deadline).await
                }
                _ => self.find_here(group).await,
            }
        });
        let answered = join_all(answers).await;
        let placed = groups.iter().flat_map(TargetParts::indexes);
        let mut results: Vec<_> = placed.zip(answered.into_iter().flatten()).collect();
        results.sort_by_key(|(index, _)| *index);
        let hinted = |(_, result): (usize, v1::OffsetResult)| v1::OffsetResult {
            error: result.error.map(|error| self.hints.complete(error)),
            ..result
        };
        Ok(v1::ListOffsetsResponse {
            results: results.into_iter().map(hinted).collect(),
        })
    }

    async fn find_here(&self, group: &Queries) -> Vec<v1::OffsetResult> {
        let (asked, queries): (Vec<_>, Vec<_>) = group.cloned_parts().into_iter().unzip();
        let found = self.broker.list_offsets(queries).await;
        let result = |(query, found): (v1::OffsetQuery, Result<Option<broker::FoundOffset>, _>)| {
            let (found, error) = match found {
                Ok(found) => (found, None),
                Err(error) => (None, Some(failure::list_offsets(&error))),
            };
            v1::OffsetResult {
                topic: query.topic,
                partition: query.partition,
                offset: found.map(|found| wire_offset(found.offset)),
                timestamp_ms: found.and_then(|found| Some(found.timestamp?.as_millis())),
                error,
                leader: None,
            }
        };
        asked.into_iter().zip(found).map(result).collect()
    }
}

pub(crate) fn failed_query(query: v1::OffsetQuery, error: v1::Error) -> v1::OffsetResult {
    v1::OffsetResult {
        topic: query.topic,
        partition: query.partition,
        error: Some(error),
        ..v1::OffsetResult::default()
    }
}

async fn find_there(
    group: &Queries,
    target: &ForwardTarget,
    isolation: v1::IsolationLevel,
    forward: &Forwarder,
    deadline: Deadline,
) -> Vec<v1::OffsetResult> {
    let (asked, _): (Vec<_>, Vec<_>) = group.cloned_parts().into_iter().unzip();
    let request = v1::ListOffsetsRequest {
        queries: asked.clone(),
        isolation: isolation.into(),
    };
    let answer = async {
        let mut api = forward.consumer(target)?;
        let request = forward.request(request, deadline.left());
        let answer = api.list_offsets(request).await;
        answer
            .map(|answer| answer.into_inner().results)
            .map_err(|status| target.failure(&status))
    };
    let results = target.results(answer.await);
    let results = asked.into_iter().zip(results).map(|(query, result)| {
        let mut result = result.unwrap_or_else(|error| failed_query(query, error));
        result.leader = target.to_leader();
        result
    });
    results.collect()
}
