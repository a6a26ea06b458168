//! `strand log repair`: repairs the data directory of a stopped broker.

use std::path::PathBuf;

use clap::Args;
use cli_records::failure::{CliError, ExitKind};
use cli_records::output::{OutputFormat, escaped, quantity, write_json, write_line};
use serde::Serialize;
use server::{OfflineRepairError, RepairDirectoryError, RepairReport, RepairVerdict};

const AFTER_HELP: &str = "\
Stop the broker first, and run this as its user. Every intact record keeps its offset, and consumers skip the lost ones. \
The replaced files are kept in damaged/<number> in the data directory. A log with other replicas is never changed: the \
broker repairs it from them.

Examples:
  strand log repair --data /var/lib/strandline --dry-run
  strand log repair --data /var/lib/strandline --json

Exit codes, also of a dry run:
  0  nothing is damaged, or it is repaired without loss
  1  it is repaired and the broker starts, but something is lost
  3  there is no data directory
  4  the broker has peers, and nothing was changed
  6  no space for the new files
  7  the directory is locked, newer, or cannot be repaired";

/// Repair a stopped broker's data directory: keep all that can be kept, and name what is lost
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct RepairDirectoryArgs {
    /// The data directory
    #[arg(
        long,
        value_name = "DIR",
        env = "STRAND_DATA",
        default_value = "./strandline-data"
    )]
    data: PathBuf,
    /// Report what a repair would do, and change nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct RepairJson<'a> {
    verdict: RepairVerdict,
    dry_run: bool,
    #[serde(flatten)]
    report: &'a RepairReport,
}

pub(crate) fn run(args: &RepairDirectoryArgs, format: OutputFormat) -> Result<(), CliError> {
    let report =
        server::repair_directory(&args.data, args.dry_run).map_err(|error| failure(&error))?;
    let verdict = report.verdict();
    match format {
        OutputFormat::Table => write_text(args, &report)?,
        OutputFormat::Json => write_json(&RepairJson {
            verdict,
            dry_run: args.dry_run,
            report: &report,
        })?,
    }
    let message = match (verdict, args.dry_run) {
        (RepairVerdict::Whole | RepairVerdict::Repaired, _) => return Ok(()),
        (RepairVerdict::Lost, true) => {
            "a repair would lose what is listed; run it without --dry-run, or restore a backup"
        }
        (RepairVerdict::Lost, false) => {
            "the directory is repaired and the broker can start, but what is listed is lost"
        }
    };
    Err(CliError::failed("DATA_LOST", message))
}

fn write_text(args: &RepairDirectoryArgs, report: &RepairReport) -> Result<(), CliError> {
    for damaged in &report.damaged {
        write_line(&format!(
            "damaged: {}: {}",
            damaged.file.display(),
            damaged.reason
        ))?;
    }
    for loss in &report.lost {
        write_line(&format!("lost: {}", escaped(&loss.description)))?;
    }
    let outcome = match report.verdict() {
        RepairVerdict::Whole => "none needs a repair",
        RepairVerdict::Repaired => "nothing is lost",
        RepairVerdict::Lost => "all else is kept",
    };
    write_line(&format!(
        "{} verified: {outcome}",
        quantity(report.logs_checked, "log")
    ))?;
    if report.logs_replicated > 0 {
        let logs = quantity(report.logs_replicated, "log");
        write_line(&format!(
            "{logs} left to the broker, which repairs them from other replicas"
        ))?;
    }
    match &report.set_aside {
        Some(directory) => write_line(&format!(
            "the replaced files are in {}",
            args.data.join(directory).display()
        )),
        None if args.dry_run => write_line("dry run: nothing was changed"),
        None => Ok(()),
    }
}

fn failure(error: &RepairDirectoryError) -> CliError {
    let (exit, reason) = match error {
        RepairDirectoryError::NotFound { .. } => (ExitKind::NotFound, "FILE_NOT_FOUND"),
        RepairDirectoryError::Repair(
            OfflineRepairError::HasPeers { .. } | OfflineRepairError::NotStoppedCleanly,
        ) => (ExitKind::Refused, "HAS_PEERS"),
        RepairDirectoryError::Repair(error) if error.is_no_space() => {
            (ExitKind::OverLimit, "NO_SPACE")
        }
        RepairDirectoryError::Directory(error) if error.is_no_space() => {
            (ExitKind::OverLimit, "NO_SPACE")
        }
        RepairDirectoryError::Directory(_) | RepairDirectoryError::Repair(_) => {
            (ExitKind::DataUnusable, "DATA_UNUSABLE")
        }
    };
    CliError::new(exit, reason, error.to_string())
}
