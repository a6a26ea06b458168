//! `--print-config`: the effective settings as a config file or as JSON, each with its help and source.

use std::fmt::Write as _;

use serde_json::{Map, Value, json};

use super::error::SettingsError;
use super::setting::AnySetting;
use super::sources::{SettingSource, Sources};
use super::table::{ALL, REQUEST_BYTES_MAX};

/// The effective settings as TOML that [`Sources`] reads back to the same values.
pub(crate) fn print_config(sources: &Sources<'_>) -> Result<String, SettingsError> {
    let mut text = String::from(
        "# The settings in force, strongest source first: flags, STRAND_* variables, file.\n",
    );
    for (setting, given) in effective(sources)? {
        let line = match given {
            Some((value, source)) => format!("{} = {value}  # from: {source}", setting.name()),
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

/// One line: an object with each setting's `value` and `source` by name, both null if it is not set.
pub(crate) fn print_config_json(sources: &Sources<'_>) -> Result<String, SettingsError> {
    let mut all = Map::new();
    for (setting, given) in effective(sources)? {
        let (value, source) = given.unzip();
        let value = value.and_then(|value| value.parse::<toml::Value>().ok());
        let source = source.map(|source| source.to_string());
        all.insert(
            setting.name().to_owned(),
            json!({"value": value, "source": source}),
        );
    }
    Ok(format!("{}\n", Value::Object(all)))
}

/// A setting and, if it is set, its value as TOML and its source.
type EffectiveSetting = (&'static dyn AnySetting, Option<(String, SettingSource)>);

/// Leaves out hidden settings that have their defaults.
fn effective(sources: &Sources<'_>) -> Result<Vec<EffectiveSetting>, SettingsError> {
    let mut all = Vec::new();
    for setting in ALL {
        let given = match sources.given(*setting)? {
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
                Some((value, given.source))
            }
            None => None,
        };
        all.push((*setting, given));
    }
    Ok(all)
}
