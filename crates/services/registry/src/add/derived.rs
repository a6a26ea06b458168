//! Adds the schemas that transforms derive to the subjects of their destinations.
//!
//! Lanes meet the versions of a source in any order, and may skip some. Derived schemas are compared in the source's order,
//! and none is skipped, so that whether a subject takes one does not depend on the lane that comes first.

use std::collections::BTreeMap;

use boxed::boxed;
use broker::Caller;
use rpc::{Retry, v1};
use uuid::Uuid;
use workers::{DerivedLookup, DerivedSchema, DerivedVersions};

use super::{SchemaDraft, content_of};
use crate::records::StoredSchema;
use crate::{CatalogState, SchemaRegistry};

impl CatalogState {
    /// `origin` is the subject of the source's values.
    pub fn find_derived(
        &self,
        subject: &str,
        schema: &DerivedSchema,
        origin: &str,
    ) -> DerivedLookup {
        match self.derived_id(subject, schema) {
            Some(id) => DerivedLookup::Found(id),
            None => DerivedLookup::Missing(self.versions(origin, false).map(|it| it.id).collect()),
        }
    }

    fn derived_id(&self, subject: &str, schema: &DerivedSchema) -> Option<u32> {
        draft_of(schema).find(self, subject, false).map(|it| it.id)
    }
}

impl SchemaRegistry {
    /// Adds the needed schema with its owner's rights and at the subject's level, and returns its id. Before it come the
    /// versions between it and the nearest one that the subject has.
    #[boxed]
    pub async fn add_derived(
        &self,
        caller: &Caller,
        subject: &str,
        versions: &DerivedVersions,
        is_dry_run: bool,
    ) -> Result<u32, v1::Error> {
        let DerivedVersions { schemas, needed } = versions;
        let order: BTreeMap<Uuid, u32> = schemas.iter().map(content).zip(0..).collect();
        let add = |index: usize| {
            let draft = SchemaDraft {
                derived_order: order.clone(),
                is_dry_run,
                ..draft_of(&schemas[index])
            };
            self.add(caller, subject, draft)
        };
        let between: Vec<usize> = {
            let state = self.catalog.state();
            let is_added = |index: &usize| state.derived_id(subject, &schemas[*index]).is_some();
            match (
                (0..*needed).rfind(is_added),
                (*needed..schemas.len()).find(is_added),
            ) {
                (Some(earlier), _) => (earlier + 1..*needed).collect(),
                (None, Some(later)) => (needed + 1..later).rev().collect(),
                (None, None) => Vec::new(),
            }
        };
        for index in between {
            match add(index).await {
                Err(error) if error.retry() != Retry::Never => return Err(error),
                // A refusal is reported to the records that need this version.
                _ => {}
            }
        }
        add(*needed).await.map(|(version, _)| version.id)
    }
}

fn draft_of(schema: &DerivedSchema) -> SchemaDraft {
    SchemaDraft {
        schema: StoredSchema {
            kind: schema.source.kind,
            text: schema.source.text.clone(),
            content: content(schema),
            ..StoredSchema::default()
        },
        ..SchemaDraft::default()
    }
}

fn content(schema: &DerivedSchema) -> Uuid {
    content_of(schema.source.kind, &schema.normalized, &[])
}
