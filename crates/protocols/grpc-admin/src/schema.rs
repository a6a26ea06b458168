//! The gRPC service `Schema`.

use std::sync::Arc;
use std::time::Duration;

use broker::Broker;
use grpc_api::access::GrpcCaller;
use grpc_api::served;
use model::access::Operation;
use model::{Offset, Timestamp};
use registry::{
    CatalogState, CompatibilityLevel, DeletedVersions, ReadableSchemas, RegistryResult,
    SchemaDraft, SchemaRegistry, SentSchema, StoredSchema, VersionReference, of_worker, rights,
};
use rpc::v1::schema_server::Schema;
use rpc::{InvalidField, Reason, v1};
use workers::{PlainRecord, RecordPart, SchemaTag};

const PAGE_SUBJECTS: usize = 1_000;
const RECORDS_MAX: usize = 10_000;
const KEY_LOOKUP_TIME_MAX: Duration = Duration::from_secs(1);

/// Serves a registry over gRPC.
pub(crate) struct SchemaService {
    broker: Arc<Broker>,
    registry: Arc<SchemaRegistry>,
}

served! {
    impl Schema for SchemaService by call_joined {}
    "ListSubjects" list_subjects(ListSubjectsRequest) -> ListSubjectsResponse => list;
    "GetSchema" get_schema(GetSchemaRequest) -> GetSchemaResponse => get;
    "AddSchema" add_schema(AddSchemaRequest) -> AddSchemaResponse => add;
    "DeleteSchema" delete_schema(DeleteSchemaRequest) -> DeleteSchemaResponse => delete;
    "SetCompatibility" set_compatibility(SetCompatibilityRequest) -> SetCompatibilityResponse => set_level;
    "DecodeRecords" decode_records(DecodeRecordsRequest) -> DecodeRecordsResponse => decode;
    "EncodeValues" encode_values(EncodeValuesRequest) -> EncodeValuesResponse => encode;
}

impl SchemaService {
    pub(crate) fn new(registry: Arc<SchemaRegistry>) -> Self {
        Self {
            broker: registry.broker.clone(),
            registry,
        }
    }

    async fn list(
        &self,
        caller: &GrpcCaller,
        request: v1::ListSubjectsRequest,
    ) -> RegistryResult<v1::ListSubjectsResponse> {
        caller.check_admitted()?;
        self.registry.catalog.catch_up().await?;
        let state = self.registry.catalog.state();
        let readable = state
            .subjects_from(&request.prefix, &request.page_token)
            .filter(|name| rights::may(&caller.identity, Operation::Read, name));
        let mut all = readable.filter_map(|name| subject_info(&state, name));
        let response = v1::ListSubjectsResponse {
            subjects: all.by_ref().take(PAGE_SUBJECTS).collect(),
            next_page_token: all.next().unwrap_or_default().subject,
        };
        caller.check_still_admitted().map(|()| response)
    }

    async fn get(
        &self,
        caller: &GrpcCaller,
        request: v1::GetSchemaRequest,
    ) -> RegistryResult<v1::GetSchemaResponse> {
        let (caller, subject) = (&caller.identity, request.subject);
        if subject.is_empty() {
            let (id, schema) = self
                .registry
                .find_schema(caller, SchemaTag::Id(request.id))
                .await?;
            return Ok(v1::GetSchemaResponse {
                schema: Some(described(id, &schema)),
                subject: None,
            });
        }
        let found = self
            .registry
            .find_version(caller, &subject, positive(request.version), false)
            .await?;
        Ok(v1::GetSchemaResponse {
            subject: subject_info(&self.registry.catalog.state(), &subject)
                .filter(|_| rights::may(caller, Operation::Read, &subject)),
            schema: Some(v1::SchemaVersion {
                subject,
                version: found.number,
                ..described(found.id, &found.schema)
            }),
        })
    }

