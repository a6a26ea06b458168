//! Deletes versions: first softly, which keeps their ids readable, then permanently.

use std::collections::BTreeSet;

use boxed::boxed;
use broker::Caller;
use model::access::Operation;

use crate::error::RegistryFault::{
    Referenced, SubjectDeleted, SubjectNotDeleted, VersionDeleted, VersionNotDeleted,
};
use crate::error::RegistryResult;
use crate::lookup::FoundVersion;
use crate::records::SubjectVersion;
use crate::{CatalogChange, CatalogState, SchemaRegistry, rights};

/// The versions of a subject that a deletion concerns.
#[derive(Clone, Copy, Debug)]
pub enum DeletedVersions {
    /// Every version.
    All,
    /// The version with this number, or else the latest.
    One(Option<u32>),
}

impl SchemaRegistry {
    /// Deletes versions of a subject, and returns their numbers.
    #[boxed]
    pub async fn delete(
        &self,
        caller: &Caller,
        subject: &str,
        which: DeletedVersions,
        is_permanent: bool,
    ) -> RegistryResult<Vec<u32>> {
        rights::check(caller, Operation::Alter, subject)?;
        let mut numbers = Vec::new();
        let description = format!(
            "deleted versions of the subject {subject:?}{}",
            if is_permanent { " permanently" } else { "" }
        );
        self.catalog
            .change(caller, &description, &mut |state| {
                let versions = select(state, subject, which, is_permanent)?;
                numbers = versions.iter().map(|it| it.number).collect();
                state.check_writable(subject)?;
                plan(state, subject, &versions, is_permanent)
            })
            .await?;
        Ok(numbers)
    }
}

fn select(
    state: &CatalogState,
    subject: &str,
    which: DeletedVersions,
    is_permanent: bool,
) -> RegistryResult<Vec<FoundVersion>> {
    let (fault, message) = match which {
        DeletedVersions::All => {
            state.version(subject, None, true)?;
            match (state.versions(subject, false).next(), is_permanent) {
                (Some(_), true) => (
                    SubjectNotDeleted,
                    "was not deleted first before being permanently deleted".to_owned(),
                ),
                (None, false) => (
                    SubjectDeleted,
                    "was soft deleted.Set permanent=true to delete permanently".to_owned(),
                ),
                _ => return Ok(state.versions(subject, is_permanent).collect()),
            }
        }
        DeletedVersions::One(number) => {
            match state.version(subject, number, is_permanent || number.is_some())? {
                found if found.is_deleted == is_permanent => return Ok(vec![found]),
                found if is_permanent => (
                    VersionNotDeleted,
                    format!(
                        "Version {} was not deleted first before being permanently deleted",
                        found.number
                    ),
                ),
                found => (
                    VersionDeleted,
                    format!(
                        "Version {} was soft deleted. Set permanent=true to delete permanently",
                        found.number
                    ),
                ),
            }
        }
    };
    Err(fault.said(format!("Subject '{subject}' {message}")))
}

fn plan(
    state: &CatalogState,
    subject: &str,
    versions: &[FoundVersion],
    is_permanent: bool,
) -> RegistryResult<Vec<CatalogChange>> {
    let numbers: BTreeSet<_> = versions.iter().map(|it| it.number).collect();
    let stays = |id: &u32| {
        state.uses_of(*id).any(|(of, number, is_deleted)| {
            (is_permanent || !is_deleted) && !(of == subject && numbers.contains(&number))
        })
    };
    let mut changes = Vec::new();
    for &FoundVersion { number, id, .. } in versions {
        if let Some(referrer) = state
            .referrers_of(subject, number, true)
            .into_iter()
            .find(stays)
        {
            return Err(Referenced.said(format!("One or more references exist to the schema: schema {referrer} names version {number} of '{subject}'; delete that first")));
        }
        changes.push(CatalogChange::Version(
            subject.to_owned(),
            number,
            (!is_permanent).then_some(SubjectVersion {
                id,
                is_deleted: true,
            }),
        ));
    }
    let ids: BTreeSet<_> = versions.iter().map(|it| it.id).collect();
    changes.extend(
        ids.into_iter()
            .filter(|id| is_permanent && !stays(id))
            .map(|id| CatalogChange::Schema(id, None)),
    );
    // As in Confluent's registry, the level and the mode stay until the last version is deleted permanently.
    if is_permanent
        && state.settings.contains_key(subject)
        && state.versions(subject, true).count() == versions.len()
    {
        changes.push(CatalogChange::Settings(subject.to_owned(), None));
    }
    Ok(changes)
}
