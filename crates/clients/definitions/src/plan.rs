//! Decides what a definitions file creates, and what is left out. No I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::mem;

use model::exchange::{ExchangeKind, KEPT_FROM_TOPICS, PREDECLARED_EXCHANGES};
use model::name::DEFAULT_VHOST;
use serde_json::Value;
use strandline_client::{
    AmqpTable, AmqpValue, BindingDescription, BindingDestination, ExchangeDescription, NewQueue,
    PolicyDescription, VhostOptions,
};

use crate::file::{
    DefinitionsFile, ExportedBinding, ExportedDestinationType, ExportedExchange, ExportedParameter,
    ExportedPolicy, ExportedQueue, vhost_options, vhost_setting,
};
use crate::names::{binding_text, type_and_name};
use crate::omissions::{ImportKind, ImportOmissions};
use crate::users::UserPlan;

/// Beyond this, not every integer is a double.
const EXACT_DOUBLE_MAX: f64 = (1_u64 << 53) as f64;

/// The policy keys that only streams take.
const STREAM_KEYS: [&str; 4] = [
    "max-age",
    "stream-max-segment-size-bytes",
    "stream-filter-size-bytes",
    "initial-cluster-size",
];

/// One thing to create.
#[derive(Debug)]
pub struct ImportItem {
    /// Where.
    pub vhost: String,
    /// What.
    pub definition: ImportDefinition,
}

/// A vhost, or something in one.
#[allow(missing_docs)]
#[derive(Debug)]
pub enum ImportDefinition {
    Vhost,
    Policy(PolicyDescription),
    Exchange(ExchangeDescription),
    Queue(Box<NewQueue>),
    Binding(BindingDescription),
}

impl ImportItem {
    /// Its kind.
    pub fn kind(&self) -> ImportKind {
        match self.definition {
            ImportDefinition::Vhost => ImportKind::Vhosts,
            ImportDefinition::Policy(_) => ImportKind::Policies,
            ImportDefinition::Exchange(_) => ImportKind::Exchanges,
            ImportDefinition::Queue(_) => ImportKind::Queues,
            ImportDefinition::Binding(_) => ImportKind::Bindings,
        }
    }

    /// Whether it is a policy with a key that only one type of queue takes, but that older brokers store for all.
    pub fn is_typed_policy(&self) -> bool {
        let is_typed = |key: &String| key.starts_with("ha-") || key == "target-group-size";
        matches!(&self.definition, ImportDefinition::Policy(it) if it.definition.keys().any(is_typed))
    }

    /// Its name for people.
    pub fn label(&self) -> String {
        match &self.definition {
            ImportDefinition::Vhost => self.vhost.clone(),
            ImportDefinition::Policy(policy) => label(&self.vhost, &policy.name),
            ImportDefinition::Exchange(exchange) => label(&self.vhost, &exchange.name),
            ImportDefinition::Queue(queue) => label(&self.vhost, &queue.name),
            ImportDefinition::Binding(binding) => label(&self.vhost, &binding_text(binding)),
        }
    }
}

pub(crate) fn label(vhost: &str, name: &str) -> String {
    match vhost {
        DEFAULT_VHOST => name.to_owned(),
        _ => format!("{name} in {vhost}"),
    }
}

/// What a file creates, and what is left out.
#[derive(Debug)]
pub struct ImportPlan {
    /// In the order of their kinds.
    pub items: Vec<ImportItem>,
    /// By vhost. Apply them after the items, so that a default type changes no imported queue.
    pub settings: BTreeMap<String, VhostOptions>,
    /// Users and permissions.
    pub users: UserPlan,
    /// So far, what is left out.
    pub omissions: ImportOmissions,
}

#[derive(Default)]
struct ImportPlanner<'a> {
    /// `--vhost`.
    chosen: Option<&'a str>,
    is_whole_broker: bool,
    vhosts: BTreeSet<String>,
    settings: BTreeMap<String, VhostOptions>,
    /// The vhosts in which the file has a stream.
    with_streams: BTreeSet<String>,
    /// The vhost, type and name of each queue and exchange that is left out.
    left_out: BTreeSet<(String, &'static str, String)>,
    items: Vec<ImportItem>,
    omissions: ImportOmissions,
}

