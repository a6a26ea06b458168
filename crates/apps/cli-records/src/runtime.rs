//! Runs a command that talks to a broker.

use futures_util::future::LocalBoxFuture;
use tokio::runtime::Builder;

use crate::failure::CliError;

/// A command's future. It is boxed so that this crate compiles its body, and unlike that of `#[boxed]` it need not be `Send`.
pub type CommandFuture<'a> = LocalBoxFuture<'a, Result<(), CliError>>;

/// Runs a command on a single-threaded runtime, to avoid handoffs between threads. This function is not generic, so that the
/// scheduler's loop is optimised.
pub fn block_on(command: CommandFuture<'_>) -> Result<(), CliError> {
    let runtime = Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| CliError::failed("NO_RUNTIME", format!("cannot start: {error}")))?;
    let outcome = runtime.block_on(command);
    // A thread blocked on stdin must not delay the exit.
    runtime.shutdown_background();
    outcome
}
