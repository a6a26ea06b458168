//! Topics with their sizes, rates and problems. Names come from the current metadata, statistics from the samples.

pub(super) mod sums;

use std::collections::HashMap;

use broker::TopicOutline;
use grpc_api::access::GrpcCaller;
use model::access::Operation;
use readable::counted;
use rpc::v1;

use super::MonitorService;
use super::brokers::SamplesByBroker;
use super::cluster::joint_coverage;
use super::groups::{MergedGroups, may_describe_group, name_of};
use super::listing::{NameSearch, SortedPage, choice, sort_value};
use crate::cluster::movements;
use crate::topic::requests::allowed_name;
use sums::{TopicSums, last_hour, topic_in};

/// The visible groups that read one topic.
#[derive(Clone, Copy, Default)]
struct ReadingGroups {
    groups: i32,
    stuck: i32,
}

/// What a topic is filtered and sorted by.
struct TopicEntry<'a> {
    outline: &'a TopicOutline,
    sums: &'a TopicSums,
    records: Option<i64>,
    bytes: Option<i64>,
    groups: Option<i32>,
    stuck_groups: i32,
}

impl MonitorService {
    pub(super) async fn topic_summaries(
        &self,
        caller: &GrpcCaller,
        request: v1::ListTopicSummariesRequest,
    ) -> Result<v1::ListTopicSummariesResponse, v1::Error> {
        caller.check_admitted()?;
        let filter = choice("filter", request.filter, "a TopicFilter")?;
        let order = choice("order", request.order, "a TopicOrder")?;
        let broker = request.broker.map(|id| movements::broker("broker", id));
        let broker = broker.transpose()?;
        let (size, token) = (request.page_size, &request.page_token);
        let page = SortedPage::new(request.order, request.reverse, size, token)?;
        let refreshed = self.broker.refresh_metadata();
        let (merged, groups, ()) = tokio::join!(self.all_brokers(), self.all_groups(), refreshed);

        let search = NameSearch::new(&request.contains);
        let mut outlines = self.broker.topic_outlines(broker);
        outlines.retain(|topic| {
            search.matches(topic.name.as_str()) && caller.may_describe(topic.name.as_str())
        });
        let readers = readers(caller, &groups, None);
        caller.check_still_admitted()?;
        let unknown = TopicSums::default();
        let mut counts = v1::TopicCounts::default();
        let entries = outlines.iter().filter_map(|outline| {
            let sums = merged.topics.get(&outline.id).unwrap_or(&unknown);
            let mut entry = TopicEntry::new(outline, sums, &readers, &groups.coverage);
            if let Some(broker) = request.broker {
                let sample = merged.samples.get(&broker);
                let there = sample.and_then(|sample| topic_in(sample, outline.name.as_str()));
                entry.records = there.map(|there| there.records);
                entry.bytes = there.map(|there| there.bytes);
            }
            entry.count_in(&mut counts);
            let key = (entry.sort_value(order), outline.name.as_str());
            entry.matches(filter).then_some((key, entry))
        });
        let (entries, position) = page.select(entries);
        let topics = entries.iter().map(|entry| entry.summary(&merged.samples));
        Ok(v1::ListTopicSummariesResponse {
            topics: topics.collect(),
            position: Some(position),
            counts: Some(counts),
            coverage: Some(joint_coverage(&merged.coverage, &groups.coverage)),
        })
    }

    pub(super) async fn topic_summary(
        &self,
        caller: &GrpcCaller,
        request: v1::GetTopicSummaryRequest,
    ) -> Result<v1::GetTopicSummaryResponse, v1::Error> {
        let name = allowed_name(caller, Operation::Describe, &request.topic).await?;
        self.broker.refresh_metadata().await;
        let found = self.broker.topic_with_health(&name);
        let (outline, health) = found.map_err(|error| rpc_errors::change(&error))?;
        let request = v1::GetBrokerSampleRequest {
            topic: request.topic,
            ..v1::GetBrokerSampleRequest::default()
        };
        let own = self.own_topic(name.clone());
        let gathered = self.gather_samples(&request, own);
        let ((samples, coverage), groups) = tokio::join!(gathered, self.all_groups());

        let readers = readers(caller, &groups, Some(name.as_str()));
        caller.check_still_admitted()?;
        let sums = TopicSums::new(&health, &samples);
        let topic = TopicEntry::new(&outline, &sums, &readers, &groups.coverage).summary(&samples);
        let replicas = samples.into_values().flat_map(|sample| sample.replicas);
        let mut replicas: Vec<_> = replicas.collect();
        replicas.sort_unstable_by_key(|replica| (replica.partition, replica.broker));
        Ok(v1::GetTopicSummaryResponse {
            topic: Some(topic),
            replicas,
            coverage: Some(joint_coverage(&coverage, &groups.coverage)),
        })
    }
}