impl ImportPlan {
    /// `chosen` selects one vhost of a broker's export, or names the target of one vhost's.
    ///
    /// # Errors
    /// The broker's export lacks that vhost.
    pub fn of(file: DefinitionsFile, chosen: Option<&str>) -> Result<Self, String> {
        let mut planner = ImportPlanner {
            chosen,
            is_whole_broker: file.vhosts.is_some(),
            ..ImportPlanner::default()
        };
        if !planner.is_whole_broker {
            planner.settings(chosen.unwrap_or(DEFAULT_VHOST), &file.metadata);
        }
        for entry in file.vhosts.into_iter().flatten() {
            if let Some(vhost) = planner.target(Some(entry.name)) {
                planner.settings(&vhost, &entry.fields);
                planner.vhosts.insert(vhost);
            }
        }
        for queue in file.queues.iter().flatten().filter(|it| it.is_stream()) {
            let vhost = planner.target(queue.vhost.clone());
            planner.with_streams.extend(vhost);
        }
        for entry in file.policies.unwrap_or_default() {
            planner.policy(entry);
        }
        for entry in file.exchanges.unwrap_or_default() {
            planner.exchange(entry);
        }
        for entry in file.queues.unwrap_or_default() {
            planner.queue(entry);
        }
        for entry in file.bindings.unwrap_or_default() {
            planner.binding(entry);
        }
        if let Some(chosen) =
            chosen.filter(|_| planner.is_whole_broker && planner.vhosts.is_empty())
        {
            let message =
                format!("the file is the export of a whole broker and has no vhost {chosen}");
            return Err(message);
        }
        let parameters = file.parameters.into_iter().chain(file.global_parameters);
        for entry in parameters.flatten() {
            planner.parameter(entry);
        }
        let lists_permissions = planner.is_whole_broker && file.permissions.is_some();
        let mut users = UserPlan::of(
            &file.users.unwrap_or_default(),
            &file.permissions.unwrap_or_default(),
            &file.topic_permissions.unwrap_or_default(),
            chosen,
            &mut planner.omissions,
        );
        if lists_permissions {
            users.complete_in = planner.vhosts.clone();
        }
        let vhosts = planner.vhosts.into_iter().map(|vhost| ImportItem {
            vhost,
            definition: ImportDefinition::Vhost,
        });
        Ok(Self {
            items: vhosts.chain(planner.items).collect(),
            settings: planner.settings,
            users,
            omissions: planner.omissions,
        })
    }
}

