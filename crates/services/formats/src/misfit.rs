//! Why a value does not fit a schema, or one schema another, and where.

use std::fmt;

use serde::{Deserialize, Serialize};

const TEXT_BYTES_MAX: usize = 500;

/// A reason and its place. Both may quote a record, so neither belongs in a log line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Misfit {
    /// As jq writes it, such as `.items[2].price`; empty for the whole value.
    pub path: String,
    /// For people.
    pub reason: String,
}

impl Misfit {
    /// A misfit of the whole value. A long reason is cut in the middle, where it quotes values.
    pub fn new(reason: impl ToString) -> Self {
        Self {
            path: String::new(),
            reason: shortened(reason.to_string()),
        }
    }

    /// The same misfit, seen from the object that has this field.
    #[must_use]
    pub fn in_field(self, name: &str) -> Self {
        let is_plain = name.starts_with(|first: char| !first.is_ascii_digit())
            && name
                .chars()
                .all(|it| it.is_ascii_alphanumeric() || it == '_');
        self.below(&if is_plain {
            format!(".{name}")
        } else {
            format!(".{name:?}")
        })
    }

    /// The same misfit, seen from the array that has this element.
    #[must_use]
    pub fn in_element(self, index: usize) -> Self {
        self.below(&format!("[{index}]"))
    }

    pub(crate) fn below(mut self, step: &str) -> Self {
        self.path = shortened([step, &self.path].concat());
        self
    }
}

impl fmt::Display for Misfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.path.is_empty() {
            true => f.write_str(&self.reason),
            false => write!(f, "{}: {}", self.path, self.reason),
        }
    }
}

impl std::error::Error for Misfit {}

fn shortened(text: String) -> String {
    if text.len() <= TEXT_BYTES_MAX {
        return text;
    }
    let (head, tail) = (
        text.floor_char_boundary(TEXT_BYTES_MAX / 2),
        text.ceil_char_boundary(text.len() - TEXT_BYTES_MAX / 2),
    );
    [&text[..head], "…", &text[tail..]].concat()
}
