//! Options that every command accepts, in any position.

use clap::{Args, ValueEnum};

use super::parsers::{ServerAddresses, addresses};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum OutputFormat {
    /// Human-readable text
    Table,
    /// One JSON value, or one per line
    Json,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct GlobalArgs {
    /// Any broker of the cluster; with several addresses, the first reachable one is used
    #[arg(
        long,
        visible_alias = "broker",
        global = true,
        env = "STRAND_SERVER",
        default_value = "127.0.0.1:7700",
        value_name = "HOST:PORT,..",
        value_parser = addresses,
        help_heading = "Global options"
    )]
    pub(crate) server: ServerAddresses,

    /// Output format of results and errors
    #[arg(
        long,
        global = true,
        value_enum,
        ignore_case = true,
        default_value_t = OutputFormat::Table,
        value_name = "FORMAT",
        help_heading = "Global options"
    )]
    output: OutputFormat,

    /// Short for `--output json`
    #[arg(long, global = true, help_heading = "Global options")]
    json: bool,
}

impl GlobalArgs {
    pub(crate) fn format(&self) -> OutputFormat {
        if self.json {
            OutputFormat::Json
        } else {
            self.output
        }
    }
}
