//! `strand schema import`: copies another registry with its ids. This process reads it, so no broker holds its password.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use rpc::v1;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use server::HttpGet;

use crate::commands::produce::input::read_text;
use crate::failure::{CliError, ExitKind};
use crate::output::{escaped, notice, quantity};
use crate::session::CliSession;

const AFTER_HELP: &str = "\
It keeps ids, version numbers, references, deleted versions and compatibility levels, and changes nothing at the source. \
Import before any client registers a schema here: an id that is taken stops it. Run it again to add what is new.";
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(60);

/// Copy the subjects of another registry, with the same ids
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct ImportSchemasArgs {
    /// The registry's address, such as http://registry:8081
    url: String,

    /// A file with USER:PASSWORD for it, or - for stdin
    #[arg(long, value_name = "FILE")]
    credentials_file: Option<PathBuf>,

    /// The CA of its certificate [default: the system's]
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
}

struct ForeignRegistry {
    url: String,
    client: HttpGet,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ForeignVersion {
    id: std::num::NonZeroU32,
    guid: Option<String>,
    schema: String,
    schema_type: Option<String>,
    references: Option<Vec<ForeignReference>>,
    metadata: Option<Value>,
    rule_set: Option<Value>,
}

#[derive(Deserialize)]
struct ForeignReference {
    name: String,
    subject: String,
    /// -1 is the latest.
    version: i32,
}

pub(super) async fn run(args: ImportSchemasArgs, session: &CliSession) -> Result<(), CliError> {
    let (source, admin) = (ForeignRegistry::open(args).await?, session.admin());
    let mut subjects: Vec<String> = source.require("/subjects?deleted=true").await?;
    let skipped: Vec<_> = subjects
        .extract_if(.., |name| name.starts_with(":."))
        .collect();
    let (mut versions, mut levels) = (
        BTreeMap::new(),
        vec![(String::new(), source.level("").await?)],
    );
    for subject in &subjects {
        versions.extend(
            source
                .versions(subject)
                .await?
                .into_iter()
                .map(|it| ((subject.clone(), it.version), it)),
        );
        levels.push((subject.clone(), source.level(subject).await?));
    }
    let (total, mut added, mut pending) = (versions.len() as u64, 0, Vec::new());
    while let Some(version) = pending.pop().or_else(|| Some(versions.pop_first()?.1)) {
        if let Some(named) = take_reference(&version, &mut versions) {
            pending.extend([version, named]);
            continue;
        }
        let place = escaped(&format!(
            "version {} of {}",
            version.version, version.subject
        ));
        let stored = admin
            .add_schema(v1::AddSchemaRequest {
                schema: Some(version),
                dry_run: false,
            })
            .await;
        let stored = stored.map_err(|error| {
            CliError::from(error).followed_by(&format!("the import has stopped at {place}"))
        })?;
        if !stored.unreadable.is_empty() {
            notice(&format!(
                "warning: clients get {place}, but the broker cannot read it: {}",
                escaped(&stored.unreadable)
            ));
        }
        added += u64::from(stored.is_new);
    }
    for (subject, compatibility) in levels
        .into_iter()
        .filter_map(|(subject, level)| Some((subject, level?)))
    {
        admin
            .set_compatibility(v1::SetCompatibilityRequest {
                subject,
                compatibility,
            })
            .await?;
    }
    for name in &skipped {
        notice(&format!(
            "warning: {} is left out: there is only the default context",
            escaped(name)
        ));
    }
    let line = format!(
        "imported {} with {}, {added} of them new",
        quantity(subjects.len() as u64, "subject"),
        quantity(total, "version")
    );
    session.write(&json!({"subjects": subjects.len(), "versions": total, "added": added, "left_out": skipped}), &line)
}

/// A version that must be stored before this one.
fn take_reference(
    version: &v1::SchemaVersion,
    left: &mut BTreeMap<(String, u32), v1::SchemaVersion>,
) -> Option<v1::SchemaVersion> {
    version.references.iter().find_map(|named| {
        let last = if named.version == 0 {
            u32::MAX
        } else {
            named.version
        };
        let key = left
            .range((named.subject.clone(), named.version)..=(named.subject.clone(), last))
            .next()?
            .0
            .clone();
        left.remove(&key)
    })
}

impl ForeignRegistry {
    async fn open(args: ImportSchemasArgs) -> Result<Self, CliError> {
        if !args.url.starts_with("http://") && !args.url.starts_with("https://")
            || args.url.contains('@')
        {
            return Err(CliError::usage(
                "the address must begin with http:// or https://, and have no password; see --credentials-file",
            ));
        }
        let authorization = match args.credentials_file {
            Some(file) => Some(format!(
                "Basic {}",
                STANDARD.encode(read_text(&file).await?.trim_end_matches(['\r', '\n']))
            )),
            None => None,
        };
        Ok(Self {
            url: args.url.trim_end_matches('/').to_owned(),
            client: HttpGet {
                ca: args.ca,
                ca_setting: "--ca",
                authorization,
                bytes_max: 64 << 20,
            },
        })
    }

