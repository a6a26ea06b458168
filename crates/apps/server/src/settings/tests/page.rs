//! Generates `docs/reference/settings.md` from the table, and checks that the committed page is current.

use std::{env, fs};

use crate::settings::setting::AnySetting;
use crate::settings::table::ALL;

const PAGE: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../../docs/reference/settings.md"
);

/// If this variable is set, the test writes the page.
const REWRITE: &str = "STRAND_TEST_REWRITE";

const HEAD: &str = "\
# Settings

<!-- Generated from crates/apps/server/src/settings/table.rs. To rewrite it: STRAND_TEST_REWRITE=1 cargo test -p server --lib settings_page -->

`strand broker` needs no settings. Each has three names. In order of precedence:

1. a flag: `--cluster-name`
2. an environment variable: `STRAND_CLUSTER_NAME`
3. a key in the TOML file that `--config` or `STRAND_CONFIG` names: `cluster_name`

`strand broker --print-config` prints the effective settings and the source of each. An unknown setting is an error, and an
unknown `STRAND_*` variable is a warning. Both suggest the closest name.

Other pages explain [closed clusters](../operate/security.md), [your own certificates](../operate/security.md#your-own-certificates),
[logins by JWT](../operate/security.md#jwt), the [admin socket](../operate/security.md#lost-access) and [who gets the console](../operate/console.md#who-may-see-it).
The container image keeps the default of `amqp`, which is on loopback.

## Values

Settings, flags and topic configs share one syntax for values. An ambiguous value, such as `retention.ms=1M` or `1,000`, is
rejected with an explanation.

| kind | examples |
|---|---|
| size | `1000`, `64KiB`, `16MB`, `16 MB`, `1.5g`; every unit is a power of 1,024 |
| duration | `250ms`, `90min`, `1h30m`, `7 days`, `1w` |
| boolean | `true`, `True`, `yes`, `on`, `1` |
| choice | `JSON` for `json`, `page_cache` for `page-cache` |
| point in time | `2026-01-31T08:00:00Z`, `2026-01-31 08:00` (local time), `-1h`, seconds or milliseconds since 1970 |

## All settings

| key, flag, variable | default | meaning and values |
|---|---|---|
";

#[test]
fn the_settings_page_is_current() {
    let shown = ALL.iter().filter(|setting| !setting.is_hidden());
    let rows: String = shown.map(|setting| row(*setting)).collect();
    let current = format!("{HEAD}{rows}");
    if env::var_os(REWRITE).is_some() {
        fs::write(PAGE, &current).unwrap();
    }
    assert!(
        fs::read_to_string(PAGE).unwrap() == current,
        "docs/reference/settings.md is stale; run this test with {REWRITE}=1 to rewrite it"
    );
}

fn row(setting: &dyn AnySetting) -> String {
    let mut names = vec![
        setting.name().to_owned(),
        format!("--{}", setting.flag()),
        setting.variable(),
    ];
    names.extend(setting.variable_too().map(str::to_owned));
    let cells = [
        format!("`{}`", names.join("`<br>`")),
        setting.default().shown(),
        format!("{}<br>Values: {}.", setting.help(), setting.bounds()),
    ];
    let cells = cells.map(|cell| cell.replace('|', "\\|"));
    format!("| {} |\n", cells.join(" | "))
}
