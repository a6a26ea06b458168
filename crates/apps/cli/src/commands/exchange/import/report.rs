//! The summary of an import. The names in JSON are part of the command line's contract.

use std::collections::BTreeMap;

use cli_records::failure::CliError;
use cli_records::output::{escaped, quantity, write_json, write_line, write_table};
use cli_records::session::CliSession;
use definitions::{ImportKind, ImportOmissions};
use serde::Serialize;
use serde_json::json;
use strandline_client::{Reason, Refusal};

/// Text shows this many names for one reason, and this many refusals. JSON has all.
const SHOWN_MAX: usize = 10;

#[derive(Debug, Default, Serialize)]
struct ImportCounts {
    created: u64,
    existed: u64,
    not_imported: u64,
    refused: u64,
}

#[derive(Debug, Default)]
pub(super) struct ImportReport {
    counts: BTreeMap<ImportKind, ImportCounts>,
    pub(super) omissions: ImportOmissions,
    /// What the imported users need next.
    pub(super) advice: Option<&'static str>,
    refused: Vec<(ImportKind, String, CliError)>,
}

impl ImportReport {
    pub(super) fn count(&mut self, kind: ImportKind, is_new: bool) {
        let counts = self.counts.entry(kind).or_default();
        counts.created += u64::from(is_new);
        counts.existed += u64::from(!is_new);
    }

    pub(super) fn has_imported(&self, kind: ImportKind) -> bool {
        self.counts
            .get(&kind)
            .is_some_and(|it| it.created + it.existed > 0)
    }

    pub(super) fn refuse(&mut self, kind: ImportKind, name: String, refusal: Refusal) {
        self.counts.entry(kind).or_default().refused += 1;
        let error = match refusal.is(Reason::DeclaredDifferently) {
            true => {
                CliError::from(refusal).followed_by("delete the existing one, or change the file")
            }
            false => CliError::from(refusal),
        };
        self.refused.push((kind, name, error));
    }

    /// Prints the summary. The first refusal fails the command.
    pub(super) fn finish(mut self, is_dry_run: bool, session: &CliSession) -> Result<(), CliError> {
        for ((kind, ..), names) in &self.omissions.0 {
            self.counts.entry(*kind).or_default().not_imported += names.len() as u64;
        }
        self.refused.sort_by(|a, b| (a.0, &a.1).cmp(&(b.0, &b.1)));
        match session.json() {
            true => self.write_as_json(is_dry_run)?,
            false => self.write_as_text(is_dry_run)?,
        }
        let Some((_, _, first)) = self.refused.first() else {
            return Ok(());
        };
        let refused = quantity(self.refused.len() as u64, "definition");
        let message =
            format!("the broker refused {refused}; correct that and import the file again");
        Err(CliError::new(first.exit(), first.reason(), message))
    }

    fn write_as_json(&self, is_dry_run: bool) -> Result<(), CliError> {
        let counts: BTreeMap<_, _> = self
            .counts
            .iter()
            .map(|(kind, counts)| (kind.name(), counts))
            .collect();
        let refused = self.refused.iter().map(|(kind, name, error)| {
            json!({"kind": kind.name(), "name": name, "error": error.message(), "reason": error.reason()})
        });
        let (left_out, refused): (Vec<_>, Vec<_>) = (self.omissions.to_json(), refused.collect());
        write_json(
            &json!({"dry_run": is_dry_run, "counts": counts, "not_imported": left_out, "refused": refused}),
        )
    }

    fn write_as_text(&self, is_dry_run: bool) -> Result<(), CliError> {
        let rows = self.counts.iter().map(|(kind, counts)| {
            [
                kind.words(),
                counts.created.to_string(),
                counts.existed.to_string(),
                counts.not_imported.to_string(),
                counts.refused.to_string(),
            ]
        });
        let created = if is_dry_run { "TO CREATE" } else { "CREATED" };
        write_table(
            ["KIND", created, "EXISTED", "NOT IMPORTED", "REFUSED"],
            rows,
        )?;
        for ((kind, reason, remedy), names) in &self.omissions.0 {
            let shown = escaped(&names.get(..SHOWN_MAX).unwrap_or(names).join(", "));
            let (kind, more, reason) =
                (kind.words(), more_than_shown(names.len()), escaped(reason));
            write_line(&format!(
                "\n{kind} not imported: {shown}{more}\n  why: {reason}\n  to do: {remedy}"
            ))?;
        }
        if !self.refused.is_empty() {
            write_line("\nrefused:")?;
        }
        for (kind, name, error) in self.refused.iter().take(SHOWN_MAX) {
            write_line(&escaped(&format!(
                "  {}: {name}: {}",
                kind.words(),
                error.message()
            )))?;
        }
        if self.refused.len() > SHOWN_MAX {
            write_line(&format!(" {}", more_than_shown(self.refused.len())))?;
        }
        if let Some(advice) = self.advice {
            write_line(&format!("\n{advice}"))?;
        }
        match is_dry_run {
            true => write_line("\ndry run: nothing was changed"),
            false => Ok(()),
        }
    }
}

fn more_than_shown(total: usize) -> String {
    match total.saturating_sub(SHOWN_MAX) {
        0 => String::new(),
        more => format!(" and {more} more, which --json lists"),
    }
}
