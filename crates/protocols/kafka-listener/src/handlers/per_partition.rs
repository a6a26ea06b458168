//! Answers the partitions of a request concurrently.

use futures_util::StreamExt;
use futures_util::stream::FuturesOrdered;
use kafka_wire::ErrorCode;
use model::TopicName;
use model::access::Operation;

use crate::call::KafkaRequestContext;
use crate::rights;

/// The most partitions in progress. Each takes far more memory than its entry in the request.
const RUNNING_MAX: usize = 4_096;

/// Checks `operation` on each topic, and passes its name or refusal to `one` with each partition. Keeps the order.
pub(super) async fn answer<P, F: Future>(
    topics: Vec<(String, Vec<P>)>,
    operation: Operation,
    call: &KafkaRequestContext,
    one: impl Fn(Result<TopicName, ErrorCode>, P) -> F,
) -> Vec<(String, Vec<F::Output>)> {
    rights::allow_empty(call, &topics);
    let (mut running, mut answers, mut counts) = (FuturesOrdered::new(), Vec::new(), Vec::new());
    for (name, partitions) in topics {
        let topic = rights::topic(call, operation, &name).map_err(|refusal| refusal.code);
        counts.push((name, partitions.len()));
        for asked in partitions {
            if running.len() == RUNNING_MAX {
                answers.extend(running.next().await);
            }
            running.push_back(one(topic.clone(), asked));
        }
    }
    answers.extend(running.collect::<Vec<_>>().await);
    let mut answers = answers.into_iter();
    let of_topic = |(name, count)| (name, answers.by_ref().take(count).collect());
    counts.into_iter().map(of_topic).collect()
}
