//! Keeps the text that clients choose from forging log lines, or from changing how a terminal shows them.

use std::fmt;
use std::io::{self, Write};

use readable::{visible, visible_json};
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::FormatFields;
use tracing_subscriber::fmt::format::{DefaultFields, Writer};

/// Formats the message and the fields of a text line, with line feeds and other deceptive characters as escapes.
pub(super) struct VisibleFields;

impl<'w> FormatFields<'w> for VisibleFields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'w>, fields: R) -> fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&visible(&text))
    }
}

/// Escapes what JSON need not. Each write must be whole lines, as those of `tracing_subscriber` are.
pub(super) struct VisibleJsonLines<W>(pub(super) W);

impl<W: Write> Write for VisibleJsonLines<W> {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(lines);
        self.0.write_all(visible_json(&text).as_bytes())?;
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};

    use super::*;

    const NAME: &str = "a\nERROR forged\u{202e}\u{1b}[2J";

    fn logged<S: tracing::Subscriber + Send + Sync>(subscriber: impl FnOnce(File) -> S) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        tracing::subscriber::with_default(subscriber(file.reopen().unwrap()), || {
            let _span = tracing::info_span!("connection", user = %NAME).entered();
            tracing::warn!(vhost = %NAME, "no vhost {NAME}");
        });
        let text = fs::read_to_string(file.path()).unwrap();
        assert_eq!(text.lines().count(), 1, "{text}");
        assert!(!text.contains(['\u{202e}', '\u{1b}']), "{text}");
        text
    }

    #[test]
    fn a_name_stays_inside_its_line_of_text() {
        let builder = tracing_subscriber::fmt().with_ansi(false);
        let text = logged(|file| builder.fmt_fields(VisibleFields).with_writer(file).finish());
        assert_eq!(
            text.matches(r"a\nERROR forged\u{202e}").count(),
            3,
            "{text}"
        );
    }

    #[test]
    fn a_name_keeps_its_value_in_json() {
        let text = logged(|file| {
            let writer = move || VisibleJsonLines(file.try_clone().unwrap());
            tracing_subscriber::fmt()
                .json()
                .with_writer(writer)
                .finish()
        });
        let line: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert_eq!(line["fields"]["vhost"], NAME);
    }
}
