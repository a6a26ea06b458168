//! Finds an Avro schema that was registered with references from a text that has their definitions inside, as Java's
//! generated classes send it.

use broker::Caller;
use formats::SchemaKind;

use super::SchemaDraft;
use crate::SchemaRegistry;
use crate::error::RegistryResult;
use crate::lookup::FoundVersion;

impl SchemaRegistry {
    /// Makes a complete draft a copy of the subject's latest version that is the same once its references are inlined,
    /// unless the subject has the draft as it is.
    pub(crate) async fn restore_references(
        &self,
        caller: &Caller,
        subject: &str,
        draft: &mut SchemaDraft,
        with_deleted: bool,
    ) -> RegistryResult<()> {
        let own = &draft.schema;
        // An import keeps the text that its id had.
        if own.kind != SchemaKind::Avro || !own.references.is_empty() || draft.id.is_some() {
            return Ok(());
        }
        let candidates: Vec<FoundVersion> = {
            let state = self.catalog.state();
            if draft.find(&state, subject, with_deleted).is_some() {
                return Ok(());
            }
            let versions = state.versions(subject, with_deleted).rev();
            versions
                .filter(|it| it.schema.kind == own.kind && !it.schema.references.is_empty())
                .collect()
        };
        let tenant = caller.principal().to_string();
        for FoundVersion { id, schema, .. } in candidates {
            if self.inlined_content(&tenant, id).await? == Some(draft.schema.content) {
                draft.schema.content = schema.content;
                draft.schema.text = schema.text.clone();
                draft.schema.references.clone_from(&schema.references);
                break;
            }
        }
        Ok(())
    }
}
