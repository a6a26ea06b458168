//! Queues and exchanges in rules. Each counts as a topic whose name no real topic can have: `/queues/NAME` or
//! `/exchanges/NAME`, after `/vhosts/VHOST` outside the default vhost. In `VHOST`, `%` and `/` are percent-encoded.

use std::borrow::Cow;

use super::{Resource, ResourceType};
use crate::name::DEFAULT_VHOST;

/// A queue or an exchange.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AmqpResource<'a> {
    /// Its virtual host.
    pub vhost: Cow<'a, str>,
    /// `queue` or `exchange`.
    pub noun: &'static str,
    /// Its name; empty for the default exchange.
    pub name: &'a str,
}

impl<'a> AmqpResource<'a> {
    /// The topic that stands for a `queue` or an `exchange`. An empty vhost is the default one.
    pub fn topic_name(vhost: &str, noun: &str, name: &str) -> String {
        match vhost {
            "" | DEFAULT_VHOST => ["/", noun, "s/", name].concat(),
            _ => ["/vhosts/", &encoded(vhost), "/", noun, "s/", name].concat(),
        }
    }

    /// Reverses [`Self::topic_name`]. `None` for a name that it never returns.
    pub fn of(resource: Resource<'a>) -> Option<Self> {
        let path = resource.name.strip_prefix('/');
        let path = path.filter(|_| resource.kind == ResourceType::Topic)?;
        let (vhost, path) = match path.strip_prefix("vhosts/") {
            Some(rest) => {
                let (given, path) = rest.split_once('/')?;
                let vhost = given.replace("%2F", "/").replace("%25", "%");
                if encoded(&vhost) != given || vhost.is_empty() || vhost == DEFAULT_VHOST {
                    return None;
                }
                (vhost.into(), path)
            }
            None => (DEFAULT_VHOST.into(), path),
        };
        let (noun, name) = match path.split_once('/')? {
            ("queues", name) => ("queue", name),
            ("exchanges", name) => ("exchange", name),
            _ => return None,
        };
        Some(Self { vhost, noun, name })
    }

    /// Whether it is a queue.
    pub fn is_queue(&self) -> bool {
        self.noun == "queue"
    }

    /// Its vhost, unless that is the default one.
    pub fn other_vhost(&self) -> Option<&str> {
        Some(&*self.vhost).filter(|vhost| *vhost != DEFAULT_VHOST)
    }
}

fn encoded(vhost: &str) -> String {
    vhost.replace('%', "%25").replace('/', "%2F")
}
