//! Checks a new schema against a subject's versions.

use broker::Caller;
use rpc::Reason;
use workers::WorkerError;

use crate::error::RegistryResult;
use crate::lookup::FoundVersion;
use crate::records::StoredSchema;
use crate::settings::CompatibilityLevel::{self, *};
use crate::{CatalogState, SchemaRegistry, of_worker};

impl CatalogState {
    /// The versions that a new one must be compatible with, latest first.
    pub(crate) fn binding_versions(&self, subject: &str) -> Vec<FoundVersion> {
        let count = match self.level_of(subject) {
            None => 0,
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
            None | Full | FullTransitive => self,
        }
    }
}

impl SchemaRegistry {
    /// The incompatibilities with the first version that has any. Each names the field and the rule.
    pub(crate) async fn incompatibilities(
        &self,
        caller: &Caller,
        new: &StoredSchema,
        versions: &[FoundVersion],
        level: CompatibilityLevel,
    ) -> RegistryResult<Vec<String>> {
        let directions: &[bool] = match level {
            None => &[],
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
