//! The kinds of definitions, and those that are left out.

use std::collections::BTreeMap;

use serde_json::{Value, json};

/// In the order of the import. Policies precede queues, so that no queue has to be configured twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs)]
pub enum ImportKind {
    Vhosts,
    Policies,
    Exchanges,
    Queues,
    Bindings,
    VhostSettings,
    DefaultQueueTypes,
    DeletionProtections,
    FederationPolicies,
    StreamPolicies,
    Users,
    Passwords,
    Tags,
    Permissions,
    TopicPermissions,
    Parameters,
}

impl ImportKind {
    /// The name in JSON, which is part of the command line's contract.
    pub fn name(self) -> &'static str {
        match self {
            Self::Vhosts => "vhosts",
            Self::Policies => "policies",
            Self::Exchanges => "exchanges",
            Self::Queues => "queues",
            Self::Bindings => "bindings",
            Self::DefaultQueueTypes => "default_queue_types",
            Self::DeletionProtections => "deletion_protections",
            Self::FederationPolicies => "federation_in_policies",
            Self::StreamPolicies => "policies_of_streams",
            Self::VhostSettings => "vhost_settings",
            Self::Passwords => "passwords",
            Self::Tags => "tags",
            Self::Users => "users",
            Self::Permissions => "permissions",
            Self::TopicPermissions => "topic_permissions",
            Self::Parameters => "parameters",
        }
    }

    /// The name for people.
    pub fn words(self) -> String {
        self.name().replace('_', " ")
    }
}

/// What has no counterpart here: names by kind, reason and remedy.
#[derive(Debug, Default)]
pub struct ImportOmissions(pub BTreeMap<(ImportKind, String, String), Vec<String>>);

impl ImportOmissions {
    /// One object for each kind and reason.
    pub fn to_json(&self) -> Vec<Value> {
        let groups = self.0.iter().map(|((kind, reason, remedy), names)| {
            json!({"kind": kind.name(), "names": names, "why": reason, "remedy": remedy})
        });
        groups.collect()
    }

    /// Notes one.
    pub fn leave_out(&mut self, kind: ImportKind, name: String, reason: &str, remedy: &str) {
        let group = (kind, reason.to_owned(), remedy.to_owned());
        self.0.entry(group).or_default().push(name);
    }
}
