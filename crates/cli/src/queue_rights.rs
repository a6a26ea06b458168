//! Queues and exchanges in access rules. Each counts as a topic whose name no real topic can have: `/queues/NAME` or
//! `/exchanges/NAME`, after `/vhosts/VHOST` outside the default vhost. In `VHOST`, `%` and `/` are percent-encoded.

use clap::Args;

#[derive(Debug, Default, Args)]
pub(crate) struct QueueResourceArgs {
    /// A queue, instead of TYPE and NAME; in a rule also a prefix as in 'mail-*', or '*'
    #[arg(long = "queue", value_name = "NAME", allow_hyphen_values = true)]
    queues: Vec<String>,
    /// An exchange, likewise
    #[arg(long = "exchange", value_name = "NAME", allow_hyphen_values = true)]
    exchanges: Vec<String>,
    /// The vhost of --queue and --exchange [default: /]
    #[arg(long, value_name = "NAME", allow_hyphen_values = true)]
    vhost: Option<String>,
}

impl QueueResourceArgs {
    /// The topic names that stand for the queues and exchanges.
    pub(crate) fn resource_names(&self) -> Result<Vec<String>, String> {
        let prefix = match self.vhost.as_deref() {
            Some(_) if self.queues.is_empty() && self.exchanges.is_empty() => {
                return Err(
                    "--vhost needs --queue or --exchange: topics and groups have no vhost"
                        .to_owned(),
                );
            }
            None | Some("" | "/") => String::new(),
            Some(vhost) => format!("/vhosts/{}", vhost.replace('%', "%25").replace('/', "%2F")),
        };
        let queues = self
            .queues
            .iter()
            .map(|name| format!("{prefix}/queues/{name}"));
        let exchanges = self
            .exchanges
            .iter()
            .map(|name| format!("{prefix}/exchanges/{name}"));
        Ok(queues.chain(exchanges).collect())
    }
}

/// Rewrites a broker's `strand security … topic /queues/mail` with `--queue` or `--exchange`. `None` for other commands.
pub(crate) fn reworded_remedy(remedy: &str) -> Option<String> {
    // After a quote, `topic` may be part of a name.
    let (command, word) = remedy
        .split_once(" topic ")
        .filter(|(command, _)| !command.contains('\''))?;
    let (quote, path) = match word.strip_prefix('\'') {
        Some(quoted) => ("'", quoted.strip_suffix('\'')?),
        None => ("", word),
    };
    let (vhost, path) = match path.strip_prefix("/vhosts/") {
        Some(rest) => {
            let (vhost, path) = rest.split_once('/')?;
            let vhost = vhost.replace("%2F", "/").replace("%25", "%");
            (format!(" --vhost {quote}{vhost}{quote}"), path)
        }
        None => (String::new(), path.strip_prefix('/')?),
    };
    let (option, name) = match path.split_once('/')? {
        ("queues", name) => ("--queue", name),
        ("exchanges", name) => ("--exchange", name),
        _ => return None,
    };
    let quote = if name.is_empty() { "'" } else { quote };
    Some(format!("{command} {option} {quote}{name}{quote}{vhost}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vhost_cannot_pose_as_part_of_a_name() {
        let names = |vhost: &str| {
            let args = QueueResourceArgs {
                queues: vec!["q*".to_owned()],
                exchanges: vec![String::new()],
                vhost: Some(vhost.to_owned()),
            };
            args.resource_names().unwrap()
        };
        assert_eq!(names("/"), ["/queues/q*", "/exchanges/"]);
        assert_eq!(
            names("a/%"),
            ["/vhosts/a%2F%25/queues/q*", "/vhosts/a%2F%25/exchanges/"]
        );
    }

    #[test]
    fn a_remedy_keeps_its_meaning_and_its_quoting() {
        for (resource, reworded) in [
            ("topic /queues/a/b", Some("--queue a/b")),
            ("topic /exchanges/", Some("--exchange ''")),
            (
                r"topic '/vhosts/a%2F%252F/queues/it'\''s*'",
                Some(r"--queue 'it'\''s*' --vhost 'a/%2F'"),
            ),
            ("topic orders", None),
            ("topic '/vhosts/eu/*'", None),
            ("group 'a topic /queues/b'", None),
        ] {
            let command = |words: &str| format!("strand security allow app read {words}");
            let found = reworded_remedy(&command(resource));
            assert_eq!(found, reworded.map(command), "{resource}");
        }
    }
}
