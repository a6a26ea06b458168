//! Builders for changes and messages.

use bytes::Bytes;
use model::batch::{Record, RecordHeader};
use model::{Offset, PartitionIndex, ReplicaId, Timestamp, TopicId};
use rand::SeedableRng;
use rand::rngs::StdRng;
use std::sync::Arc;
use topology::*;

pub(crate) type Entries<'a> = &'a [(&'a str, FieldValue)];

/// A generator whose seed a failing test shows.
pub(crate) fn seeded() -> StdRng {
    StdRng::seed_from_u64(test_features::seed())
}

pub(crate) fn table(entries: Entries) -> FieldTable {
    entries.iter().cloned().collect()
}

pub(crate) fn texts(texts: &[&str]) -> FieldValue {
    FieldValue::Array(texts.iter().map(|text| (*text).into()).collect())
}

pub(crate) fn owner(connection: u64) -> ConnectionOwner {
    ConnectionOwner {
        replica: ReplicaId::new(1),
        start: 2,
        connection,
    }
}

pub(crate) fn queue(name: &str, arguments: Entries) -> QueueDeclaration {
    QueueDeclaration {
        path: QueuePath::new("/", name),
        is_durable: true,
        is_auto_delete: false,
        owner: None,
        arguments: table(arguments),
        share_group: None,
    }
}

pub(crate) fn share_queue(group: &str, topic: &str) -> QueueDeclaration {
    QueueDeclaration {
        path: QueuePath::of_share_group(group, topic),
        share_group: Some(group.into()),
        ..queue("", &[])
    }
}

/// The change that a broker with four queue logs makes of a declaration. A topic's id follows from its first letter.
pub(crate) fn declare(declaration: QueueDeclaration) -> TopologyChange {
    let wanted = declaration.wanted_storage().ok();
    declare_on(declaration, wanted)
}

/// Declares a queue as a broker does for a client.
pub(crate) fn admit(
    topology: &mut Topology,
    declaration: &QueueDeclaration,
) -> Arc<QueueDefinition> {
    let QueueAdmission::New(stored, wanted) = topology.admit_queue(declaration).unwrap() else {
        panic!("{} exists", declaration.path);
    };
    topology.change(declare_on(stored, Some(wanted)));
    let path = &declaration.path;
    topology.queue(&path.vhost, &path.name).unwrap().clone()
}

fn declare_on(declaration: QueueDeclaration, wanted: Option<WantedStorage>) -> TopologyChange {
    let id_of = |topic: &model::TopicName| TopicId::from_bytes([topic.as_str().as_bytes()[0]; 16]);
    let storage = match wanted {
        Some(WantedStorage::Window { topic, .. }) => QueueStorage::Window {
            id: id_of(&topic),
            topic,
            starts: vec![Offset::new(5)],
        },
        Some(WantedStorage::Stream { topic, is_own, .. }) => QueueStorage::Stream {
            id: id_of(&topic),
            topic,
            is_own,
        },
        _ => QueueStorage::List {
            log: PartitionIndex::new(4),
        },
    };
    TopologyChange::DeclareQueue {
        declaration,
        storage,
    }
}

pub(crate) fn exchange(name: &str, kind: ExchangeKind, arguments: Entries) -> ExchangeDefinition {
    ExchangeDefinition {
        path: ExchangePath::new("/", name),
        kind,
        is_durable: true,
        is_auto_delete: false,
        is_internal: false,
        arguments: table(arguments),
    }
}

/// A target that starts with `@` is an exchange.
pub(crate) fn binding(
    source: &str,
    target: &str,
    key: &str,
    arguments: Entries,
) -> ExchangeBinding {
    ExchangeBinding {
        source: ExchangePath::new("/", source),
        target: match target.strip_prefix('@') {
            Some(name) => BindingTarget::Exchange(name.into()),
            None => BindingTarget::Queue(target.into()),
        },
        key: key.into(),
        arguments: table(arguments),
    }
}

pub(crate) fn delete_exchange(name: &str, if_unused: bool) -> TopologyChange {
    TopologyChange::DeleteExchange {
        path: ExchangePath::new("/", name),
        if_unused,
    }
}

pub(crate) fn policy(name: &str, pattern: &str, definition: Entries) -> TopologyPolicy {
    TopologyPolicy {
        vhost: "/".into(),
        name: name.into(),
        pattern: pattern.to_owned(),
        apply_to: "all".to_owned(),
        priority: 0,
        definition: table(definition),
    }
}

pub(crate) fn share_configs(group: &str, set: &[(&str, &str)], remove: &[&str]) -> TopologyChange {
    TopologyChange::SetShareGroupConfigs {
        group: group.into(),
        set: set
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect(),
        remove: remove.iter().map(|name| (*name).to_owned()).collect(),
    }
}

pub(crate) fn message(exchange: &str, key: &str, headers: Entries) -> AmqpMessage {
    let headers = (!headers.is_empty()).then(|| table(headers));
    message_with(
        exchange,
        key,
        &BasicProperties {
            headers,
            ..BasicProperties::default()
        },
    )
}

pub(crate) fn message_with(exchange: &str, key: &str, properties: &BasicProperties) -> AmqpMessage {
    AmqpMessage {
        exchange: exchange.to_owned().into(),
        routing_key: key.to_owned().into(),
        properties: properties.encode(),
        body: "body".into(),
    }
}

pub(crate) fn record_of(publication: &Publication) -> Record {
    Record {
        offset: Offset::ZERO,
        timestamp: Timestamp::from_millis(0),
        key: publication.key.clone(),
        value: publication.value.clone(),
        headers: publication.headers.clone(),
    }
}

pub(crate) fn record_header(key: &'static str, value: Option<&'static str>) -> RecordHeader {
    RecordHeader {
        key: key.into(),
        value: value.map(Bytes::from),
    }
}

pub(crate) fn headers_of(message: &AmqpMessage) -> FieldTable {
    BasicProperties::decode(&message.properties)
        .unwrap()
        .headers
        .unwrap_or_default()
}

/// The names of all queues, sorted and separated by spaces.
pub(crate) fn names(publications: &[Publication]) -> String {
    let queues = publications
        .iter()
        .flat_map(|publication| &publication.queues);
    let mut names: Vec<_> = queues.map(|queue| &*queue.path().name).collect();
    names.sort_unstable();
    names.join(" ")
}

/// Steps that must succeed, and short questions.
pub(crate) trait Steps {
    fn change(&mut self, change: TopologyChange);
    fn refusal(&mut self, change: TopologyChange) -> (TopologyErrorKind, String);
    fn get(&self, queue: &str) -> Arc<QueueDefinition>;
    fn reached(&self, message: &AmqpMessage) -> String;
    fn bindings_from(&self, source: &ExchangePath) -> Vec<ExchangeBinding>;
    fn bindings_to(&self, vhost: &str, target: &BindingTarget) -> Vec<ExchangeBinding>;

    fn add_queue(&mut self, name: &str, arguments: Entries) -> Arc<QueueDefinition> {
        self.change(declare(queue(name, arguments)));
        self.get(name)
    }

    fn add_exchange(&mut self, name: &str, kind: ExchangeKind, arguments: Entries) {
        self.change(TopologyChange::DeclareExchange(exchange(
            name, kind, arguments,
        )));
    }

    fn bind(&mut self, source: &str, target: &str, key: &str, arguments: Entries) {
        self.change(TopologyChange::Bind(binding(
            source, target, key, arguments,
        )));
    }
}

impl Steps for Topology {
    #[track_caller]
    fn change(&mut self, change: TopologyChange) {
        assert!(self.apply(&change).unwrap().is_changed, "{change:?}");
    }

    #[track_caller]
    fn refusal(&mut self, change: TopologyChange) -> (TopologyErrorKind, String) {
        let error = self.apply(&change).unwrap_err();
        (error.kind, error.text)
    }

    fn get(&self, queue: &str) -> Arc<QueueDefinition> {
        self.queue("/", queue).unwrap().clone()
    }

    fn reached(&self, message: &AmqpMessage) -> String {
        names(&self.route("/", message).unwrap())
    }

    fn bindings_from(&self, source: &ExchangePath) -> Vec<ExchangeBinding> {
        let mut start = Some(BindingStart::of_source(source.name.clone()));
        self.next_bindings_from(&source.vhost, &mut start, usize::MAX)
    }

    fn bindings_to(&self, vhost: &str, target: &BindingTarget) -> Vec<ExchangeBinding> {
        let mut start = Some(BindingStart::of_target(target.clone()));
        self.next_bindings_to(vhost, &mut start, usize::MAX)
    }
}

pub(crate) fn with_queues(names: &[&str]) -> Topology {
    let mut topology = Topology::default();
    for name in names {
        topology.add_queue(name, &[]);
    }
    topology
}
