//! Broker configs under Kafka's names. Only the throttles can change at run time.

use std::collections::BTreeMap;

use broker::Throttle;
use kafka_wire::messages::describe_configs::{
    DescribeConfigsResourceResult as Shown, DescribeConfigsSynonym,
};
use model::{BrokerId, vocabulary};

use super::configs::{
    BOOLEAN, INT, LIST, LONG, SOURCE_BROKER, SOURCE_DEFAULT, STRING, setting_of, type_of,
};
use crate::call::KafkaRequestContext;
use crate::failure;
use crate::rights::{self, KafkaRefusal};

/// Where a throttle comes from: it is set for this broker, or for all.
const SOURCE_DYNAMIC: i8 = 2;
const SOURCE_DYNAMIC_DEFAULT: i8 = 3;

/// The configs of the named broker. An empty name selects the cluster-wide ones.
pub(super) fn describe(
    resource: &str,
    call: &KafkaRequestContext,
) -> Result<Vec<Shown>, KafkaRefusal> {
    let broker = broker_of(resource)?;
    let here = call.broker.settings().identity.broker;
    let mut shown: Vec<_> = Throttle::ALL
        .into_iter()
        .filter_map(|one| throttle(one, broker, call))
        .collect();
    match broker {
        Some(broker) if broker != here => {
            let reason = format!("this is broker {here}; ask broker {broker} for its configs");
            return Err(KafkaRefusal::invalid(reason));
        }
        Some(_) => shown.extend(settings(call).chain(topic_defaults(call))),
        None => {}
    }
    shown.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(shown)
}

/// Sets throttles, and removes those without a value.
pub(super) async fn update(
    resource: &str,
    configs: BTreeMap<&str, Option<&str>>,
    validate_only: bool,
    call: &KafkaRequestContext,
) -> Result<(), KafkaRefusal> {
    let (broker, mut rates) = (broker_of(resource)?, BTreeMap::new());
    for (name, value) in configs {
        let throttle = Throttle::ALL
            .into_iter()
            .find(|throttle| throttle.name() == name);
        let throttle = throttle.ok_or_else(|| {
            KafkaRefusal::invalid(format!(
                "`{name}` cannot be changed while a broker runs, only replication throttles can; `strand broker --help` lists its settings"
            ))
        })?;
        let rate = value.map(vocabulary::size).transpose();
        let rate = rate.map_err(|error| {
            KafkaRefusal::invalid(format!("`{name}` counts bytes per second: {error}"))
        })?;
        rates.insert(throttle, rate);
    }
    if validate_only {
        return Ok(call.broker.check_throttles(broker, &rates)?);
    }
    let whose = broker.map_or("all brokers".to_owned(), |broker| {
        format!("broker {broker}")
    });
    let shown = rates.iter().map(|(throttle, rate)| match rate {
        Some(rate) => format!("{}={rate}", throttle.name()),
        None => format!("no {}", throttle.name()),
    });
    let shown = shown.collect::<Vec<_>>().join(", ");
    let set = call.broker.set_throttles(broker, rates).await;
    rights::audit(
        call,
        failure::of_change(&set),
        format_args!("changed configs of {whose}: {shown}"),
    );
    Ok(set?)
}

fn broker_of(resource: &str) -> Result<Option<BrokerId>, KafkaRefusal> {
    match resource.parse() {
        Ok(number) => Ok(Some(BrokerId::new(number))),
        Err(_) if resource.is_empty() => Ok(None),
        Err(_) => Err(KafkaRefusal::invalid(format!(
            "{resource:?} is not a broker's number"
        ))),
    }
}

fn throttle(
    throttle: Throttle,
    broker: Option<BrokerId>,
    call: &KafkaRequestContext,
) -> Option<Shown> {
    let own = broker.map(|broker| (Some(broker), SOURCE_DYNAMIC));
    let sources = own.into_iter().chain([(None, SOURCE_DYNAMIC_DEFAULT)]);
    let synonyms = sources.filter_map(|(broker, source)| {
        Some(DescribeConfigsSynonym {
            name: throttle.name().to_owned(),
            value: Some(call.broker.throttle(broker, throttle)?.to_string()),
            source,
        })
    });
    let synonyms: Vec<_> = synonyms.collect();
    let first = synonyms.first()?.clone();
    Some(Shown {
        name: first.name,
        value: first.value,
        config_source: first.source,
        config_type: LONG,
        synonyms,
        ..Shown::default()
    })
}

fn settings(call: &KafkaRequestContext) -> impl Iterator<Item = Shown> {
    let (broker, listener) = (call.broker.settings(), &call.settings);
    let identity = &broker.identity;
    let first = identity
        .kafka_address
        .iter()
        .map(|address| format!("PLAINTEXT://{address}"));
    let further = broker
        .kafka_listeners
        .iter()
        .map(|(name, address)| format!("{name}://{address}"));
    let listeners: Vec<_> = first.chain(further).collect();
    let shown = [
        ("advertised.listeners", LIST, listeners.join(",")),
        (
            "auto.create.topics.enable",
            BOOLEAN,
            broker.auto_create_topics.to_string(),
        ),
        ("auto.leader.rebalance.enable", BOOLEAN, true.to_string()),
        ("broker.id", INT, identity.broker.to_string()),
        (
            "connections.max.idle.ms",
            LONG,
            listener.idle_max.as_millis().to_string(),
        ),
        (
            "default.replication.factor",
            INT,
            call.broker.topic_defaults().replication_factor.to_string(),
        ),
        ("delete.topic.enable", BOOLEAN, true.to_string()),
        ("fetch.max.bytes", INT, broker.fetch_bytes_max.to_string()),
        ("log.dirs", LIST, listener.data_directory.clone()),
        (
            "log.retention.check.interval.ms",
            LONG,
            broker.retention_interval.as_millis().to_string(),
        ),
        ("node.id", INT, identity.broker.to_string()),
        ("num.partitions", INT, broker.default_partitions.to_string()),
        (
            "offsets.retention.minutes",
            INT,
            (broker.offsets_retention.as_secs() / 60).to_string(),
        ),
        (
            "producer.id.expiration.ms",
            INT,
            broker.producer_expiry.as_millis().to_string(),
        ),
        (
            "socket.request.max.bytes",
            INT,
            listener.request_bytes_max.to_string(),
        ),
    ];
    let rack = identity
        .rack
        .clone()
        .map(|rack| ("broker.rack", STRING, rack));
    let all = shown.into_iter().chain(rack);
    all.map(|(name, kind, value)| read_only(name.to_owned(), kind, value, SOURCE_BROKER))
}

/// The defaults of those topic configs that have a setting in Kafka's broker.
fn topic_defaults(call: &KafkaRequestContext) -> impl Iterator<Item = Shown> {
    let same_name = [
        "compression.type",
        "min.insync.replicas",
        "unclean.leader.election.enable",
    ];
    let defaults = call.broker.topic_defaults().configs.into_iter();
    defaults.filter_map(move |config| {
        let name = setting_of(config.name);
        let is_setting = name != config.name || same_name.contains(&config.name);
        is_setting.then(|| read_only(name, type_of(&config), config.value, SOURCE_DEFAULT))
    })
}

fn read_only(name: String, config_type: i8, value: String, config_source: i8) -> Shown {
    Shown {
        name,
        value: Some(value),
        read_only: true,
        config_source,
        config_type,
        ..Shown::default()
    }
}
