//! The interface through which the schema registry validates records.

use std::sync::Weak;

use boxed::boxed;
use futures_util::future::BoxFuture;
use metadata::Topic;
use model::batch::Batch;

use crate::{Broker, ProduceBatchError, StartingBroker};

/// Checks the batches of topics that have a `schema.validation` config.
pub trait BatchValidator: Send + Sync {
    /// Fails with [`ProduceBatchError::Unfit`] or [`ProduceBatchError::NotValidated`].
    fn validate<'a>(
        &'a self,
        topic: &'a Topic,
        batch: &'a Batch,
    ) -> BoxFuture<'a, Result<(), ProduceBatchError>>;
}

impl StartingBroker {
    /// Sets the validator. Without one, topics with a `schema.validation` config accept no records.
    pub fn set_validator(&mut self, validator: Weak<dyn BatchValidator>) {
        self.services.validator = Some(validator);
    }
}

impl Broker {
    /// Checks a batch against its topic's schemas, as the partition's leader does before it appends the batch.
    #[boxed]
    pub async fn validate_schemas(
        &self,
        topic: &Topic,
        batch: &Batch,
    ) -> Result<(), ProduceBatchError> {
        match self
            .services
            .get()
            .and_then(|it| it.validator.as_ref()?.upgrade())
        {
            Some(validator) => validator.validate(topic, batch).await,
            None => Err(ProduceBatchError::NotValidated {
                reason: "the schema registry does not run".to_owned(),
            }),
        }
    }
}
