//! Finds environment variables that look like misspelled settings.
//!
//! They cause a warning, not an error: other programs also set variables.

use model::spelling::closest;

use super::sources::CONFIG_FLAG;
use super::table::ALL;

/// One warning per variable that may have been meant as a setting.
pub(crate) fn warnings(names: impl Iterator<Item = String>) -> Vec<String> {
    names.filter_map(|name| warning(&name)).collect()
}

fn warning(name: &str) -> Option<String> {
    let lower = name.to_ascii_lowercase();
    let prefixes = ["strand_", "strandline_", "strand-", "strand."];
    let rest = prefixes.iter().find_map(|one| lower.strip_prefix(one))?;
    let known = ALL.iter().map(|setting| setting.name());
    // `server` and `profile` are settings of the CLI.
    let meant = closest(rest, known.chain([CONFIG_FLAG, "server", "profile"]));
    match meant.map(|meant| format!("STRAND_{}", meant.to_ascii_uppercase())) {
        Some(meant) if meant == name => None,
        _ if is_of_a_service(rest) => None,
        Some(meant) => Some(format!(
            "environment variable {name} is not a setting and has no effect; did you mean {meant}?"
        )),
        None => Some(format!(
            "environment variable {name} is not a setting and has no effect; `strand broker --help` lists them"
        )),
    }
}

/// Kubernetes sets such variables for every service of a namespace: `STRAND_PORT`, `STRANDLINE_SERVICE_HOST`.
fn is_of_a_service(name: &str) -> bool {
    name.ends_with("service_host")
        || name.contains("service_port")
        || name.contains("_tcp")
        || name == "port"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn near_misses_are_warned_of_with_the_name_meant() {
        for (name, meant) in [
            ("STRAND_DATAA", "STRAND_DATA?"),
            ("STRANDLINE_LOG_LEVEL", "STRAND_LOG_LEVEL?"),
            ("strand_cores", "STRAND_CORES?"),
            ("STRAND_ADVERTISED_KAFKA", "STRAND_ADVERTISE_KAFKA?"),
            ("STRAND_REPLICATION_FACTOR", "--help` lists them"),
        ] {
            let said = warning(name).unwrap();
            assert!(said.contains(name) && said.ends_with(meant), "{said}");
        }
    }

    #[test]
    fn settings_and_variables_of_others_are_not() {
        let names = "PATH STRAND STRAND_DATA STRAND_CONFIG STRAND_SERVER STRAND_PORT STRANDLINE_SERVICE_HOST \
                     STRAND_PROFILE STRANDLINE_PORT_7700_TCP_ADDR";
        let said = warnings(names.split_whitespace().map(str::to_owned));
        assert_eq!(said, Vec::<String>::new());
    }
}
