//! `--print-config`: the effective settings as a config file, each with its help and source.

use std::fmt::Write as _;

use super::error::SettingsError;
use super::sources::Sources;
use super::table::{ALL, REQUEST_BYTES_MAX};

/// The effective settings as TOML that [`Sources`] reads back to the same values.
pub(crate) fn print_config(sources: &Sources<'_>) -> Result<String, SettingsError> {
    let mut text = String::from(
        "# The settings in force, strongest source first: flags, STRAND_* variables, file.\n",
    );
    for setting in ALL {
        let line = match sources.given(*setting)? {
            Some(given) if setting.is_hidden() && given.text == setting.default().shown() => {
                continue;
            }
            Some(mut given) => {
                if setting.name() == REQUEST_BYTES_MAX.name {
                    given.text = super::request_bytes_max(sources)?.to_string();
                }
                let value = setting
                    .to_toml(&given.text)
                    .map_err(|expected| SettingsError::invalid(setting.name(), &given, expected))?;
                format!("{} = {value}  # from: {}", setting.name(), given.source)
            }
            None => format!("# {} is not set", setting.name()),
        };
        // Writing to a string does not fail.
        let _ = writeln!(
            text,
            "\n# {}\n# {}; default: {}\n{line}",
            setting.help(),
            setting.bounds(),
            setting.default().shown(),
        );
    }
    Ok(text)
}
