//! `strand`: the broker and its command-line tools in one program.
//!
//! `arguments` defines the command line, `commands` has one module per command, and `output` and `failure`
//! print results and errors.

mod amqp_table;
mod arguments;
mod commands;
mod confirm;
mod failure;
mod output;
mod progress;
mod queue_rights;
mod retry;
mod session;
mod signals;
mod stats;
mod target;
mod waiting;

use std::process::ExitCode;

/// Runs the command that the process's arguments name.
pub fn run() -> ExitCode {
    match arguments::parse() {
        Ok(cli) => {
            let format = cli.global.format();
            match commands::run(cli) {
                Ok(()) => ExitCode::SUCCESS,
                Err(failure) => failure.report(format),
            }
        }
        Err(code) => code,
    }
}
