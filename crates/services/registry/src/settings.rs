//! A subject's compatibility level and mode, and their defaults.

use boxed::boxed;
use broker::Caller;
use model::access::Operation;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::add::check_subject;
use crate::error::{RegistryFault, RegistryResult};
use crate::{CatalogChange, CatalogState, SchemaRegistry, rights};

/// Stands for the defaults in place of a subject.
pub const DEFAULTS: &str = "";

/// What is set for one subject, or for all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SubjectSettings {
    /// The compatibility that a new version must have.
    pub level: Option<CompatibilityLevel>,
    /// Whether a new schema is stored in its normalized form.
    pub normalizes: Option<bool>,
    /// Which changes are allowed.
    pub mode: Option<SubjectMode>,
}

/// Backward: a new version reads what the latest has written. Forward: the reverse. Transitive: for all versions.
#[allow(missing_docs)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum CompatibilityLevel {
    None,
    #[default]
    Backward,
    BackwardTransitive,
    Forward,
    ForwardTransitive,
    Full,
    FullTransitive,
}

/// Which changes a subject allows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum SubjectMode {
    /// It takes new schemas, and gives them their ids.
    #[default]
    ReadWrite,
    /// It refuses changes.
    ReadOnly,
    /// It takes only schemas with their id.
    Import,
}

impl CompatibilityLevel {
    /// Parses a level's name, in any case and with `-` or `_`.
    pub fn parse(name: &str) -> RegistryResult<Self> {
        let message = "Invalid compatibility level. Valid values are none, backward, forward, full, backward_transitive, forward_transitive, and full_transitive";
        Self::deserialize(Value::from(name.to_uppercase().replace('-', "_")))
            .map_err(|_| RegistryFault::InvalidLevel.said(message))
    }

    /// Confluent's name of the level, such as `FULL_TRANSITIVE`.
    pub fn name(self) -> String {
        json!(self).as_str().unwrap_or_default().to_owned()
    }
}

impl SubjectMode {
    /// Parses a mode's name, in any case.
    pub fn parse(name: &str) -> RegistryResult<Self> {
        let message = "Invalid mode. Valid values are READWRITE, READONLY and IMPORT.";
        Self::deserialize(Value::from(name.to_uppercase()))
            .map_err(|_| RegistryFault::InvalidMode.said(message))
    }
}

impl CatalogState {
    /// What is set for this subject itself.
    pub fn own_settings(&self, subject: &str) -> SubjectSettings {
        self.settings.get(subject).copied().unwrap_or_default()
    }

    /// The subject's own settings, completed by the defaults.
    pub fn settings_in_force(&self, subject: &str) -> SubjectSettings {
        let (own, all) = (self.own_settings(subject), self.own_settings(DEFAULTS));
        SubjectSettings {
            level: own.level.or(all.level),
            normalizes: own.normalizes.or(all.normalizes),
            mode: own.mode.or(all.mode),
        }
    }

    /// The compatibility level that applies to the subject.
    pub fn level_of(&self, subject: &str) -> CompatibilityLevel {
        self.settings_in_force(subject).level.unwrap_or_default()
    }

    pub(crate) fn check_writable(&self, subject: &str) -> RegistryResult<()> {
        match self.settings_in_force(subject).mode {
            Some(SubjectMode::ReadOnly) => {
                Err(RegistryFault::NotPermitted
                    .said(format!("Subject {subject} is in read-only mode")))
            }
            _ => Ok(()),
        }
    }
}

type SettingsEdit<'a> =
    dyn Fn(&mut SubjectSettings, &CatalogState) -> RegistryResult<()> + Sync + 'a;

impl SchemaRegistry {
    /// Changes a subject's settings, or the [`DEFAULTS`], and returns the earlier ones. `edit` may run several times.
    #[boxed]
    pub async fn configure(
        &self,
        caller: &Caller,
        subject: &str,
        edit: &SettingsEdit<'_>,
    ) -> RegistryResult<SubjectSettings> {
        match subject {
            DEFAULTS => rights::check_cluster(caller)?,
            _ => rights::check(caller, Operation::Alter, subject)
                .and_then(|()| check_subject(subject))?,
        }
        let (mut old, mut new) = Default::default();
        let description = format!("changed the settings of the subject {subject:?}");
        self.catalog
            .change(caller, &description, &mut |state| {
                (old, new) = (state.own_settings(subject), state.own_settings(subject));
                edit(&mut new, state)?;
                let changes = Vec::from_iter((new != old).then(|| {
                    CatalogChange::Settings(
                        subject.to_owned(),
                        Some(new).filter(|it| *it != SubjectSettings::default()),
                    )
                }));
                if (new.level, new.normalizes) != (old.level, old.normalizes) {
                    state.check_writable(subject)?;
                }
                if !state.settings.contains_key(subject) {
                    state.check_room(DEFAULTS, &changes)?;
                }
                Ok(changes)
            })
            .await?;
        Ok(old)
    }
}