    async fn add(
        &self,
        caller: &GrpcCaller,
        request: v1::AddSchemaRequest,
    ) -> RegistryResult<v1::AddSchemaResponse> {
        // An import from an empty registry has only ids to leave.
        if request.schema.is_none() && request.first_own_id > 0 && !request.dry_run {
            let (caller, first) = (&caller.identity, request.first_own_id);
            rights::check_cluster(caller)?;
            self.registry.leave_ids_below(caller, first).await?;
            return Ok(v1::AddSchemaResponse::default());
        }
        let given = request
            .schema
            .ok_or_else(|| InvalidField::missing("schema", "a subject and a text"))?;
        let references = given.references.into_iter().map(|it| VersionReference {
            name: it.name,
            subject: it.subject,
            version: it.version,
        });
        let mut draft = SchemaDraft::parse(SentSchema {
            guid: &given.guid,
            kind: &given.r#type,
            text: given.schema,
            references: references.collect(),
            metadata: &given.metadata_json,
            rule_set: &given.rule_set_json,
        })?;
        draft.id = positive(given.id);
        draft.number = positive(given.version);
        draft.is_deleted = given.is_deleted && given.id > 0;
        draft.is_forced = true;
        draft.is_dry_run = request.dry_run;
        draft.first_own_id = positive(request.first_own_id).filter(|_| given.id > 0);
        let (found, is_new) = self
            .registry
            .add(&caller.identity, &given.subject, draft)
            .await?;
        Ok(v1::AddSchemaResponse {
            id: found.id,
            version: found.number,
            is_new,
            unreadable: found.schema.unreadable.clone().unwrap_or_default(),
        })
    }

    async fn delete(
        &self,
        caller: &GrpcCaller,
        request: v1::DeleteSchemaRequest,
    ) -> RegistryResult<v1::DeleteSchemaResponse> {
        let which = positive(request.version).map_or(DeletedVersions::All, |number| {
            DeletedVersions::One(Some(number))
        });
        let versions = self
            .registry
            .delete(&caller.identity, &request.subject, which, request.permanent)
            .await?;
        Ok(v1::DeleteSchemaResponse { versions })
    }

    async fn set_level(
        &self,
        caller: &GrpcCaller,
        request: v1::SetCompatibilityRequest,
    ) -> RegistryResult<v1::SetCompatibilityResponse> {
        self.registry
            .configure(&caller.identity, &request.subject, &|settings, _| {
                CompatibilityLevel::parse(&request.compatibility)
                    .map(|level| settings.level = Some(level))
            })
            .await?;
        Ok(v1::SetCompatibilityResponse {})
    }

    async fn decode(
        &self,
        caller: &GrpcCaller,
        request: v1::DecodeRecordsRequest,
    ) -> RegistryResult<v1::DecodeRecordsResponse> {
        caller.check_admitted()?;
        check_count("records", request.records.len(), RECORDS_MAX)?;
        check_count("filter", request.filter.len(), workers::PROGRAM_BYTES_MAX)?;
        let partitions = request.partitions.into_iter().chain(std::iter::repeat(0));
        let records: Vec<_> = request
            .records
            .into_iter()
            .zip(partitions)
            .map(|(record, partition)| plain(record, partition))
            .collect();
        let catalog = &self.registry.catalog;
        let has_tag = |part, is_known: bool| {
            let state = catalog.state();
            let key_ids = state.key_ids(&request.topic);
            let knows = |record: &PlainRecord| {
                record
                    .framed_among(part, &key_ids)
                    .is_some_and(|framed| !state.ids_of(framed.tag).is_empty())
            };
            records
                .iter()
                .any(|record| record.framed(part).is_some() && knows(record) == is_known)
        };
        // Binary keys, and all records in a cluster without a registry, must stay readable without the catalog's quorum.
        if !catalog.exists() {
            self.broker.refresh_metadata().await;
        }
        if catalog.exists() && has_tag(RecordPart::Value, false) {
            catalog.catch_up().await?;
        } else if catalog.exists() && has_tag(RecordPart::Key, false) {
            let _ = tokio::time::timeout(KEY_LOOKUP_TIME_MAX, catalog.catch_up()).await;
        }
        let filter = Some(request.filter).filter(|it| !it.is_empty());
        let key_ids = catalog.state().key_ids(&request.topic);
        if filter.is_none() && !has_tag(RecordPart::Key, true) && !has_tag(RecordPart::Value, true)
        {
            return Ok(v1::DecodeRecordsResponse {
                records: vec![v1::DecodedRecord::default(); records.len()],
            });
        }
        let (tenant, schemas) = self.tenant_of(caller);
        let workers = &self.registry.workers;
        let views = workers
            .decode(&tenant, records, key_ids, filter, schemas)
            .await;
        let records = views
            .map_err(|error| of_worker(error, Reason::InvalidProgram))?
            .into_iter()
            .map(|view| {
                let (id, value) = view.value.unzip();
                v1::DecodedRecord {
                    key: view.key,
                    value,
                    schema_id: id.unwrap_or(0),
                    matches: view.matches,
                    error: view.error.map(|it| it.to_string()).unwrap_or_default(),
                }
            });
        Ok(v1::DecodeRecordsResponse {
            records: records.collect(),
        })
    }

