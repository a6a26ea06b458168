//! Sources of values, in order of precedence: flags, environment, file, defaults.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::path::{Path, PathBuf};

use super::error::SettingsError;
use super::file::ConfigFile;
use super::kind::Kind;
use super::setting::{AnySetting, Setting};

/// Where a value came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SettingSource {
    /// A flag, without its dashes.
    Flag(String),
    /// An environment variable.
    Variable(String),
    /// The config file.
    File(PathBuf),
    /// The built-in default.
    Default,
}

impl fmt::Display for SettingSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Flag(flag) => write!(f, "flag --{flag}"),
            Self::Variable(variable) => write!(f, "environment variable {variable}"),
            Self::File(path) => write!(f, "file {}", path.display()),
            Self::Default => f.write_str("default"),
        }
    }
}

/// A setting's text and its source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SourcedText {
    pub(crate) text: String,
    pub(crate) source: SettingSource,
}

/// The flags, the environment and the file of one start.
pub(crate) struct Sources<'a> {
    flags: &'a BTreeMap<String, OsString>,
    environment: &'a dyn Fn(&str) -> Option<OsString>,
    file: ConfigFile,
}

/// The flag that names the config file. It is not valid as a key in the file.
pub(crate) const CONFIG_FLAG: &str = "config";
pub(crate) const CONFIG_VARIABLE: &str = "STRAND_CONFIG";

impl<'a> Sources<'a> {
    /// Reads the config file that the flags or the environment name.
    pub(crate) fn gather(
        flags: &'a BTreeMap<String, OsString>,
        environment: &'a dyn Fn(&str) -> Option<OsString>,
    ) -> Result<Self, SettingsError> {
        let path = flags.get(CONFIG_FLAG).cloned();
        let path = path.or_else(|| environment(CONFIG_VARIABLE).filter(|path| !path.is_empty()));
        let file = match path {
            Some(path) => ConfigFile::read(Path::new(&path))?,
            None => ConfigFile::default(),
        };
        Ok(Self {
            flags,
            environment,
            file,
        })
    }

    /// The setting's text from the source of highest precedence; `None` if unset and without a default.
    pub(crate) fn given(
        &self,
        setting: &dyn AnySetting,
    ) -> Result<Option<SourcedText>, SettingsError> {
        if let Some(value) = self.flags.get(setting.name()) {
            return utf8(value, SettingSource::Flag(setting.flag())).map(Some);
        }
        // An invalid third-party variable is meant for another program.
        let foreign = setting.variable_too().filter(|name| {
            let value = (self.environment)(name).and_then(|value| value.into_string().ok());
            value.is_some_and(|value| setting.to_toml(&value).is_ok())
        });
        let foreign = foreign.map(str::to_owned);
        for variable in std::iter::once(setting.variable()).chain(foreign) {
            // Shells and manifests unset a variable by leaving it empty.
            let value = (self.environment)(&variable).filter(|value| !value.is_empty());
            if let Some(value) = value {
                return utf8(&value, SettingSource::Variable(variable)).map(Some);
            }
        }
        if let Some(given) = self.file.given(setting.name()) {
            return Ok(Some(given));
        }
        let source = SettingSource::Default;
        Ok(setting
            .default()
            .text()
            .map(|text| SourcedText { text, source }))
    }

    /// Parses a setting that may be unset.
    pub(crate) fn optional<K: Kind>(
        &self,
        setting: &Setting<K>,
    ) -> Result<Option<K::Value>, SettingsError> {
        let Some(given) = self.given(setting)? else {
            return Ok(None);
        };
        match setting.kind.parse(&given.text) {
            Ok(value) => Ok(Some(value)),
            Err(expected) => Err(SettingsError::invalid(setting.name, &given, expected)),
        }
    }

    /// Parses a required setting.
    pub(crate) fn value<K: Kind>(&self, setting: &Setting<K>) -> Result<K::Value, SettingsError> {
        self.optional(setting)?.ok_or(SettingsError::Missing {
            setting: setting.name,
        })
    }
}

fn utf8(value: &OsString, source: SettingSource) -> Result<SourcedText, SettingsError> {
    match value.to_str() {
        Some(text) => Ok(SourcedText {
            text: text.to_owned(),
            source,
        }),
        None => Err(SettingsError::NotUtf8 {
            value: value.to_string_lossy().into_owned(),
            source_name: source,
        }),
    }
}
