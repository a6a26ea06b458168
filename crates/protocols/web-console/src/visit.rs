//! What a page knows about its request.

use std::sync::Arc;

use model::Clock;
use rpc::v1::{self, Operation, ResourceType};

use crate::address::{FormFields, PageAddress};
use crate::api::VisitorApi;
use crate::records::ReadSlots;
use crate::settings::ConsoleSettings;

/// One request that has passed the gate.
pub(crate) struct Visit {
    pub(crate) api: VisitorApi,
    pub(crate) address: PageAddress,
    /// The body of a POST; empty for a GET.
    pub(crate) form: FormFields,
    /// Scheme and host as the browser sees them, for links to copy: `http://127.0.0.1:7702`.
    pub(crate) site: String,
    /// When the request arrived, in milliseconds since 1970.
    pub(crate) now: i64,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) is_cluster_closed: bool,
    /// Whether a page of another origin may have led here.
    pub(crate) is_linked_from_elsewhere: bool,
    pub(crate) settings: Arc<ConsoleSettings>,
    pub(crate) slots: ReadSlots,
}

impl Visit {
    pub(crate) fn query(&self) -> &FormFields {
        &self.address.query
    }

    /// This page's address, to build links to its other views.
    pub(crate) fn here(&self) -> PageAddress {
        self.address.clone()
    }

    /// Which actions to offer. The API decides again when one is taken.
    pub(crate) async fn may<const N: usize>(&self, queries: [v1::AccessQuery; N]) -> [bool; N] {
        if !self.is_cluster_closed {
            return [true; N];
        }
        let queries = queries.into();
        let mut security = self.api.security();
        let checked = security.check_own_access(v1::CheckOwnAccessRequest { queries });
        let allowed = checked.await.map(|checked| checked.into_inner().allowed);
        allowed.unwrap_or_default().try_into().unwrap_or([false; N])
    }
}

/// An operation on the cluster.
pub(crate) fn on_cluster(operation: Operation) -> v1::AccessQuery {
    query(operation, ResourceType::Cluster, Some(""))
}

/// An operation on a topic, or on a queue or exchange under its resource name.
pub(crate) fn on_topic(operation: Operation, topic: &str) -> v1::AccessQuery {
    query(operation, ResourceType::Topic, Some(topic))
}

/// An operation on at least one topic.
pub(crate) fn on_any_topic(operation: Operation) -> v1::AccessQuery {
    query(operation, ResourceType::Topic, None)
}

pub(crate) fn on_group(operation: Operation, group: &str) -> v1::AccessQuery {
    query(operation, ResourceType::Group, Some(group))
}

pub(crate) fn on_transactional_id(operation: Operation, id: &str) -> v1::AccessQuery {
    query(operation, ResourceType::TransactionalId, Some(id))
}

fn query(operation: Operation, kind: ResourceType, name: Option<&str>) -> v1::AccessQuery {
    v1::AccessQuery {
        operation: operation.into(),
        resource_type: kind.into(),
        name: name.map(str::to_owned),
    }
}
