//! Textual kinds: path, boolean, choice, name, log directives.

use std::path::{Path, PathBuf};

use model::spelling::closest;
use model::vocabulary;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::LevelFilter;

use super::{Kind, quoted};

/// A path, and what it names. Access is checked when it is opened.
pub(crate) struct FilePath(&'static str);

impl FilePath {
    pub(crate) const FILE: Self = Self("file");
    pub(crate) const DIRECTORY: Self = Self("directory");
}

/// `true` or `false`.
pub(crate) struct Switch;

/// One of a fixed set of words, each mapped to a value.
pub(crate) struct Words<T: 'static>(pub(crate) &'static [(&'static str, T)]);

/// A name of bounded length in printable ASCII.
pub(crate) struct Name {
    pub(crate) bytes_max: usize,
}

/// A level or `tracing` directives: `info,broker=debug`.
pub(crate) struct Directives;

/// openraft warns of every missed heartbeat of every partition, hundreds of times a second while a broker is down.
pub(crate) const LOG_LEVEL_DEFAULT: &str = "info,openraft=error";

/// The log targets whose names are a single word.
const TARGETS: [&str; 10] = [
    "audit",
    "broker",
    "h2",
    "hyper",
    "openraft",
    "peers",
    "replication",
    "server",
    "tls",
    "tonic",
];

impl Kind for FilePath {
    type Value = PathBuf;

    fn parse(&self, text: &str) -> Result<PathBuf, String> {
        if text.is_empty() || text.contains('\0') {
            return Err(format!("it must be {}", self.bounds()));
        }
        // A shell expands these; a config file or an env file does not.
        let is_odd = text.starts_with(['~', '"', '\'', '$']) || text != text.trim();
        if is_odd && !Path::new(text).exists() {
            let reason = "`~`, `$`, quotes and blanks around it would become part of the name";
            return Err(format!("{reason}; it must be {}", self.bounds()));
        }
        Ok(PathBuf::from(text))
    }

    fn toml(&self, value: &PathBuf) -> String {
        quoted(&value.to_string_lossy())
    }

    fn bounds(&self) -> String {
        format!("the path of a {}, in UTF-8", self.0)
    }
}

impl Kind for Switch {
    type Value = bool;

    fn parse(&self, text: &str) -> Result<bool, String> {
        vocabulary::yes_or_no(text).ok_or_else(|| format!("it must be {}", self.bounds()))
    }

    fn toml(&self, value: &bool) -> String {
        value.to_string()
    }

    fn bounds(&self) -> String {
        "true or false".to_owned()
    }
}

impl<T: Copy + PartialEq + Sync> Kind for Words<T> {
    type Value = T;

    fn parse(&self, text: &str) -> Result<T, String> {
        let meant = (self.0.iter()).find(|(word, _)| vocabulary::names_choice(text, word));
        meant
            .map(|(_, value)| *value)
            .ok_or_else(|| format!("it must be {}", self.bounds()))
    }

    fn toml(&self, value: &T) -> String {
        let meant = self.0.iter().find(|(_, known)| known == value);
        quoted(meant.map_or("", |(word, _)| word))
    }

    fn bounds(&self) -> String {
        let words: Vec<_> = self.0.iter().map(|(word, _)| *word).collect();
        words.join(" or ")
    }
}

impl Kind for Name {
    type Value = String;

    fn parse(&self, text: &str) -> Result<String, String> {
        let text = text.trim();
        let is_printable = text.bytes().all(|byte| byte.is_ascii_graphic());
        if text.is_empty() || text.len() > self.bytes_max || !is_printable {
            return Err(format!("it must be {}", self.bounds()));
        }
        Ok(text.to_owned())
    }

    fn toml(&self, value: &String) -> String {
        quoted(value)
    }

    fn bounds(&self) -> String {
        format!(
            "a name of 1 to {} ASCII characters without blanks",
            self.bytes_max
        )
    }
}

const LEVELS: [&str; 5] = ["error", "warn", "info", "debug", "trace"];

impl Kind for Directives {
    type Value = String;

    fn parse(&self, text: &str) -> Result<String, String> {
        let mut directives: Vec<&str> = text
            .split(',')
            .map(str::trim)
            .filter(|directive| !directive.is_empty())
            .map(
                |directive| match directive.eq_ignore_ascii_case("warning") {
                    true => "warn",
                    false => directive,
                },
            )
            .collect();
        let is_level = |directive: &str| directive.parse::<LevelFilter>().is_ok();
        let has_level = directives.iter().copied().any(is_level);
        for &directive in &directives {
            // `tracing` would treat a misspelled level as a module and log nothing else.
            if !is_level(directive)
                && (!has_level || closest(directive, LEVELS).is_some())
                && !directive.contains(['=', ':', '_', '['])
                && !TARGETS.contains(&directive)
            {
                let bounds = self.bounds();
                return Err(format!("`{directive}` is not a level; it must be {bounds}"));
            }
        }
        if directives.is_empty() {
            return Err(format!("it must be {}", self.bounds()));
        }
        if !has_level {
            // Naming one module must not silence the others. The later of two directives for a module wins.
            directives.insert(0, LOG_LEVEL_DEFAULT);
        }
        let text = directives.join(",");
        match text.parse::<EnvFilter>() {
            Ok(_) => Ok(text),
            Err(error) => Err(format!("{error}; it must be {}", self.bounds())),
        }
    }

    fn toml(&self, value: &String) -> String {
        quoted(value)
    }

    fn bounds(&self) -> String {
        "error, warn, info, debug, trace or off, alone or per module: info,broker=debug".to_owned()
    }
}