/// Counts the groups that the caller may see, for one topic or for all.
fn readers<'a>(
    caller: &GrpcCaller,
    merged: &'a MergedGroups,
    only: Option<&str>,
) -> HashMap<&'a str, ReadingGroups> {
    let mut readers = HashMap::<_, ReadingGroups>::new();
    for group in &merged.groups {
        let topics = group.topics.iter().map(String::as_str);
        let topics = topics.filter(|topic| only.is_none_or(|only| only == *topic));
        let mut topics = topics.peekable();
        if topics.peek().is_none() || !may_describe_group(caller, name_of(group)) {
            continue;
        }
        let stuck_in = group.stuck.as_ref().map(|stuck| stuck.topic.as_str());
        for topic in topics {
            let found = readers.entry(topic).or_default();
            found.groups += 1;
            found.stuck += i32::from(stuck_in == Some(topic));
        }
    }
    readers
}

impl<'a> TopicEntry<'a> {
    fn new(
        outline: &'a TopicOutline,
        sums: &'a TopicSums,
        readers: &HashMap<&str, ReadingGroups>,
        groups: &v1::SampleCoverage,
    ) -> Self {
        let readers = readers.get(outline.name.as_str());
        let readers = readers.copied().unwrap_or_default();
        let has_all_groups = !groups.lacks_coordinator && groups.missing_brokers.is_empty();
        Self {
            outline,
            sums,
            records: sums.records,
            bytes: sums.bytes,
            groups: has_all_groups.then_some(readers.groups),
            stuck_groups: readers.stuck,
        }
    }

    /// An unknown value matches no filter.
    fn matches(&self, filter: v1::TopicFilter) -> bool {
        match filter {
            v1::TopicFilter::All => true,
            v1::TopicFilter::Troubled => !self.sums.trouble.is_empty() || self.stuck_groups > 0,
            v1::TopicFilter::Written => self.written_records().is_some_and(|rate| rate > 0.0),
            v1::TopicFilter::Unread => self.groups == Some(0),
            v1::TopicFilter::Empty => self.records == Some(0),
        }
    }

    fn count_in(&self, counts: &mut v1::TopicCounts) {
        counts.all += 1;
        counts.troubled += i64::from(self.matches(v1::TopicFilter::Troubled));
        counts.written += i64::from(self.matches(v1::TopicFilter::Written));
        counts.unread += i64::from(self.matches(v1::TopicFilter::Unread));
        counts.empty += i64::from(self.matches(v1::TopicFilter::Empty));
    }

    fn sort_value(&self, order: v1::TopicOrder) -> Option<i64> {
        match order {
            v1::TopicOrder::Name => None,
            v1::TopicOrder::Partitions => Some(i64::from(self.outline.partitions)),
            v1::TopicOrder::Records => self.records,
            v1::TopicOrder::Size => self.bytes,
            v1::TopicOrder::Rate => self.written_records().map(sort_value),
            v1::TopicOrder::LastRecord => self.sums.last_record_ms,
            v1::TopicOrder::Groups => self.groups.map(i64::from),
        }
    }

    fn written_records(&self) -> Option<f64> {
        self.sums.rates.map(|rates| rates.written_records)
    }

    fn summary(&self, samples: &SamplesByBroker) -> v1::TopicSummary {
        let trouble = match self.stuck_groups {
            stuck if stuck > 0 && self.sums.trouble.is_empty() => {
                format!("{} stuck", counted(stuck.into(), "group"))
            }
            _ => self.sums.trouble.clone(),
        };
        v1::TopicSummary {
            name: self.outline.name.to_string(),
            partitions: i32::try_from(self.outline.partitions).unwrap_or(i32::MAX),
            replication_factor: self.outline.replication_factor.into(),
            records: self.records,
            is_records_bound: self.sums.is_records_bound,
            bytes: self.bytes,
            rates: self.sums.rates,
            last_record_ms: self.sums.last_record_ms,
            groups: self.groups,
            trouble,
            last_hour: last_hour(samples, self.outline.name.as_str()),
        }
    }
}
