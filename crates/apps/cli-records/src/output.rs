//! Writes results to stdout. A closed pipe is not an error.

use std::io::{self, ErrorKind, Write};

use clap::ValueEnum;
use comfy_table::{ContentArrangement, Table, presets};
use model::BrokerId;
use readable::{visible, visible_json, visible_lines};
use serde::Serialize;

use crate::failure::CliError;

/// The format of results and errors.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    /// Human-readable text
    Table,
    /// One JSON value, or one per line
    Json,
}

/// Writes the bytes unchanged, and flushes them.
pub fn write_bytes(bytes: &[u8]) -> Result<(), CliError> {
    let mut stdout = io::stdout().lock();
    checked_write(stdout.write_all(bytes).and_then(|()| stdout.flush()))
}

/// The outcome of a write to stdout, for the command.
pub(crate) fn checked_write(written: io::Result<()>) -> Result<(), CliError> {
    match written {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => {
            let message = format!("cannot write to stdout: {error}");
            Err(CliError::failed("OUTPUT", message))
        }
        _ => Ok(()),
    }
}

/// Escapes deceptive characters, except line feeds: pass a name through [`escaped`] first.
pub fn write_line(line: &str) -> Result<(), CliError> {
    write_bytes(format!("{}\n", visible_lines(line)).as_bytes())
}

/// Writes a JSON value on a line of its own.
pub fn write_json(value: &impl Serialize) -> Result<(), CliError> {
    let line = serde_json::to_string(value)
        .map_err(|error| CliError::failed("OUTPUT", format!("cannot write JSON: {error}")))?;
    write_line(&visible_json(&line))
}

/// Writes each value on a line of its own.
pub fn write_json_lines(values: impl IntoIterator<Item: Serialize>) -> Result<(), CliError> {
    values.into_iter().try_for_each(|value| write_json(&value))
}

/// Writes rows under headings, in columns as wide as they need to be. Each cell is [`escaped`].
pub fn write_table<const COLUMNS: usize>(
    headings: [&str; COLUMNS],
    rows: impl IntoIterator<Item = [String; COLUMNS]>,
) -> Result<(), CliError> {
    write_line(&table_text(headings, rows))
}

/// The text of [`write_table`], without a final line feed.
pub fn table_text<const COLUMNS: usize>(
    headings: [&str; COLUMNS],
    rows: impl IntoIterator<Item = [String; COLUMNS]>,
) -> String {
    let mut table = Table::new();
    table
        .load_style(presets::NOTHING)
        .set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(headings);
    rows.into_iter().for_each(|row| {
        table.add_row(row.map(|cell| escaped(&cell)));
    });
    table.column_iter_mut().for_each(|column| {
        column.set_padding((0, 2));
    });
    // Strip the trailing padding.
    let lines: Vec<_> = table
        .lines()
        .map(|line| line.trim_end().to_owned())
        .collect();
    lines.join("\n")
}

/// A number with its noun: `1 message`, `2 messages`.
pub fn quantity(number: u64, noun: &str) -> String {
    match number {
        1 => format!("1 {noun}"),
        _ => format!("{number} {noun}s"),
    }
}

/// The value, or `-` if there is none.
pub fn or_dash(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// `1,2,3`
pub fn broker_list(brokers: &[BrokerId]) -> String {
    Vec::from_iter(brokers.iter().map(BrokerId::to_string)).join(",")
}

/// Text that others wrote, with the characters escaped that would deceive a terminal's reader.
pub fn escaped(text: &str) -> String {
    visible(text).into_owned()
}

/// Writes a line to stderr, for people.
pub fn notice(line: &str) {
    // A write error on stderr cannot be reported.
    let _ = writeln!(io::stderr(), "{}", visible_lines(line));
}
