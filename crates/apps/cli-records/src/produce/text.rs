//! The option that keeps an input's bytes.

use clap::Args;

/// By default, input is read as editors save it: see [`model::text`]. Lines end at `\n` or `\r\n`.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct TextArgs {
    /// Keep the input's bytes: a byte order mark is data, and so is every \r
    #[arg(long)]
    pub(super) raw: bool,
}

impl TextArgs {
    /// As with `--raw`.
    pub const RAW: Self = Self { raw: true };
}