    async fn versions(&self, subject: &str) -> Result<Vec<v1::SchemaVersion>, CliError> {
        let path = format!(
            "/subjects/{}/versions",
            utf8_percent_encode(subject, NON_ALPHANUMERIC)
        );
        // In this order, a version that is added meanwhile is not taken for deleted.
        let all: Vec<u32> = self.require(&format!("{path}?deleted=true")).await?;
        let (live, mut versions): (Vec<u32>, _) =
            (self.get(&path).await?.unwrap_or_default(), Vec::new());
        for version in all {
            let found: ForeignVersion = self
                .require(&format!("{path}/{version}?deleted=true"))
                .await?;
            let references = found.references.into_iter().flatten();
            versions.push(v1::SchemaVersion {
                subject: subject.to_owned(),
                version,
                id: found.id.get(),
                guid: found.guid.unwrap_or_default(),
                r#type: found.schema_type.unwrap_or_default(),
                schema: found.schema,
                references: references
                    .map(|it| v1::SchemaReference {
                        name: it.name,
                        subject: it.subject,
                        version: it.version.try_into().unwrap_or(0),
                    })
                    .collect(),
                metadata_json: found.metadata.unwrap_or_default().to_string(),
                rule_set_json: found.rule_set.unwrap_or_default().to_string(),
                is_deleted: !live.contains(&version),
                unreadable: String::new(),
            });
        }
        Ok(versions)
    }

    /// Without a subject, the default.
    async fn level(&self, subject: &str) -> Result<Option<String>, CliError> {
        let path = format!("/config/{}", utf8_percent_encode(subject, NON_ALPHANUMERIC));
        let mut config: Map<_, _> = self
            .get(path.trim_end_matches('/'))
            .await?
            .unwrap_or_default();
        let level = config
            .remove("compatibilityLevel")
            .and_then(|it| Some(it.as_str()?.to_owned()));
        for (name, _) in config
            .iter()
            .filter(|(_, value)| !value.is_null() && **value != false)
        {
            notice(&escaped(&format!(
                "warning: `{name}` of /config/{subject} is left out"
            )));
        }
        Ok(level)
    }

    async fn require<T: DeserializeOwned>(&self, path: &str) -> Result<T, CliError> {
        self.get(path)
            .await?
            .ok_or_else(|| self.failure(path, "the status is 404; is this a schema registry?"))
    }

    /// `None` for the status 404.
    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, CliError> {
        let body = tokio::time::timeout(
            RESPONSE_TIME_MAX,
            self.client.get(&format!("{}{path}", self.url)),
        )
        .await;
        let body = body
            .map_err(|_| self.failure(path, &format!("no answer within {RESPONSE_TIME_MAX:?}")))?
            .map_err(|error| self.failure(path, &error.to_string()))?;
        body.map(|body| {
            serde_json::from_slice(&body)
                .map_err(|error| self.failure(path, &format!("malformed response: {error}")))
        })
        .transpose()
    }

    fn failure(&self, path: &str, reason: &str) -> CliError {
        CliError::new(
            ExitKind::Unavailable,
            "SOURCE_FAILED",
            format!("cannot read {}{path}: {reason}", self.url),
        )
    }
}
