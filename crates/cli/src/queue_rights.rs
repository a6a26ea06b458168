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
}
