//! Options that every command accepts, in any position.

use clap::Args;
use cli_records::output::OutputFormat;

use super::parsers::{ServerAddresses, addresses};

#[derive(Clone, Debug, Args)]
pub(crate) struct GlobalArgs {
    /// Any broker of the cluster, or the path of an admin socket; with several addresses, the first reachable one is
    /// used [default: the profile's, else 127.0.0.1:7700]
    #[arg(
        long,
        visible_alias = "broker",
        global = true,
        env = "STRAND_SERVER",
        value_name = "HOST:PORT,..",
        value_parser = addresses,
        help_heading = "Global options"
    )]
    pub(crate) server: Option<ServerAddresses>,

    /// Addresses, CA and credentials: a file, or a name in ~/.config/strand/config.toml
    /// [default: that file's top level]
    #[arg(
        long,
        global = true,
        env = "STRAND_PROFILE",
        value_name = "NAME|FILE",
        help_heading = "Global options"
    )]
    pub(crate) profile: Option<String>,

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
