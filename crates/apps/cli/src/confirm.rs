//! Confirmation prompts for irreversible actions.

use std::io::{self, IsTerminal};

use cli_records::failure::CliError;

/// Asks on a terminal, unless `--yes` was given. Any other answer than yes fails with the message `otherwise`.
pub(crate) fn require_confirmation(
    yes: bool,
    question: &str,
    otherwise: &str,
) -> Result<(), CliError> {
    if !yes && io::stdin().is_terminal() && !is_confirmed(question)? {
        return Err(CliError::failed("NOT_CONFIRMED", otherwise));
    }
    Ok(())
}

/// Like [`require_confirmation`], for harm that the command's words do not ask for: a script needs `--yes`.
pub(crate) fn require_consent(yes: bool, question: &str, otherwise: &str) -> Result<(), CliError> {
    if !yes && !io::stdin().is_terminal() {
        let message = format!("{otherwise}; add --yes to go on without a terminal");
        return Err(CliError::failed("NOT_CONFIRMED", message));
    }
    require_confirmation(yes, question, otherwise)
}

/// Prompts on the terminal and returns whether the answer is yes.
pub(crate) fn is_confirmed(question: &str) -> Result<bool, CliError> {
    eprint!("{} [y/N] ", readable::visible_lines(question));
    let mut answer = String::new();
    io::stdin()
        .read_line(&mut answer)
        .map_err(|error| CliError::failed("INPUT", format!("cannot read the answer: {error}")))?;
    Ok(matches!(answer.trim(), "y" | "Y" | "yes"))
}
