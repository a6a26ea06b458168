//! Adds up what the brokers report about one topic.

use std::collections::BTreeMap;

use broker::TopicHealth;
use grpc_api::numbers::broker_id;
use readable::counted;
use rpc::v1;

use crate::monitor::brokers::SamplesByBroker;
use crate::monitor::brokers::traffic::add_rates;
use crate::monitor::series::add_last_hour;

/// A topic's statistics over all brokers. The default is that of a topic about which nothing is known.
#[derive(Debug, Default, PartialEq)]
pub(in crate::monitor) struct TopicSums {
    pub(super) records: Option<i64>,
    pub(super) is_records_bound: bool,
    pub(super) bytes: Option<i64>,
    pub(super) rates: Option<v1::TrafficRates>,
    pub(super) last_record_ms: Option<i64>,
    /// The worst problem of its partitions, or nothing.
    pub(super) trouble: String,
}

impl TopicSums {
    /// Samples are taken at different times, so around a change of leader they may count a partition twice or not at
    /// all. The sums are known only if each broker reports as many leaderships as `health` expects of it.
    pub(in crate::monitor) fn new(health: &TopicHealth, samples: &SamplesByBroker) -> Self {
        let name = health.topic.as_str();
        let (mut records, mut bytes, mut last_record_ms) = (0, 0, None);
        let mut rates = Some(v1::TrafficRates::default());
        let (mut reported, mut is_records_bound) = (BTreeMap::new(), false);
        for (broker, sample) in samples {
            let Some(part) = topic_in(sample, name) else {
                continue;
            };
            // A former leader's traffic counts, too.
            rates = rates.map(|sum| add_rates(sum, part.rates.unwrap_or_default()));
            if part.led > 0 {
                reported.insert(*broker, i64::from(part.led));
                rates = sample.rates.and(rates);
                records += part.led_records;
                is_records_bound |= part.is_records_bound;
                bytes += part.led_bytes;
                last_record_ms = part.last_record_ms.max(last_record_ms);
            }
        }
        let expected = health.leaders.iter();
        let expected = expected.map(|(broker, led)| (broker_id(*broker), i64::from(*led)));
        let is_known = health.leaderless == 0 && expected.eq(reported);
        Self {
            records: is_known.then_some(records),
            is_records_bound: is_known && is_records_bound,
            bytes: is_known.then_some(bytes),
            rates: rates.filter(|_| is_known),
            last_record_ms: last_record_ms.filter(|_| is_known),
            trouble: trouble(health, samples),
        }
    }
}

/// A topic in a broker's sample.
pub(super) fn topic_in<'a>(
    sample: &'a v1::GetBrokerSampleResponse,
    name: &str,
) -> Option<&'a v1::TopicSample> {
    let topics = &sample.topics;
    let found = topics.binary_search_by(|topic| topic.name.as_str().cmp(name));
    topics.get(found.ok()?)
}

/// Sums the brokers' `last_hour`.
pub(super) fn last_hour(samples: &SamplesByBroker, name: &str) -> Vec<f32> {
    let mut sums = Vec::new();
    for part in samples.values().filter_map(|one| topic_in(one, name)) {
        add_last_hour(&mut sums, &part.last_hour);
    }
    sums
}

fn trouble(health: &TopicHealth, samples: &SamplesByBroker) -> String {
    let name = health.topic.as_str();
    let stopped_on = |sample: &v1::GetBrokerSampleResponse| {
        // Sorted by topic. The sample of a single topic has `replicas` instead.
        let listed = &sample.stopped;
        let listed = listed.partition_point(|one| one.topic.as_str() <= name)
            - listed.partition_point(|one| one.topic.as_str() < name);
        let replicas = sample.replicas.iter();
        listed + replicas.filter(|one| !one.stopped.is_empty()).count()
    };
    let stopped: usize = samples.values().map(stopped_on).sum();
    let problems = [
        (health.leaderless, "partition", "without a leader"),
        (health.in_doubt, "partition", "in doubt"),
        (stopped, "replica", "stopped"),
        (health.out_of_sync, "partition", "out of sync"),
    ];
    let worst = problems.into_iter().find(|(number, ..)| *number > 0);
    worst.map_or_else(String::new, |(number, noun, state)| {
        format!("{} {state}", counted(number as i64, noun))
    })
}

#[cfg(test)]
mod tests {
    use model::{BrokerId, TopicId, TopicName};

    use super::*;

    /// Brokers 0 and 1 lead one partition each.
    fn health() -> TopicHealth {
        TopicHealth {
            id: TopicId::from_bytes([1; 16]),
            topic: TopicName::new("t").unwrap(),
            leaders: [(BrokerId::new(0), 1), (BrokerId::new(1), 1)].into(),
            leaderless: 0,
            in_doubt: 0,
            out_of_sync: 0,
        }
    }

    /// Each broker leads so many partitions of ten records.
    fn samples(led: &[i32]) -> SamplesByBroker {
        let sample = |led: &i32| v1::GetBrokerSampleResponse {
            rates: Some(v1::TrafficRates::default()),
            topics: vec![v1::TopicSample {
                name: "t".to_owned(),
                led: *led,
                led_records: i64::from(*led) * 10,
                ..v1::TopicSample::default()
            }],
            ..v1::GetBrokerSampleResponse::default()
        };
        (0..).zip(led.iter().map(sample)).collect()
    }

    #[test]
    fn sums_are_known_only_if_exactly_the_expected_leaders_report() {
        let records = |led: &[i32]| TopicSums::new(&health(), &samples(led)).records;
        assert_eq!(records(&[1, 1, 0]), Some(20));
        for led in [&[1][..], &[1, 1, 1], &[1, 0, 1], &[2, 0]] {
            assert_eq!(records(led), None, "{led:?}");
        }
    }

    #[test]
    fn rates_are_unknown_while_a_leader_has_none() {
        for (restarted, is_known) in [(1, false), (2, true)] {
            let mut samples = samples(&[1, 1, 0]);
            samples.get_mut(&restarted).unwrap().rates = None;
            assert_eq!(
                TopicSums::new(&health(), &samples).rates.is_some(),
                is_known
            );
        }
    }

    #[test]
    fn histories_are_summed_from_their_ends() {
        let mut samples = samples(&[1, 1]);
        samples.get_mut(&0).unwrap().topics[0].last_hour = vec![4.0];
        samples.get_mut(&1).unwrap().topics[0].last_hour = vec![1.0, 2.0];
        assert_eq!(last_hour(&samples, "t"), [1.0, 6.0]);
    }

    #[test]
    fn the_worst_problem_is_named() {
        let (mut health, mut samples) = (health(), samples(&[1, 1]));
        health.out_of_sync = 1;
        assert_eq!(trouble(&health, &samples), "1 partition out of sync");
        let stopped = ["s", "t", "t", "u"].map(|topic| v1::StoppedReplica {
            topic: topic.to_owned(),
            ..v1::StoppedReplica::default()
        });
        samples.get_mut(&1).unwrap().stopped = stopped.into();
        assert_eq!(trouble(&health, &samples), "2 replicas stopped");
        health.leaderless = 1;
        assert_eq!(trouble(&health, &samples), "1 partition without a leader");
    }
}
