//! The names of queues and exchanges, qualified by their virtual host.

use std::fmt;
use std::sync::Arc;

use model::access::AmqpResource;
use serde::{Deserialize, Serialize};

pub use model::name::DEFAULT_VHOST;

macro_rules! path {
    ($(#[$doc:meta])* $name:ident, $noun:literal) => {
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $name {
            /// The virtual host.
            pub vhost: Arc<str>,
            /// The name within it.
            pub name: Arc<str>,
        }

        impl $name {
            /// The path, unchecked: a declaration checks it.
            pub fn new(vhost: impl Into<Arc<str>>, name: impl Into<Arc<str>>) -> Self {
                Self { vhost: vhost.into(), name: name.into() }
            }

            /// The name that access rules match. No topic can have it.
            pub fn resource_name(&self) -> String {
                AmqpResource::topic_name(&self.vhost, $noun, &self.name)
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{} '{}' in vhost '{}'", $noun, self.name, self.vhost)
            }
        }
    };
}

path! {
    /// A queue's name. Its resource is `/queues/NAME`, or `/vhosts/VHOST/queues/NAME` outside the default vhost.
    QueuePath, "queue"
}

path! {
    /// An exchange's name; the default exchange's is empty. Its resource is `/exchanges/NAME`, or
    /// `/vhosts/VHOST/exchanges/NAME` outside the default vhost.
    ExchangePath, "exchange"
}

impl QueuePath {
    /// The queue through which a share group reads a topic.
    pub fn of_share_group(group: &str, topic: &str) -> Self {
        Self::new(DEFAULT_VHOST, format!("{group}:{topic}"))
    }
}
