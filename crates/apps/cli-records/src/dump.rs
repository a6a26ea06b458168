//! `strand log dump`: prints and verifies a segment or settled file.

mod row;

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::Args;
use model::FilePosition;
use segment_log::DumpError;

use crate::failure::{CliError, ExitKind};
use crate::output::{OutputFormat, write_json, write_line};

use row::{DumpRow, HEADINGS};

const AFTER_HELP: &str = "\
Examples:
  strand log dump strandline-data/partitions/<topic id>/0/00000000000000000000.0.log
  strand log dump FILE --json | jq -s 'map(.records) | add'

If the file is damaged, reports the byte position and exits with code 7.";

/// Print the batches of a segment or settled file, and verify them
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct DumpArgs {
    /// The segment file, or a compacted topic's settled file
    file: PathBuf,
}

/// Runs `strand log dump`.
pub fn run(args: &DumpArgs, format: OutputFormat) -> Result<(), CliError> {
    let batches = segment_log::dump(&args.file).map_err(|error| failure(&error))?;
    if format == OutputFormat::Table {
        write_line(HEADINGS)?;
    }
    let mut first_problem = None;
    for batch in batches {
        let batch = batch.map_err(|error| failure(&error))?;
        let row = DumpRow::of(&batch);
        match format {
            OutputFormat::Table => write_line(&row.cells())?,
            OutputFormat::Json => write_json(&row)?,
        }
        if let Some(problem) = batch.problem {
            first_problem.get_or_insert((batch.position, problem));
        }
    }
    match first_problem {
        Some((position, problem)) => Err(damaged(&args.file, position, &problem)),
        None => Ok(()),
    }
}

fn damaged(file: &Path, position: FilePosition, problem: &str) -> CliError {
    let message = format!(
        "{} is damaged at byte {position}: {problem}",
        file.display()
    );
    CliError::new(ExitKind::DataUnusable, "DATA_DAMAGED", message)
        .with("file", file.display())
        .with("position", position)
}

fn failure(error: &DumpError) -> CliError {
    let message = error.to_string();
    match error {
        DumpError::NotASegment { .. } => CliError::new(ExitKind::Refused, "NOT_A_SEGMENT", message),
        DumpError::Io { source, .. } if source.kind() == ErrorKind::NotFound => {
            CliError::new(ExitKind::NotFound, "FILE_NOT_FOUND", message)
        }
        DumpError::Io { .. } => CliError::failed("INPUT", message),
        DumpError::Damaged { path, position, .. } => {
            CliError::new(ExitKind::DataUnusable, "DATA_DAMAGED", message)
                .with("file", path.display())
                .with("position", position)
        }
    }
}
