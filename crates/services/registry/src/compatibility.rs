//! Checks a new schema against a subject's versions.

use boxed::boxed;
use broker::Caller;
use rpc::Reason;
use workers::WorkerError;

use crate::error::{RegistryResult, no_version};
use crate::lookup::FoundVersion;
use crate::records::StoredSchema;
use crate::settings::CompatibilityLevel::{
    self, Backward, BackwardTransitive, Forward, ForwardTransitive, Full, FullTransitive,
};
use crate::{CatalogState, SchemaDraft, SchemaRegistry, of_worker};

/// The versions of a subject that a draft is compared with.
#[derive(Clone, Copy, Debug)]
pub enum ComparedVersions {
    /// The versions that the subject's compatibility level names.
    OfLevel,
    /// Only the latest version.
    Latest,
    /// Only the version with this number.
    Number(u32),
}

impl CatalogState {
    /// The versions that a new one must be compatible with, latest first.
    pub(crate) fn binding_versions(&self, subject: &str) -> Vec<FoundVersion> {
        let count = match self.level_of(subject) {
            CompatibilityLevel::None => 0,
            Backward | Forward | Full => 1,
            BackwardTransitive | ForwardTransitive | FullTransitive => usize::MAX,
        };
        self.versions(subject, false).rev().take(count).collect()
    }
}

impl CompatibilityLevel {
    /// The same demand on a pair of schemas whose new one is the earlier version.
    pub(crate) fn reversed(self) -> Self {
        match self {
            Backward => Forward,
            Forward => Backward,
            BackwardTransitive => ForwardTransitive,
            ForwardTransitive => BackwardTransitive,
            CompatibilityLevel::None | Full | FullTransitive => self,
        }
    }
}

impl SchemaRegistry {
    /// The incompatibilities of a draft with a subject's versions. Check first that the caller may read the subject.
    #[boxed]
    pub async fn compare_draft(
        &self,
        caller: &Caller,
        subject: &str,
        mut draft: SchemaDraft,
        compared: ComparedVersions,
    ) -> RegistryResult<Vec<String>> {
        draft.id = None;
        self.complete(caller, subject, &mut draft).await?;
        let (versions, level) = {
            let state = self.catalog.state();
            let versions = match compared {
                ComparedVersions::OfLevel => state.binding_versions(subject),
                ComparedVersions::Latest => {
                    Vec::from_iter(state.versions(subject, false).next_back())
                }
                ComparedVersions::Number(number) => {
                    let found = state.version(subject, Some(number), false);
                    vec![found.map_err(|_| no_version(number))?]
                }
            };
            (versions, state.level_of(subject))
        };
        self.incompatibilities(caller, &draft.schema, &versions, level)
            .await
    }

    /// The incompatibilities with the first version that has any. Each names the field and the rule.
    pub(crate) async fn incompatibilities(
        &self,
        caller: &Caller,
        new: &StoredSchema,
        versions: &[FoundVersion],
        level: CompatibilityLevel,
    ) -> RegistryResult<Vec<String>> {
        let directions: &[bool] = match level {
            CompatibilityLevel::None => &[],
            Backward | BackwardTransitive => &[true],
            Forward | ForwardTransitive => &[false],
            Full | FullTransitive => &[true, false],
        };
        let mut messages = Vec::new();
        for old in versions {
            for is_backward in directions {
                let (name, mut sides) = (format!("version {}", old.number), [new, &old.schema]);
                let mut names = ["the new schema", &name];
                if !is_backward {
                    sides.reverse();
                    names.reverse();
                }
                let [reader, writer] = sides.map(|it| self.catalog.state().source_of(it));
                match self
                    .inspectors
                    .compare(&caller.principal().to_string(), reader?, writer?)
                    .await
                {
                    Ok(found) => messages.extend(found.iter().map(|it| {
                        format!("{} cannot read what {} writes: {it}", names[0], names[1])
                    })),
                    Err(WorkerError::Invalid(reason)) => messages.push(format!(
                        "it cannot be compared with {name}: {reason} (UNDECIDED)"
                    )),
                    Err(error) => return Err(of_worker(error, Reason::InvalidSchema)),
                }
            }
            if !messages.is_empty() {
                break;
            }
        }
        Ok(messages)
    }
}
