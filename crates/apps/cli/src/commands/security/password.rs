//! Where a new password comes from: a file, stdin, a prompt or the random generator. Never a flag.

use std::fmt::Write;
use std::io::{self, IsTerminal, Read};
use std::path::PathBuf;

use clap::Args;
use cli_records::failure::CliError;
use model::text::decoding;
use ring::rand::{SecureRandom, SystemRandom};
use strandline_client::{Secret, SecretSource};

use super::secret_file::is_stdout;

/// More than any password that a broker accepts.
const STDIN_BYTES_MAX: u64 = 64 << 10;

#[derive(Debug, Args)]
pub(super) struct PasswordArgs {
    /// Read the password from a file, or with `-` from stdin [default: generate one]
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Ask for the password on the terminal
    #[arg(long, conflicts_with = "password_file")]
    ask_password: bool,
}

impl PasswordArgs {
    pub(super) fn is_generated(&self) -> bool {
        self.password_file.is_none() && !self.ask_password
    }

    pub(super) fn read(&self) -> Result<Secret, CliError> {
        let password = match &self.password_file {
            None if self.ask_password => asked(),
            None => generated(),
            Some(path) if is_stdout(path) && io::stdin().is_terminal() => asked(),
            Some(path) if is_stdout(path) => piped(),
            Some(path) => Ok(SecretSource::File(path.clone()).read()?),
        };
        let password = password.and_then(one_line);
        password.map_err(|error| CliError::failed("INPUT", format!("no password: {error}")))
    }
}

/// 192 random bits in hexadecimal, which needs no quoting anywhere.
fn generated() -> io::Result<Secret> {
    let mut bytes = [0_u8; 24];
    let filled = SystemRandom::new().fill(&mut bytes);
    filled.map_err(|_| io::Error::other("the system's random generator failed"))?;
    let mut text = String::new();
    for byte in bytes {
        // Writing to a string cannot fail.
        let _ = write!(text, "{byte:02x}");
    }
    Ok(Secret::new(text))
}

fn asked() -> io::Result<Secret> {
    let ask = |prompt: &str| {
        let hint = |error| format!("cannot ask on a terminal ({error}); use --password-file");
        rpassword::prompt_password(prompt).map_err(|error| io::Error::other(hint(error)))
    };
    let password = ask("Password: ")?;
    match password == ask("Repeat it: ")? {
        true => Ok(Secret::new(password)),
        false => Err(io::Error::other("the two entries differ")),
    }
}

fn piped() -> io::Result<Secret> {
    let text = io::read_to_string(decoding(io::stdin().take(STDIN_BYTES_MAX)))?;
    Ok(Secret::new(text.trim_end_matches(['\r', '\n'])))
}

fn one_line(password: Secret) -> io::Result<Secret> {
    if password.expose().is_empty() {
        return Err(io::Error::other("it is empty"));
    }
    if password.expose().contains(['\r', '\n', '\0']) {
        return Err(io::Error::other("it must be one line of text"));
    }
    if password.expose().trim() != password.expose() {
        let reason = "it begins or ends with a blank, which is easily missed; remove the blank";
        return Err(io::Error::other(reason));
    }
    Ok(password)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_passwords_have_192_bits_and_differ() {
        let password = generated().unwrap();
        assert_eq!(password.expose().len(), 48);
        assert_ne!(password, generated().unwrap());
    }

    #[test]
    fn a_password_file_holds_one_line() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |text: &str| {
            std::fs::write(file.path(), text).unwrap();
            let args = PasswordArgs {
                password_file: Some(file.path().to_owned()),
                ask_password: false,
            };
            args.read().ok()
        };
        assert_eq!(read("a b\r\n"), Some(Secret::new("a b")));
        assert_eq!((read("\n"), read("a\nb\n")), (None, None));
        assert_eq!((read("a \n"), read("\ta\n")), (None, None));
    }
}
