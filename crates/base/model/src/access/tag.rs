//! The tags of RabbitMQ's users that give rights. Others are stored without effect.

/// A tag that gives rights.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum UserTag {
    /// Alter on the cluster.
    Administrator,
    /// Describe on the cluster, and on every queue and exchange.
    Monitoring,
    /// Changes the policies of its vhosts.
    Policymaker,
    /// Describes the queues, exchanges and policies of its vhosts.
    Management,
    /// Publishes with any `user-id`.
    Impersonator,
}

impl UserTag {
    /// Whether the tag with this name is this one or includes it.
    pub fn is_given_by(self, name: &str) -> bool {
        match name {
            "administrator" => self != Self::Impersonator,
            "monitoring" => matches!(self, Self::Monitoring | Self::Management),
            "policymaker" => matches!(self, Self::Policymaker | Self::Management),
            "management" => self == Self::Management,
            "impersonator" => self == Self::Impersonator,
            _ => false,
        }
    }
}
