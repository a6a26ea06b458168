//! Confirmation prompts for irreversible actions.

use std::io;

use crate::failure::{CliError, ExitKind};

/// Prompts on the terminal and returns whether the answer is yes.
pub(crate) fn is_confirmed(question: &str) -> Result<bool, CliError> {
    eprint!("{question} [y/N] ");
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).map_err(|error| {
        CliError::new(
            ExitKind::Failed,
            "INPUT",
            format!("cannot read the answer: {error}"),
        )
    })?;
    Ok(matches!(answer.trim(), "y" | "Y" | "yes"))
}
