//! Reads a file of definitions, however it was saved.

use std::path::Path;

use cli_records::failure::{CliError, ExitKind};
use cli_records::produce::input::InputReader;
use cli_records::produce::text::TextArgs;
use definitions::DefinitionsFile;
use model::text::decode;

const FILE_BYTES_MAX: usize = 256 << 20;

/// Reads a file, or stdin for `-`.
pub(super) async fn read(path: &Path) -> Result<DefinitionsFile, CliError> {
    let file = Some(path).filter(|path| path.as_os_str() != "-");
    let name = file.map_or_else(|| "stdin".to_owned(), |path| path.display().to_string());
    let mut input = InputReader::open(file, TextArgs::RAW)?;
    let unreadable = |error| CliError::failed("INPUT", format!("cannot read {name}: {error}"));
    let bytes = input.read_up_to(FILE_BYTES_MAX).await.map_err(unreadable)?;
    if bytes.len() > FILE_BYTES_MAX {
        let message = format!(
            "{name} has more than {} MiB; export one vhost at a time",
            FILE_BYTES_MAX >> 20
        );
        return Err(CliError::new(
            ExitKind::OverLimit,
            "FILE_TOO_LARGE",
            message,
        ));
    }
    parse(&bytes).map_err(|problem| {
        let message = format!(
            "{name} is not a file of RabbitMQ's definitions: {problem}; nothing was imported"
        );
        CliError::new(ExitKind::Refused, "INVALID_DEFINITIONS", message)
    })
}

fn parse(bytes: &[u8]) -> Result<DefinitionsFile, String> {
    definitions::parse(&decode(bytes).map_err(|error| error.to_string())?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_kind_of_file_is_refused_with_the_position_of_the_fault() {
        for (bytes, problem) in [
            (&b""[..], "line 1"),
            (b"{}", "it has no vhosts"),
            (
                b"{\"queues\": [\r\n{\"durable\": true}]}",
                "missing field `name` at line 2",
            ),
            (
                b"{\"queues\": [\n{\"name\": \"\xfc\"}]}",
                "line 2 is not UTF-8",
            ),
            (b"\xff\xfe{\0}", "line 1"),
        ] {
            let found = parse(bytes).err().unwrap();
            assert!(found.contains(problem), "{found}");
        }
    }
}
