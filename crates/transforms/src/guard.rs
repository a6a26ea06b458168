//! Tells the broker's authoriser the source of each error topic, whose readers need Read on that source too.
//!
//! A definition names its error topic while it writes to it. When that ends, the catalog keeps a [`FormerErrors`] until the
//! topic is deleted.

use std::collections::BTreeMap;
use std::time::Duration;

use broker::{Broker, LogBound};
use grpc_api::failure;
use metadata::format::SAFE_DEFAULTS_SINCE;
use model::access::Principal;
use prost::Message;
use registry::{CatalogChange, CatalogState};
use rpc::{Reason, v1};
use tokio::sync::watch;

use crate::definition::{InputTopic, StoredTransform};
use crate::links::StoredLinks;
use crate::{TransformResult, TransformService, unavailable};

const METADATA_WAIT_MAX: Duration = Duration::from_secs(2);

/// An error topic that its transform has left.
#[derive(Message)]
struct FormerErrors {
    #[prost(string, tag = "1")]
    source: String,
    #[prost(message, required, tag = "2")]
    topic: InputTopic,
}

/// Publishes the sources after each change of the catalog. Until the first time they are unknown.
pub(crate) async fn publish(service: &TransformService, mut changes: watch::Receiver<()>) {
    let (broker, catalog) = (&service.broker, &service.registry.catalog);
    broker.registered().await;
    if !catalog.exists() {
        changes.mark_changed();
    }
    while changes.changed().await.is_ok() {
        let sources = sources_in(&catalog.state());
        broker.set_error_topics(Some(sources));
    }
}

pub(crate) fn sources_in(state: &CatalogState) -> BTreeMap<String, String> {
    let present = StoredLinks::of_others(state, "").into_iter();
    let present = present.filter(|it| it.written.contains(&it.errors.name));
    former(state)
        .map(|it| (it.topic.name, it.source))
        .chain(present.map(|it| (it.errors.name, it.source.name)))
        .collect()
}

fn former(state: &CatalogState) -> impl Iterator<Item = FormerErrors> {
    let stored = state.error_topics.values();
    stored.filter_map(|it| FormerErrors::decode(&it[..]).ok())
}

impl StoredTransform {
    pub(crate) fn keeps_errors(&self) -> bool {
        self.written.contains(&self.errors.name)
    }
}

impl TransformService {
    /// The change that keeps the error topic guarded once this definition is gone, if one is needed.
    pub(crate) async fn lasting_guard(
        &self,
        old: &StoredTransform,
    ) -> TransformResult<Option<CatalogChange>> {
        let topic = self.input_topic(&old.errors.name).ok();
        let Some(topic) = topic.filter(|_| old.keeps_errors()) else {
            return Ok(None);
        };
        let broker = &self.broker;
        if broker.metadata_version() < SAFE_DEFAULTS_SINCE {
            if !has_records(broker, &topic).await? {
                return Ok(None);
            }
            let raised = broker.require_format(SAFE_DEFAULTS_SINCE).await;
            raised.map_err(|error| {
                let mut error = failure::change(&error);
                let name = &topic.name;
                error.message += &format!("; or delete the records of `{name}` first");
                error
            })?;
        }
        let (name, source) = (topic.name.clone(), old.source.name.clone());
        let stored = FormerErrors { source, topic }.encode_to_vec();
        Ok(Some(CatalogChange::ErrorTopic(name, Some(stored.into()))))
    }

    /// Checks that a definition does not open the errors of a former transform to the readers of another source.
    pub(crate) async fn check_former_errors(&self, new: &StoredTransform) -> TransformResult<()> {
        let is_foreign =
            |it: &FormerErrors| it.topic.name == new.errors.name && it.source != new.source.name;
        let found = former(&self.registry.catalog.state()).find(is_foreign);
        match found.filter(|_| new.keeps_errors()) {
            Some(old) if has_records(&self.broker, &old.topic).await? => Err(v1::Error::new(
                Reason::InvalidConfig,
                format!(
                    "`{}` holds errors of a former transform with another source; delete that topic, or choose another name",
                    old.topic.name
                ),
            )),
            _ => Ok(()),
        }
    }

    /// Removes the entries whose topics were deleted.
    pub(crate) async fn forget_deleted_errors(&self) -> TransformResult<()> {
        let (broker, catalog) = (&self.broker, &self.registry.catalog);
        let known = catalog.state().error_topics.clone();
        // After the entries are read, so that the metadata knows of all their topics.
        if known.is_empty() || !broker.catch_up_metadata(METADATA_WAIT_MAX).await {
            return Ok(());
        }
        let mut plan = |state: &CatalogState| {
            let deleted = former(state).map(|it| it.topic).filter(|topic| {
                known.get(&topic.name) == state.error_topics.get(&topic.name)
                    && topic.partitions(broker) == 0
            });
            let changes = deleted.map(|it| CatalogChange::ErrorTopic(it.name, None));
            Ok(changes.collect())
        };
        let own = Principal::Broker(broker.settings().identity.broker);
        let caller = broker.stored_caller(own, None, "transform");
        let description = "forgot the sources of deleted error topics";
        catalog.change(&caller, description, &mut plan).await
    }
}

/// False once the topic is deleted.
async fn has_records(broker: &Broker, topic: &InputTopic) -> TransformResult<bool> {
    let Some(log) = topic.log(0).filter(|_| topic.partitions(broker) > 0) else {
        return Ok(false);
    };
    let find = async |bound| broker.find_in_log(&log, bound).await.map_err(unavailable);
    let first = find(LogBound::RecordFrom(find(LogBound::Start).await?)).await?;
    Ok(first < find(LogBound::End).await?)
}
