//! Prometheus' text format.

use std::fmt::{Display, Write as _};

/// Formats `name="value"`, escaping the value.
pub fn label(name: &str, value: &str) -> String {
    let value = value.replace('\\', "\\\\");
    let value = value.replace('"', "\\\"").replace('\n', "\\n");
    format!("{name}=\"{value}\"")
}

/// Writes the `HELP` and `TYPE` lines.
pub fn write_heading(text: &mut String, name: &str, kind: &str, help: &str) {
    // Writing to a string does not fail.
    let _ = writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}");
}

/// Writes the line of one series. `labels` is comma-separated output of [`label`].
pub(crate) fn write_series(text: &mut String, name: &str, labels: &str, value: impl Display) {
    let _ = match labels {
        "" => writeln!(text, "{name} {value}"),
        labels => writeln!(text, "{name}{{{labels}}} {value}"),
    };
}

/// Writes the series of one metric.
pub struct MetricWriter<'a> {
    text: &'a mut String,
    name: &'static str,
}

impl<'a> MetricWriter<'a> {
    /// Writes the `HELP` and `TYPE` lines.
    pub fn begin(
        text: &'a mut String,
        name: &'static str,
        kind: &str,
        help: &str,
    ) -> MetricWriter<'a> {
        write_heading(text, name, kind, help);
        MetricWriter { text, name }
    }

    /// Adds a series. `labels` is comma-separated output of [`label`].
    pub fn add(&mut self, labels: &str, value: impl Display) {
        write_series(self.text, self.name, labels, value);
    }
}

impl Drop for MetricWriter<'_> {
    fn drop(&mut self) {
        self.text.push('\n');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_would_end_a_value_is_escaped() {
        assert_eq!(label("a", "b\"c\\d\ne"), r#"a="b\"c\\d\ne""#);
    }
}
