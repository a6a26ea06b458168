//! `strand schema import`: copies another registry with its ids. This process reads it, so no broker holds its password.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{escaped, notice, quantity};
use cli_records::produce::input::read_text;
use cli_records::session::CliSession;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use rpc::{Reason, v1};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use server::HttpGet;

const AFTER_HELP: &str = "\
It keeps ids, version numbers, references, deleted versions and compatibility levels, and changes nothing at the source. \
Schemas that are registered here from then on get ids far above the source's, so both registries can be in use. \
Run it again to add what is new.";
/// The source can issue at least this many ids before it reaches those of this registry.
const ID_GAP: u32 = 1_000_000;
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

/// A subject, and the number of a version at the source.
type ForeignVersionKey = (String, u32);

#[derive(Default)]
struct CopiedVersions {
    added: u64,
    /// The numbers that versions have here instead of theirs.
    renumbered: BTreeMap<ForeignVersionKey, u32>,
    refused: BTreeSet<ForeignVersionKey>,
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
    let source = ForeignRegistry::open(args).await?;
    let mut subjects: Vec<String> = source.require("/subjects?deleted=true").await?;
    let skipped: Vec<_> = subjects
        .extract_if(.., |name| name.starts_with(":."))
        .collect();
    let default_level = source.level("").await?;
    let (mut versions, mut levels) = (BTreeMap::new(), Vec::new());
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
    copy_levels(default_level, levels, session).await?;
    let total = versions.len() as u64;
    let CopiedVersions { added, refused, .. } = copy(versions, session).await?;
    for name in &skipped {
        notice(&format!(
            "warning: {} is left out: there is only the default context",
            escaped(name)
        ));
    }
    if !refused.is_empty() {
        let message = format!(
            "the import has left out {} of {total}, and copied the others; see the warnings",
            quantity(refused.len() as u64, "version")
        );
        let reason = Reason::SchemaChangeRefused.as_str();
        return Err(CliError::new(ExitKind::Refused, reason, message));
    }
    let line = format!(
        "imported {} with {}, {added} of them new",
        quantity(subjects.len() as u64, "subject"),
        quantity(total, "version")
    );
    session.write(&json!({"subjects": subjects.len(), "versions": total, "added": added, "left_out": skipped}), &line)
}

/// A subject that is here already keeps its level, which may have been chosen here. The default is copied only while none of
/// the source's subjects is here.
async fn copy_levels(
    default: Option<String>,
    levels: Vec<(String, Option<String>)>,
    session: &CliSession,
) -> Result<(), CliError> {
    let known = super::show::subjects("", session).await?.into_iter();
    let known = BTreeMap::from_iter(known.map(|it| (it.subject, it.compatibility)));
    let is_first = levels
        .iter()
        .all(|(subject, _)| !known.contains_key(subject));
    let of_all = is_first.then(|| (String::new(), default.clone()));
    for (subject, level) in of_all.into_iter().chain(levels) {
        if let Some(here) = known.get(&subject) {
            if let Some(there) = level.or(default.clone()).filter(|it| it != here) {
                notice(&escaped(&format!(
                    "warning: {subject} keeps its level {here}, and has {there} at the source; see `strand schema compatibility`"
                )));
            }
        } else if let Some(compatibility) = level {
            let request = v1::SetCompatibilityRequest {
                subject,
                compatibility,
            };
            session.admin().set_compatibility(request).await?;
        }
    }
    Ok(())
}

/// Stores each version after those that it names. A version whose id is taken here spares the others.
async fn copy(
    mut versions: BTreeMap<ForeignVersionKey, v1::SchemaVersion>,
    session: &CliSession,
) -> Result<CopiedVersions, CliError> {
    let first_own_id = first_own_id(versions.values().map(|it| it.id).max().unwrap_or(0));
    // Otherwise the first version leaves the gap.
    if versions.is_empty() {
        let request = v1::AddSchemaRequest {
            first_own_id,
            ..Default::default()
        };
        session.admin().add_schema(request).await?;
    }
    let (mut copied, mut pending) = (CopiedVersions::default(), Vec::new());
    while let Some(mut version) = pending.pop().or_else(|| Some(versions.pop_first()?.1)) {
        if let Some(named) = take_reference(&version, &mut versions) {
            pending.extend([version, named]);
            continue;
        }
        let key = (version.subject.clone(), version.version);
        let place = escaped(&format!("version {} of {}", key.1, key.0));
        let mut names_refused = false;
        for named in &mut version.references {
            let key = (named.subject.clone(), named.version);
            names_refused |= copied.refused.contains(&key);
            named.version = copied.renumbered.get(&key).copied().unwrap_or(key.1);
        }
        let request = v1::AddSchemaRequest {
            schema: Some(version),
            dry_run: false,
            first_own_id,
        };
        let stored = match names_refused {
            true => Err("it names a version that is left out".to_owned()),
            false => add(request, &place, session).await?,
        };
        let stored = match stored {
            Ok(stored) => stored,
            Err(reason) => {
                notice(&format!("warning: {place} is left out: {reason}"));
                copied.refused.insert(key);
                continue;
            }
        };
        if !stored.unreadable.is_empty() {
            notice(&format!(
                "warning: clients get {place}, but the broker cannot read it: {}",
                escaped(&stored.unreadable)
            ));
        }
        if stored.version != key.1 {
            if stored.is_new {
                notice(&format!(
                    "warning: {place} is version {} here, since its number is taken; it is now the latest, and was not checked for compatibility",
                    stored.version
                ));
            }
            copied.renumbered.insert(key, stored.version);
        }
        copied.added += u64::from(stored.is_new);
    }
    Ok(copied)
}

/// The inner error says why this version alone is refused.
async fn add(
    request: v1::AddSchemaRequest,
    place: &str,
    session: &CliSession,
) -> Result<Result<v1::AddSchemaResponse, String>, CliError> {
    let added = session.admin().add_schema(request).await;
    match added.map_err(CliError::from) {
        Ok(stored) => Ok(Ok(stored)),
        Err(error) if error.reason() == Reason::SchemaChangeRefused.as_str() => {
            Ok(Err(escaped(error.message())))
        }
        Err(error) => Err(error.followed_by(&format!("the import has stopped at {place}"))),
    }
}

/// A round number, so that most later runs leave it as it is. If the ids end before it, there is no gap.
fn first_own_id(highest: u32) -> u32 {
    let round = (highest / ID_GAP + 2).checked_mul(ID_GAP);
    let has_room = |id: &u32| *id < i32::MAX as u32 - ID_GAP;
    round.filter(has_room).unwrap_or(highest)
}

/// A version that must be stored before this one.
fn take_reference(
    version: &v1::SchemaVersion,
    left: &mut BTreeMap<ForeignVersionKey, v1::SchemaVersion>,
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
