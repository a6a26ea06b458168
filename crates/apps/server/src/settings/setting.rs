//! The definition of one setting: name, kind, default and help.
//!
//! Flag, environment variable and TOML key derive from the name, so they cannot diverge.

use std::time::Duration;

use super::by_machine;
use super::kind::{Kind, duration_text, size_text};

/// A setting whose values are of the kind `K`.
pub(crate) struct Setting<K> {
    /// The key in the TOML file; `_` becomes `-` in the flag.
    pub(crate) name: &'static str,
    /// The value's placeholder in help: `HOST:PORT`.
    pub(crate) placeholder: &'static str,
    pub(crate) kind: K,
    pub(crate) default: Default,
    /// A sentence or two.
    pub(crate) help: &'static str,
}

/// A setting's value when no source gives one.
pub(crate) enum Default {
    /// A fixed value, as an operator writes it.
    Is(&'static str),
    Flag(bool),
    Number(u64),
    /// In bytes.
    Size(u64),
    Time(Duration),
    /// This port on 127.0.0.1.
    Loopback(u16),
    /// This many bytes of memory, or fewer on a small machine.
    Budget(u64),
    /// A value computed from the machine.
    Computed {
        /// The description in help.
        shown: &'static str,
        text: fn() -> String,
    },
    /// No value; the text describes the resulting behaviour.
    Unset(&'static str),
}

impl Default {
    /// The value on this machine, as an operator would write it.
    pub(crate) fn text(&self) -> Option<String> {
        match self {
            Self::Budget(bytes) => Some(by_machine::budget(*bytes)),
            Self::Computed { text, .. } => Some(text()),
            Self::Unset(_) => None,
            _ => Some(self.shown()),
        }
    }

    /// The value or its description, the same on every machine.
    pub(crate) fn shown(&self) -> String {
        match self {
            Self::Is(text) | Self::Computed { shown: text, .. } | Self::Unset(text) => {
                (*text).to_owned()
            }
            Self::Flag(is_on) => is_on.to_string(),
            Self::Number(number) => number.to_string(),
            Self::Size(bytes) => size_text(*bytes),
            Self::Time(duration) => duration_text(*duration),
            Self::Loopback(port) => format!("127.0.0.1:{port}"),
            Self::Budget(bytes) => format!(
                "{}; in proportion with less than 2 GiB of memory",
                size_text(*bytes)
            ),
        }
    }
}

/// A [`Setting`] with its kind erased.
pub(crate) trait AnySetting: Sync {
    fn name(&self) -> &'static str;
    fn placeholder(&self) -> &'static str;
    fn help(&self) -> &'static str;
    fn default(&self) -> &Default;
    /// Human-readable bounds.
    fn bounds(&self) -> String;
    /// Parses a value and formats it as TOML.
    ///
    /// # Errors
    /// A description of the expected form.
    fn to_toml(&self, text: &str) -> Result<String, String>;

    /// The flag, without its dashes.
    fn flag(&self) -> String {
        self.name().replace('_', "-")
    }

    /// The environment variable.
    fn variable(&self) -> String {
        format!("STRAND_{}", self.name().to_ascii_uppercase())
    }

    /// A third-party environment variable that also applies, with lower precedence than ours.
    fn variable_too(&self) -> Option<&'static str> {
        (self.name() == super::table::LOG_LEVEL.name).then_some("RUST_LOG")
    }

    /// Whether only tests set it.
    fn is_hidden(&self) -> bool {
        super::table::HIDDEN.contains(&self.name())
    }

    /// Whether the value is boolean, so that a bare flag means true.
    fn is_switch(&self) -> bool {
        self.placeholder() == SWITCH
    }

    /// Whether the value is a comma-separated list, which may also be a TOML array.
    fn is_list(&self) -> bool {
        self.placeholder().ends_with(",..")
    }
}

/// The placeholder of boolean settings.
pub(crate) const SWITCH: &str = "true|false";

impl<K: Kind> AnySetting for Setting<K> {
    fn name(&self) -> &'static str {
        self.name
    }

    fn placeholder(&self) -> &'static str {
        self.placeholder
    }

    fn help(&self) -> &'static str {
        self.help
    }

    fn default(&self) -> &Default {
        &self.default
    }

    fn bounds(&self) -> String {
        self.kind.bounds()
    }

    fn to_toml(&self, text: &str) -> Result<String, String> {
        Ok(self.kind.toml(&self.kind.parse(text)?))
    }
}
