//! Erases a key from a topic, and follows it through the transforms that read the topic.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use compaction::{CompactionError, OrderedCleaning};
use grpc_api::access::GrpcCaller;
use model::TopicName;
use model::access::{Operation, Resource};
use registry::WantedKey;
use rpc::v1;
use transforms::{CopyKind, TransformCopies};

use super::{TopicService, cleanings, refusal};

/// How long a transform may take to pass the records that are being erased.
const TRANSFORM_WAIT_MAX: Duration = Duration::from_secs(30);

/// One call of EraseKey.
pub(super) struct TopicErasure<'a> {
    service: &'a TopicService,
    caller: &'a GrpcCaller,
    key: WantedKey,
    /// The erased topics whose transforms are still to be followed.
    unfollowed: VecDeque<(TopicName, Vec<OrderedCleaning>)>,
    visited: BTreeSet<TopicName>,
    has_found_value: bool,
    response: v1::EraseKeyResponse,
}

impl<'a> TopicErasure<'a> {
    pub(super) async fn run(
        service: &'a TopicService,
        caller: &'a GrpcCaller,
        name: &TopicName,
        key: Bytes,
    ) -> Result<v1::EraseKeyResponse, v1::Error> {
        service.transforms.registry.catalog.catch_up().await?;
        let mut erasure = Self {
            service,
            caller,
            key: WantedKey::new(key),
            unfollowed: VecDeque::new(),
            visited: BTreeSet::new(),
            has_found_value: false,
            response: v1::EraseKeyResponse::default(),
        };
        erasure.response.cleanings = erasure.erase(name, CopyKind::Topic).await?;
        while let Some((source, orders)) = erasure.unfollowed.pop_front() {
            for copies in service.transforms.copies_of(&source)? {
                erasure.follow(copies, &orders).await;
            }
        }
        // A tombstone shows that the key is right, so an erasure can be repeated to wait for its end.
        if !erasure.is_key_known() && !service.transforms.registry.may_be_framed(&erasure.key) {
            erasure.find_key(name).await?;
        }
        erasure.response.is_unknown_key = !erasure.is_key_known();
        Ok(erasure.response)
    }

    fn is_key_known(&self) -> bool {
        self.has_found_value || self.key.is_found()
    }

    async fn find_key(&mut self, name: &TopicName) -> Result<(), v1::Error> {
        let tenant = self.caller.identity.principal().to_string();
        let registry = &self.service.transforms.registry;
        let ends = compaction::high_watermarks(&self.service.broker, name).await;
        let ends = ends.map_err(|error| refusal(&error).in_topic(name.as_str()))?;
        registry.find_key(&tenant, name, &ends, &mut self.key).await
    }

    /// Erases every stored form of the key from one topic.
    async fn erase(
        &mut self,
        name: &TopicName,
        kind: CopyKind,
    ) -> Result<Vec<v1::PartitionCleaning>, v1::Error> {
        self.visited.insert(name.clone());
        // Without the key, which may be personal data itself.
        let change = self
            .caller
            .begin_change(format!("erased a key of topic `{name}`"));
        let orders = change.finish_with(self.order_all_forms(name, kind).await)?;
        self.has_found_value |= orders.iter().any(|it| it.had_key);
        self.unfollowed.push_back((name.clone(), orders.clone()));
        cleanings(name, Ok(orders))
    }

    async fn order_all_forms(
        &mut self,
        name: &TopicName,
        kind: CopyKind,
    ) -> Result<Vec<OrderedCleaning>, v1::Error> {
        let broker = &self.service.broker;
        let refused = |error: CompactionError| refusal(&error).in_topic(name.as_str());
        if kind != CopyKind::Errors {
            // Before the search, which reads the whole topic.
            compaction::check_erasable(broker, name).map_err(refused)?;
        }
        if self.service.transforms.registry.may_be_framed(&self.key) {
            self.find_key(name).await?;
        }
        let mut orders: Vec<OrderedCleaning> = Vec::new();
        for form in self.key.forms() {
            let later = match kind {
                CopyKind::Errors => compaction::erase_errors(broker, name, &form).await,
                _ => compaction::erase(broker, name, &form).await,
            };
            let earlier = std::mem::replace(&mut orders, later.map_err(refused)?);
            for (order, earlier) in orders.iter_mut().zip(earlier) {
                order.had_key |= earlier.had_key;
            }
        }
        Ok(orders)
    }

    /// Erases the key from what one transform writes, once the transform cannot write the erased values again.
    async fn follow(&mut self, copies: TransformCopies, of_source: &[OrderedCleaning]) {
        let with_key = of_source.iter().filter(|it| it.had_key);
        let ends: Vec<_> = with_key.map(|it| (it.partition, it.searched_end)).collect();
        let transforms = &self.service.transforms;
        let has_passed = transforms
            .await_passed(&copies.transform, &ends, TRANSFORM_WAIT_MAX)
            .await;
        for (place, kind) in copies.places {
            let obstacle = match self.reach(&copies.transform, &place, kind).await {
                Ok(true) if !has_passed => {
                    "its transform may still write the key; erase it again once that has caught up, or its source is cleaned"
                        .to_owned()
                }
                Ok(_) => continue,
                Err(obstacle) => obstacle,
            };
            let noun = if kind == CopyKind::Queue {
                "queue"
            } else {
                "topic"
            };
            let sentence = match self.caller.may_describe(&place) {
                true => format!("{noun} `{place}`: {obstacle}"),
                false => format!("a {noun} that you may not describe"),
            };
            if !self.response.unreached.contains(&sentence) {
                self.response.unreached.push(sentence);
            }
        }
    }

    /// Returns whether the place exists, or why the key cannot be erased there.
    async fn reach(
        &mut self,
        transform: &str,
        place: &str,
        kind: CopyKind,
    ) -> Result<bool, String> {
        if kind == CopyKind::Queue {
            return Err("its messages cannot be erased by key; consume or purge them".to_owned());
        }
        let name = TopicName::new(place).map_err(|error| error.to_string())?;
        if self.service.broker.partition_count(&name).is_none() {
            return Ok(false);
        }
        if self.visited.contains(&name) {
            return Ok(true);
        }
        let allowed = self
            .caller
            .check_now(Operation::Delete, Resource::topic(place));
        allowed.map_err(|error| error.message)?;
        if kind == CopyKind::Topic {
            self.check_destination(transform, &name).await?;
        }
        let cleanings = self
            .erase(&name, kind)
            .await
            .map_err(|error| error.message)?;
        self.response.followed.push(v1::TopicCleanings {
            name: place.to_owned(),
            cleanings,
        });
        Ok(true)
    }

    /// Fails with the reason if the key cannot be erased from a destination, or may stand for something else there.
    async fn check_destination(&self, transform: &str, name: &TopicName) -> Result<(), String> {
        let (broker, transforms) = (&self.service.broker, &self.service.transforms);
        let refused = |error: CompactionError| refusal(&error).message;
        // Before the search for other writers, which reads the whole topic.
        compaction::check_erasable(broker, name).map_err(refused)?;
        let ends = compaction::high_watermarks(broker, name).await;
        let ends = ends.map_err(refused)?;
        match transforms.erasure_obstacle(transform, name, &ends).await {
            Ok(None) => Ok(()),
            Ok(Some(obstacle)) => Err(obstacle.to_owned()),
            Err(error) => Err(error.message),
        }
    }
}