impl ImportPlanner<'_> {
    /// The vhost that an entry goes to; `None` if `--vhost` selects another.
    fn target(&self, named: Option<String>) -> Option<String> {
        let named = named.unwrap_or_else(|| DEFAULT_VHOST.to_owned());
        match self.chosen {
            None => Some(named),
            Some(chosen) => (!self.is_whole_broker || chosen == named).then(|| chosen.to_owned()),
        }
    }

    fn add(&mut self, vhost: String, definition: ImportDefinition) {
        self.vhosts.insert(vhost.clone());
        self.items.push(ImportItem { vhost, definition });
    }

    fn settings(&mut self, vhost: &str, fields: &Value) {
        let mut options = vhost_options(fields);
        if !matches!(&*options.default_queue_type, "classic" | "quorum") {
            let kind = mem::replace(&mut options.default_queue_type, "classic".to_owned());
            let reason = format!(
                "a queue that is declared without x-queue-type is classic here, not {kind}"
            );
            let remedy = "have clients declare x-queue-type for new queues; the imported ones keep their type";
            self.omissions.leave_out(
                ImportKind::DefaultQueueTypes,
                vhost.to_owned(),
                &reason,
                remedy,
            );
        }
        if vhost_setting(fields, "protected_from_deletion") == true {
            self.omissions.leave_out(
                ImportKind::DeletionProtections,
                vhost.to_owned(),
                "a vhost has no setting protected_from_deletion here",
                "only those who may alter the cluster can delete a vhost; give that right to few",
            );
        }
        // RabbitMQ's own description is no reason to raise the metadata's format.
        let is_described = !matches!(&*options.description, "" | "Default virtual host");
        if is_described || !options.tags.is_empty() || options.default_queue_type != "classic" {
            self.vhosts.insert(vhost.to_owned());
            self.settings.insert(vhost.to_owned(), options);
        }
    }

    fn policy(&mut self, entry: ExportedPolicy) {
        let Some(vhost) = self.target(entry.vhost) else {
            return;
        };
        let (federation, mut definition): (AmqpTable, AmqpTable) = entry
            .definition
            .into_iter()
            .partition(|(key, _)| key.starts_with("federation-upstream"));
        if !federation.is_empty() {
            let (reason, remedy) = parameter_advice("federation-upstream");
            self.omissions.leave_out(
                ImportKind::FederationPolicies,
                label(&vhost, &entry.name),
                reason,
                remedy,
            );
            if definition.is_empty() {
                // A key without effect. The policy still keeps those of lower priority from its queues.
                definition.insert("queue-leader-locator".to_owned(), "client-local".into());
            }
        }
        let apply_to = entry.apply_to.unwrap_or_else(|| "all".to_owned());
        let has_stream_key = STREAM_KEYS.iter().any(|key| definition.contains_key(*key));
        let is_for_streams = has_stream_key || apply_to == "streams";
        let may_limit_streams = matches!(&*apply_to, "all" | "queues")
            && definition.contains_key("max-length-bytes")
            && self.with_streams.contains(&vhost);
        if is_for_streams || may_limit_streams {
            self.omissions.leave_out(
                ImportKind::StreamPolicies,
                label(&vhost, &entry.name),
                "policies do not apply to streams, which keep all messages unless they have limits of their own",
                "set retention.ms and retention.bytes of the streams' topics with `strand topic alter`",
            );
        }
        if is_for_streams {
            return;
        }
        if entry.strandline_kept_from_topics {
            definition.insert(KEPT_FROM_TOPICS.to_owned(), AmqpValue::Flag(true));
        }
        let policy = PolicyDescription {
            name: entry.name,
            pattern: entry.pattern,
            apply_to,
            priority: entry.priority.unwrap_or(0),
            definition: with_integers(definition),
        };
        self.add(vhost, ImportDefinition::Policy(policy));
    }

    fn exchange(&mut self, entry: ExportedExchange) {
        let Some(vhost) = self.target(entry.vhost) else {
            return;
        };
        let mut predeclared = PREDECLARED_EXCHANGES.into_iter();
        let (reason, remedy) = if predeclared.any(|(name, ..)| name == entry.name) {
            return;
        } else if entry.name.starts_with("amq.") {
            (
                "they belong to RabbitMQ itself".to_owned(),
                "use the broker's log and metrics instead".to_owned(),
            )
        } else if ExchangeKind::from_name(&entry.kind).is_none() {
            let remedy = format!(
                "create them with `strand exchange create` as one of {}",
                ExchangeKind::ALL.map(ExchangeKind::name).join(", ")
            );
            (format!("the type {} is not supported", entry.kind), remedy)
        } else {
            let exchange = ExchangeDescription {
                name: entry.name,
                kind: entry.kind,
                is_transient: entry.durable == Some(false),
                is_auto_delete: entry.auto_delete == Some(true),
                is_internal: entry.internal == Some(true),
                arguments: entry.arguments,
            };
            return self.add(vhost, ImportDefinition::Exchange(exchange));
        };
        self.omissions.leave_out(
            ImportKind::Exchanges,
            label(&vhost, &entry.name),
            &reason,
            &remedy,
        );
        self.left_out.insert((vhost, "exchange", entry.name));
    }

    fn queue(&mut self, entry: ExportedQueue) {
        let Some(vhost) = self.target(entry.vhost) else {
            return;
        };
        if entry.name.starts_with("amq.") {
            let reason = "RabbitMQ made up their names for one client each";
            let remedy = "nothing; the clients declare new ones";
            self.omissions.leave_out(
                ImportKind::Queues,
                label(&vhost, &entry.name),
                reason,
                remedy,
            );
            self.left_out.insert((vhost, "queue", entry.name));
            return;
        }
        let mut arguments = with_integers(entry.arguments);
        // Some versions name the type's module: `rabbit_quorum_queue`.
        let kind = entry.kind.as_deref().unwrap_or("classic");
        let kind = kind
            .trim_start_matches("rabbit_")
            .trim_end_matches("_queue");
        let has_other_default = self
            .settings
            .get(&vhost)
            .is_some_and(|it| it.default_queue_type != kind);
        if kind != "classic" || (entry.kind.is_some() && has_other_default) {
            arguments
                .entry("x-queue-type".to_owned())
                .or_insert_with(|| kind.into());
        }
        let queue = NewQueue {
            name: entry.name,
            arguments,
            amqp_defaults: true,
            is_transient: entry.durable == Some(false),
            is_auto_delete: entry.auto_delete == Some(true),
            ..NewQueue::default()
        };
        self.add(vhost, ImportDefinition::Queue(Box::new(queue)));
    }

    fn binding(&mut self, entry: ExportedBinding) {
        // The default exchange's bindings are implicit.
        let Some(vhost) = self
            .target(entry.vhost)
            .filter(|_| !entry.source.is_empty())
        else {
            return;
        };
        let binding = BindingDescription {
            source: entry.source,
            destination: match entry.destination_type {
                ExportedDestinationType::Queue => BindingDestination::Queue(entry.destination),
                ExportedDestinationType::Exchange => {
                    BindingDestination::Exchange(entry.destination)
                }
            },
            key: entry.routing_key.unwrap_or_default(),
            arguments: entry.arguments,
        };
        let ends = [
            ("exchange", binding.source.as_str()),
            type_and_name(&binding.destination),
        ];
        let lacks_an_end = ends.into_iter().any(|(kind, name)| {
            self.left_out
                .contains(&(vhost.clone(), kind, name.to_owned()))
        });
        if !lacks_an_end {
            return self.add(vhost, ImportDefinition::Binding(binding));
        }
        let reason = "their exchange or queue is not imported";
        let remedy = "bind its replacement with `strand exchange bind`";
        self.omissions.leave_out(
            ImportKind::Bindings,
            label(&vhost, &binding_text(&binding)),
            reason,
            remedy,
        );
    }

    fn parameter(&mut self, entry: ExportedParameter) {
        let mut name = entry.name.unwrap_or_default();
        if entry.vhost.is_some() {
            let Some(vhost) = self.target(entry.vhost) else {
                return;
            };
            name = label(&vhost, &name);
        }
        let (reason, remedy) = parameter_advice(entry.component.as_deref().unwrap_or_default());
        self.omissions
            .leave_out(ImportKind::Parameters, name, reason, remedy);
    }
}

