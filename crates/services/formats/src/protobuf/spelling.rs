//! Parses a file's text, also in the spellings that protoc takes and the parser does not.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use prost_reflect::prost_types::FileDescriptorProto;
use protox::file::File;
use regex::{Captures, Regex};

use crate::Misfit;

/// Comments and strings come first, so that nothing within them matches.
const SPELLINGS: &str = r#"(?x)
    //.* | /\*(?s:.)*?\*/ | "(?:\\.|[^"\\])*" | '(?:\\.|[^'\\])*'
    | (?<ranges> \b extensions \s+ (?:[\w\s,]*,\s*)? ) (?<number> [0-9]\w* ) (?<options> \s* \[ )
    | (?<message_set> \b extensions \s [\w\s,]* to \s+ ) 2147483646 \b
    | (?<minus> = \s* - \s* ) (?<word> inf | nan ) \b
    | = \s* -? \s* (?<whole> [1-9][0-9]{19,} [.eE]? )"#;

/// In an option's value, whose tokens the parser has joined with spaces: a string, a list, or the name of an extension.
static BRACKETS: LazyLock<Result<Regex, regex::Error>> =
    LazyLock::new(|| Regex::new(r#""(?:\\.|[^"\\])*"|: \[|\[ ([A-Za-z0-9_. ]+) \]"#));

pub(super) fn parse(name: &str, text: &str) -> Result<FileDescriptorProto, Misfit> {
    let parsed = match File::from_source(name, text) {
        Ok(file) => Ok(file),
        Err(_) => File::from_source(name, &respelled(text)?),
    };
    parsed.map(Into::into).map_err(super::files::invalid)
}

/// protoc also takes the end of an extension's name in an option's value. An end that several have stays an error.
pub(super) fn with_full_names(value: &str, extensions: &BTreeSet<String>) -> String {
    let complete = |found: &Captures<'_>| {
        let name = found.get(1)?.as_str().replace(' ', "");
        let end = format!(".{name}");
        let mut candidates = extensions.iter().filter(|it| it.ends_with(&end));
        let full = candidates.next().filter(|_| !extensions.contains(&name))?;
        candidates.next().is_none().then(|| format!("[{full}]"))
    };
    let Ok(brackets) = &*BRACKETS else {
        return value.to_owned();
    };
    let replace = |found: &Captures<'_>| complete(found).unwrap_or_else(|| found[0].to_owned());
    brackets.replace_all(value, replace).into_owned()
}

/// Each line keeps its number.
fn respelled(text: &str) -> Result<String, Misfit> {
    let spellings = Regex::new(SPELLINGS).map_err(Misfit::new)?;
    let respell = |found: &Captures<'_>| {
        let group = |name| found.name(name).map_or("", |it| it.as_str());
        let (number, whole) = (group("number"), group("whole"));
        match group("word") {
            "inf" => format!("{}1e999", group("minus")),
            "nan" => found[0].replace('-', " "),
            _ if !number.is_empty() => {
                [group("ranges"), number, " to ", number, group("options")].concat()
            }
            _ if !group("message_set").is_empty() => format!("{}max", group("message_set")),
            _ if whole.parse::<u64>().is_err() && whole.ends_with(char::is_numeric) => {
                format!("{}.0", &found[0])
            }
            _ => found[0].to_owned(),
        }
    };
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    Ok(spellings.replace_all(text, respell).into_owned())
}
