//! `strand`: the broker and its command-line tools in one program.
//!
//! `arguments` defines the command line, and `commands` has one module per command. A release build does not optimise this
//! crate, so the commands that move records in bulk are in `cli_records`, with the code that prints results and errors.

mod amqp_table;
mod arguments;
mod commands;
mod confirm;
#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod name_lookup;
mod queue_rights;
mod stats;
mod target;
mod waiting;

use std::process::ExitCode;

/// Runs the command that the process's arguments name.
pub fn run() -> ExitCode {
    if std::env::args_os()
        .nth(1)
        .is_some_and(|word| word == server::WORKER_COMMAND)
    {
        let limits = std::env::args_os()
            .skip(2)
            .map(|it| it.to_string_lossy().into_owned());
        return server::serve_as_worker(&Vec::from_iter(limits));
    }
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    name_lookup::avoid_modules_if_static();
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
