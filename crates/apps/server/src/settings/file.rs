//! The config file: TOML, one key per setting, no tables.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use model::spelling::closest;
use model::text::decode;

use super::error::SettingsError;
use super::sources::{SettingSource, SourcedText};
use super::table::ALL;

/// Maximum size of a config file, or of a file that a setting names.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The values of a config file, as text.
#[derive(Default)]
pub(super) struct ConfigFile {
    path: PathBuf,
    texts: BTreeMap<String, String>,
}

impl ConfigFile {
    /// Reads a file and rejects unknown keys.
    pub(super) fn read(path: &Path) -> Result<Self, SettingsError> {
        let content = read_text(path).map_err(|source| SettingsError::Unreadable {
            path: path.to_owned(),
            source,
        })?;
        let table: toml::Table = content.parse().map_err(|error| SettingsError::Syntax {
            path: path.to_owned(),
            error: Box::new(error),
        })?;
        let mut texts = BTreeMap::new();
        for (key, value) in table {
            let Some(setting) = ALL.iter().find(|setting| setting.name() == key) else {
                let known = ALL.iter().map(|setting| setting.name());
                return Err(SettingsError::UnknownKey {
                    closest: closest(&key, known),
                    path: path.to_owned(),
                    key,
                });
            };
            let text = match value {
                toml::Value::String(text) => text,
                toml::Value::Integer(number) => number.to_string(),
                toml::Value::Boolean(switch) => switch.to_string(),
                toml::Value::Array(items)
                    if setting.is_list() && items.iter().all(toml::Value::is_str) =>
                {
                    let items: Vec<_> = items.iter().filter_map(toml::Value::as_str).collect();
                    items.join(",")
                }
                other => {
                    return Err(SettingsError::NotAValue {
                        found: other.type_str(),
                        path: path.to_owned(),
                        key,
                    });
                }
            };
            texts.insert(key, text);
        }
        let path = path.to_owned();
        Ok(Self { path, texts })
    }

    /// The file's value for a setting.
    pub(super) fn given(&self, name: &str) -> Option<SourcedText> {
        let text = self.texts.get(name)?.clone();
        let source = SettingSource::File(self.path.clone());
        Some(SourcedText { text, source })
    }
}

/// Reads a whole file within [`FILE_BYTES_MAX`].
pub(crate) fn read_bounded(path: &Path) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    let file = std::fs::File::open(path)?;
    file.take(FILE_BYTES_MAX + 1).read_to_end(&mut content)?;
    if content.len() as u64 > FILE_BYTES_MAX {
        let text = format!("it has more than {FILE_BYTES_MAX} bytes");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, text));
    }
    Ok(content)
}

fn read_text(path: &Path) -> io::Result<String> {
    decode(&read_bounded(path)?).map_err(io::Error::other)
}