    async fn encode(
        &self,
        caller: &GrpcCaller,
        request: v1::EncodeValuesRequest,
    ) -> RegistryResult<v1::EncodeValuesResponse> {
        check_count("values", request.values.len(), RECORDS_MAX)?;
        self.registry
            .find_schema(&caller.identity, SchemaTag::Id(request.id))
            .await?;
        let (tenant, schemas) = self.tenant_of(caller);
        let (workers, id, message) = (&self.registry.workers, request.id, request.message);
        let encoded = workers
            .encode(&tenant, id, message, request.values, schemas)
            .await;
        let (values, misfit) = encoded.map_err(|error| of_worker(error, Reason::InvalidSchema))?;
        Ok(v1::EncodeValuesResponse {
            values,
            error: misfit.map(|it| it.to_string()).unwrap_or_default(),
        })
    }

    /// Whose time a caller's jobs take, and the schemas that they may use.
    fn tenant_of(&self, caller: &GrpcCaller) -> (String, Arc<ReadableSchemas>) {
        let schemas = ReadableSchemas {
            catalog: self.registry.catalog.clone(),
            caller: Some(caller.identity.clone()),
        };
        (caller.identity.principal().to_string(), Arc::new(schemas))
    }
}

fn positive(number: u32) -> Option<u32> {
    Some(number).filter(|it| *it > 0)
}

fn check_count(field: &'static str, count: usize, limit: usize) -> RegistryResult<()> {
    if count > limit {
        let expected = format!("at most {limit}");
        return Err(InvalidField::new(field, format!("{count} long"), expected).into());
    }
    Ok(())
}

fn subject_info(state: &CatalogState, subject: &str) -> Option<v1::SubjectInfo> {
    let latest = state.versions(subject, false).next_back()?;
    Some(v1::SubjectInfo {
        subject: subject.to_owned(),
        versions: state.versions(subject, false).map(|it| it.number).collect(),
        id: latest.id,
        r#type: latest.schema.kind.as_str().to_owned(),
        compatibility: state.level_of(subject).name(),
    })
}

fn described(id: u32, schema: &StoredSchema) -> v1::SchemaVersion {
    let references = schema.references.iter().cloned();
    v1::SchemaVersion {
        id,
        guid: schema.guid.to_string(),
        r#type: schema.kind.as_str().to_owned(),
        schema: schema.text.to_string(),
        references: references
            .map(|it| v1::SchemaReference {
                name: it.name,
                subject: it.subject,
                version: it.version,
            })
            .collect(),
        metadata_json: schema.metadata.clone().unwrap_or_default(),
        rule_set_json: schema.rule_set.clone().unwrap_or_default(),
        unreadable: schema.unreadable.clone().unwrap_or_default(),
        ..v1::SchemaVersion::default()
    }
}

fn plain(record: v1::Record, partition: i32) -> PlainRecord {
    PlainRecord {
        partition: partition.unsigned_abs(),
        offset: Offset::new(record.offset().unsigned_abs()),
        timestamp: Timestamp::from_millis(record.timestamp_ms()),
        key: record.key,
        value: record.value,
        headers: record
            .headers
            .into_iter()
            .map(|it| (it.key, it.value))
            .collect(),
    }
}
