//! The flags that name queues and exchanges in access rules.

use clap::Args;
use model::access::AmqpResource;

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
        if self.vhost.is_some() && self.queues.is_empty() && self.exchanges.is_empty() {
            return Err(
                "--vhost needs --queue or --exchange: topics and groups have no vhost".to_owned(),
            );
        }
        let vhost = self.vhost.as_deref().unwrap_or_default();
        let named = |noun| move |name: &String| AmqpResource::topic_name(vhost, noun, name);
        let queues = self.queues.iter().map(named("queue"));
        let exchanges = self.exchanges.iter().map(named("exchange"));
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
