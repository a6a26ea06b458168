//! Reading and deleting subjects, versions and schemas, and checking a new one.

use std::collections::BTreeSet;
use std::sync::Arc;

use formats::SchemaKind;
use formats::framing::SchemaTag;
use model::access::Operation;
use registry::{
    ComparedVersions, DeletedVersions, FoundVersion, RegistryResult, StoredSchema, no_schema,
    rights,
};
use serde_json::{Value, json};

use crate::call::RestCall;
use crate::routes::not_found;

impl RestCall<'_> {
    pub(crate) async fn list_subjects(&self) -> RegistryResult<String> {
        self.registry.catalog.catch_up().await?;
        let _turn = self.await_turn().await;
        let (prefix, shows) = (self.parameter("subjectPrefix"), self.shows());
        let state = self.registry.catalog.state();
        let names = state.subjects_from(&prefix, "").filter(|name| {
            shows(state.versions(name, false).next_back().is_none()) && self.may_read(name)
        });
        self.list(&mut names.map(Value::from))
    }

    pub(crate) async fn list_schemas(&self) -> RegistryResult<String> {
        self.registry.catalog.catch_up().await?;
        let _turn = self.await_turn().await;
        let prefix = self.parameter("subjectPrefix");
        let (with_deleted, is_latest_only) = (self.flag("deleted"), self.flag("latestOnly"));
        let mut found = Vec::new();
        {
            let state = self.registry.catalog.state();
            for name in state
                .subjects_from(&prefix, "")
                .filter(|name| self.may_read(name))
            {
                let mut versions = state.versions(name, with_deleted);
                let (name, latest) = (Arc::<str>::from(name), versions.next_back());
                let shown = versions.take_while(|_| !is_latest_only).chain(latest);
                found.extend(shown.map(|it| (name.clone(), it)));
            }
        }
        self.list_as(&mut found.iter(), &|(name, it)| self.version_json(name, it))
    }

    pub(crate) async fn list_versions(&self, subject: &str) -> RegistryResult<String> {
        let shows = self.shows();
        self.registry
            .find_version(&self.caller, subject, None, shows(true))
            .await?;
        let state = self.registry.catalog.state();
        let versions = state.versions(subject, true);
        let shown = versions.filter(|it| shows(it.is_deleted));
        self.list(&mut shown.map(|it| it.number.into()))
    }

    pub(crate) async fn get_version(
        &self,
        subject: &str,
        number: Option<u32>,
        rest: &[&str],
    ) -> RegistryResult<String> {
        let found = self
            .registry
            .find_version(&self.caller, subject, number, self.flag("deleted"))
            .await?;
        match rest {
            [] => Ok(self.formatted_version(subject, found).await?.to_string()),
            ["schema"] => Ok(self
                .text_of(&*self.formatted(found.schema).await?)
                .to_owned()),
            ["referencedby"] => {
                let catalog = &self.registry.catalog;
                catalog.catch_up().await?;
                let ids = catalog.state().referrers_of(subject, found.number, false);
                self.list(&mut ids.into_iter().map(Value::from))
            }
            _ => Err(not_found()),
        }
    }

    /// The parameter `subject` only selects a context.
    pub(crate) async fn get_schema(&self, tag: SchemaTag, rest: &[&str]) -> RegistryResult<String> {
        if matches!(rest, ["subjects" | "versions"]) || self.flag("fetchMaxId") {
            self.registry.catalog.catch_up().await?;
        }
        let (id, schema) = self.registry.find_schema(&self.caller, tag).await?;
        let schema = self.formatted(schema).await?;
        let (state, shows) = (self.registry.catalog.state(), self.shows());
        let uses = state
            .uses_of(id)
            .filter(|(subject, _, is_deleted)| shows(*is_deleted) && self.may_read(subject));
        match rest {
            [] => {
                let mut answer = self.schema_json(&schema);
                if self.flag("fetchMaxId") {
                    answer["maxId"] = state.next_id.saturating_sub(1).into();
                }
                Ok(answer.to_string())
            }
            ["schema"] => Ok(self.text_of(&schema).to_owned()),
            ["subjects"] => self.list(
                &mut BTreeSet::from_iter(uses.map(|(subject, ..)| subject))
                    .into_iter()
                    .map(Value::from),
            ),
            ["versions"] => self.list(
                &mut uses
                    .map(|(subject, number, _)| json!({"subject": subject, "version": number})),
            ),
            ["ids"] => self.list(
                &mut state
                    .ids_of(tag)
                    .into_iter()
                    .map(|id| json!({"context": ".", "id": id})),
            ),
            _ => Err(not_found()),
        }
    }

    pub(crate) async fn look_up(&self, subject: &str) -> RegistryResult<Value> {
        let draft = self.draft()?;
        let found = self
            .registry
            .look_up(&self.caller, subject, draft, self.flag("deleted"))
            .await?;
        self.formatted_version(subject, found).await
    }

    pub(crate) async fn latest_with_metadata(&self, subject: &str) -> RegistryResult<Value> {
        self.registry
            .find_version(&self.caller, subject, None, self.flag("deleted"))
            .await?;
        let versions: Vec<_> = self
            .registry
            .catalog
            .state()
            .versions(subject, self.flag("deleted"))
            .collect();
        for version in versions.into_iter().rev() {
            let metadata = parsed(&version.schema.metadata);
            if self
                .parameters("key")
                .zip(self.parameters("value"))
                .all(|(key, value)| metadata["properties"][&*key] == *value)
            {
                return self.formatted_version(subject, version).await;
            }
            tokio::task::yield_now().await;
        }
        Err(no_schema())
    }

    pub(crate) async fn delete(
        &self,
        subject: &str,
        which: DeletedVersions,
    ) -> RegistryResult<Vec<u32>> {
        self.registry
            .delete(&self.caller, subject, which, self.flag("permanent"))
            .await
    }

    pub(crate) async fn check(
        &self,
        subject: &str,
        compared: ComparedVersions,
    ) -> RegistryResult<Value> {
        rights::check(&self.caller, Operation::Read, subject)?;
        let draft = self.draft()?;
        let messages = self
            .registry
            .compare_draft(&self.caller, subject, draft, compared)
            .await?;
        let mut answer = json!({"is_compatible": messages.is_empty()});
        if self.flag("verbose") {
            answer["messages"] = messages.into();
        }
        Ok(answer)
    }

    pub(crate) async fn formatted_version(
        &self,
        subject: &str,
        mut found: FoundVersion,
    ) -> RegistryResult<Value> {
        found.schema = self.formatted(found.schema).await?;
        Ok(self.version_json(subject, &found))
    }

    /// With `format=resolved`, an Avro schema's text has the definitions of its references inside.
    async fn formatted(&self, schema: Arc<StoredSchema>) -> RegistryResult<Arc<StoredSchema>> {
        let has_references = schema.kind == SchemaKind::Avro && !schema.references.is_empty();
        if !has_references || self.parameter("format") != "resolved" {
            return Ok(schema);
        }
        self.registry
            .with_references_inlined(&self.caller, schema)
            .await
    }

    fn version_json(&self, subject: &str, found: &FoundVersion) -> Value {
        let mut answer = self.schema_json(&found.schema);
        (answer["subject"], answer["version"], answer["id"]) =
            (subject.into(), found.number.into(), found.id.into());
        if found.is_deleted {
            answer["deleted"] = true.into();
        }
        answer
    }

    fn schema_json(&self, schema: &StoredSchema) -> Value {
        let fields = [
            ("schema", self.text_of(schema).into()),
            ("guid", json!(schema.guid)),
            (
                "schemaType",
                json!(Some(schema.kind).filter(|it| *it != SchemaKind::Avro)),
            ),
            (
                "references",
                json!(Some(&schema.references).filter(|it| !it.is_empty())),
            ),
            ("metadata", parsed(&schema.metadata)),
            ("ruleSet", parsed(&schema.rule_set)),
        ];
        fields
            .into_iter()
            .filter(|(_, value)| !value.is_null())
            .collect()
    }

    fn text_of<'a>(&self, schema: &'a StoredSchema) -> &'a str {
        schema
            .serialized
            .as_deref()
            .filter(|_| self.parameter("format") == "serialized")
            .unwrap_or(&schema.text)
    }

    fn may_read(&self, subject: &str) -> bool {
        rights::may(&self.caller, Operation::Read, subject)
    }
}

fn parsed(text: &Option<String>) -> Value {
    text.as_deref()
        .and_then(|text| serde_json::from_str(text).ok())
        .unwrap_or_default()
}
