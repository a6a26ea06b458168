//! Tells the broker's authoriser the source of each error topic, whose readers need Read on that source too.
//!
//! A definition names its error topic while it writes to it. When that ends, the catalog keeps a [`FormerErrors`] until the
//! topic is deleted. A topic that has only the configs of an error topic has an unknown source: 0.3.0 has deleted its
//! transform, or the catalog was lost. Its readers need Read on every topic.

use std::collections::BTreeMap;
use std::time::Duration;

use broker::{Broker, Caller, LogBound};
use metadata::format::SAFE_DEFAULTS_SINCE;
use model::access::{Operation, Principal};
use prost::Message;
use registry::{CatalogChange, CatalogState};
use rpc::{Reason, v1};
use tokio::time::sleep;

use crate::definition::{InputTopic, StoredTransform, check_topic};
use crate::links::StoredLinks;
use crate::{TransformResult, TransformService, errors, unavailable};

const METADATA_WAIT_MAX: Duration = Duration::from_secs(2);
/// Keeps the creation of many topics from causing as many scans of them all.
const SCAN_PAUSE: Duration = Duration::from_millis(100);

/// An error topic that its transform has left.
#[derive(Message)]
struct FormerErrors {
    #[prost(string, tag = "1")]
    source: String,
    #[prost(message, required, tag = "2")]
    topic: InputTopic,
}

/// Publishes the sources after each change of the catalog or the topics. While the copy of the catalog is not current, a
/// transform may have taken any topic for its errors, so they are unknown.
pub(crate) async fn publish(service: &TransformService) {
    let (broker, catalog) = (&service.broker, &service.registry.catalog);
    let (mut changes, mut currency) = (catalog.watch(), catalog.watch_currency());
    let mut applied = broker.watch_metadata();
    broker.registered().await;
    loop {
        applied.mark_unchanged();
        let is_current = *currency.borrow_and_update();
        broker.set_error_topics(match catalog.exists() {
            true => is_current.then(|| service.error_topics()),
            false => Some(BTreeMap::new()),
        });
        let topics_changed = async {
            sleep(SCAN_PAUSE).await;
            applied.changed().await
        };
        tokio::select! {
            biased;
            Ok(()) = changes.changed() => {}
            Ok(()) = currency.changed() => {}
            Ok(()) = topics_changed => {}
            else => return,
        }
    }
}

/// Of two entries for one topic, the later in the chain is the newer.
pub(crate) fn sources_in(state: &CatalogState) -> BTreeMap<String, String> {
    let present = StoredLinks::of_others(state, "").into_iter();
    let (keeping, mut pausing): (Vec<_>, Vec<_>) =
        present.partition(|it| it.written.contains(&it.errors.name));
    pausing.retain(|it| it.version > 1 && began_empty(&it.errors));
    let entry = |it: StoredLinks| (it.errors.name, it.source.name);
    (pausing.into_iter().map(entry))
        .chain(former(state).map(|it| (it.topic.name, it.source)))
        .chain(keeping.into_iter().map(entry))
        .collect()
}

/// Whether an error topic was empty when its transform was created. If that transform pauses at errors now, 0.3.0 may have
/// made it so without a trace, and the topic holds its earlier errors.
pub(crate) fn began_empty(errors: &InputTopic) -> bool {
    !errors.id.is_empty() && errors.starts == [0]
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
    /// Every error topic, with its source if that is stored.
    fn error_topics(&self) -> BTreeMap<String, Option<String>> {
        let mut all: BTreeMap<_, _> = self.broker.state(|state| {
            let own = state.topics().filter(|it| errors::is_own(it));
            own.map(|it| (it.name().to_string(), None)).collect()
        });
        let known = sources_in(&self.registry.catalog.state()).into_iter();
        all.extend(known.map(|(topic, source)| (topic, Some(source))));
        all
    }

    /// The change that keeps the error topic guarded once this definition is gone, if one is needed.
    pub(crate) async fn lasting_guard(
        &self,
        old: &StoredTransform,
    ) -> TransformResult<Option<CatalogChange>> {
        let catalog = &self.registry.catalog;
        let is_stored = catalog.state().error_topics.contains_key(&old.errors.name);
        let is_its = |topic: &InputTopic| {
            old.keeps_errors()
                || (!is_stored
                    && old.version > 1
                    && began_empty(&old.errors)
                    && topic.id == old.errors.id)
        };
        let Some(topic) = self.input_topic(&old.errors.name).ok().filter(is_its) else {
            return Ok(None);
        };
        let broker = &self.broker;
        if broker.metadata_version() < SAFE_DEFAULTS_SINCE {
            if !has_records(broker, &topic).await? {
                return Ok(None);
            }
            let raised = broker.require_format(SAFE_DEFAULTS_SINCE).await;
            raised.map_err(|error| {
                let mut error = rpc_errors::change(&error);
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

    /// Checks that the caller may read the errors of an unknown source, which this definition would declare its own.
    pub(crate) async fn check_unknown_errors(
        &self,
        caller: &Caller,
        new: &StoredTransform,
    ) -> TransformResult<()> {
        let name = &new.errors.name;
        if new.keeps_errors()
            && self.error_topics().get(name) == Some(&None)
            && has_records(&self.broker, &self.input_topic(name)?).await?
        {
            check_topic(caller, Operation::Read, name)?;
        }
        Ok(())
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
