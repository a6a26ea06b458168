//! Value types of settings: parsing, bounds and TOML output.
//!
//! A kind knows neither the setting nor the source. Its error text follows `setting = value: `.

mod address;
mod amount;
mod broker_number;
mod named;
mod template;
mod words;

pub use address::ListenAddress;
pub(crate) use address::{Address, AddressListKind, AddressOrOff, HostNames};
pub(crate) use amount::{Bytes, Count, Interval, duration_text, size_text};
pub(crate) use broker_number::{BrokerNumber, ChosenNumber, ordinal};
pub(crate) use named::Named;
pub(crate) use template::{AddressTemplate, Template};
pub(crate) use words::{Directives, FilePath, LOG_LEVEL_DEFAULT, Name, Switch, Words};

/// A value type.
pub(crate) trait Kind: Sync {
    /// The parsed value.
    type Value;

    /// Parses a value.
    ///
    /// # Errors
    /// A description of the expected form, including bounds.
    fn parse(&self, text: &str) -> Result<Self::Value, String>;

    /// Formats the value as TOML. [`parse`](Self::parse) reads it back, without the quotes.
    fn toml(&self, value: &Self::Value) -> String;

    /// Human-readable bounds: `1 to 1024`.
    fn bounds(&self) -> String;
}

/// Quotes a TOML string.
fn quoted(text: &str) -> String {
    toml::Value::String(text.to_owned()).to_string()
}