/// Why a parameter is not imported, and what to do. A global parameter has no component.
fn parameter_advice(component: &str) -> (&'static str, &'static str) {
    match component {
        "shovel" => (
            "there are no shovels",
            "run each on a RabbitMQ node with this cluster's AMQP address; within a vhost, use a binding",
        ),
        "federation" | "federation-upstream" | "federation-upstream-set" => (
            "there is no federation",
            "connect the clients to one cluster, or copy the messages with a shovel on a RabbitMQ node",
        ),
        "operator_policy" => (
            "there are no operator policies",
            "add their limits to the policies with `strand exchange policy set`",
        ),
        "vhost-limits" => (
            "a vhost has no limits of its own",
            "limit users with `strand security quota set`",
        ),
        _ => (
            "they configure RabbitMQ or one of its plugins",
            "nothing, unless your clients depend on them",
        ),
    }
}

/// A queue's numeric settings are all integers, but tools that pass JSON through doubles write `60000.0`.
pub fn with_integers(mut table: AmqpTable) -> AmqpTable {
    for value in table.values_mut() {
        if let AmqpValue::Number(number) = *value
            && number.fract() == 0.0
            && number.abs() <= EXACT_DOUBLE_MAX
        {
            *value = AmqpValue::Integer(number as i64);
        }
    }
    table
}
