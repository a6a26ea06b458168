//! What a user has in RabbitMQ's terms: an imported password, tags, and permissions in vhosts.
//!
//! They allow what RabbitMQ would, and nothing on topics or groups. A deny rule still wins.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::access::{
    AmqpResource, ImportedPassword, Operation, Resource, ResourceType, ScramCredential, UserName,
    UserTag,
};

use super::check::{check_count, check_credential, check_length};
use super::{AccessCounts, AccessRefusal, AccessState, NamePattern, UserExpectation};
use crate::limits::{AMQP_ACCOUNT_BYTES_MAX, AMQP_NAME_BYTES_MAX};

/// The name under which permissions know the default exchange.
const DEFAULT_EXCHANGE: &str = "amq.default";

/// What a tag or a permission counts beside its text.
const ENTRY_BYTES: usize = 64;

/// A user's part in RabbitMQ's terms. The default allows nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AmqpAccount {
    /// Whether an [`AmqpUserChange`] was the last to set or remove the user's password.
    pub is_imported: bool,
    /// The user's SCRAM credentials, if it has any, are of the same password.
    pub password: Option<ImportedPassword>,
    /// See [`UserTag`]. In the order given, which tools compare.
    pub tags: Vec<String>,
    /// By vhost.
    pub permissions: BTreeMap<String, VhostPatterns>,
}

/// The names of the queues and exchanges that a user may use in one vhost.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VhostPatterns {
    /// To create and delete.
    pub configure: NamePattern,
    /// To publish to an exchange, and to be the destination of a binding.
    pub write: NamePattern,
    /// To consume, to purge, and to be the source of a binding.
    pub read: NamePattern,
}

/// Creates or changes a user's [`AmqpAccount`].
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AmqpUserChange {
    pub name: UserName,
    pub expect: UserExpectation,
    /// Whether `password` replaces every password of the user.
    pub sets_password: bool,
    pub password: Option<ImportedPassword>,
    /// `None` keeps them.
    pub tags: Option<Vec<String>>,
    /// By vhost; `None` removes one.
    pub permissions: BTreeMap<String, Option<VhostPatterns>>,
}

impl AmqpUserChange {
    /// A change of nothing.
    pub fn new(name: UserName, expect: UserExpectation) -> Self {
        Self {
            name,
            expect,
            sets_password: false,
            password: None,
            tags: None,
            permissions: BTreeMap::new(),
        }
    }
}

impl AmqpAccount {
    /// Whether the user has none of this.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether it has this tag, or one that includes it.
    pub fn has_tag(&self, tag: UserTag) -> bool {
        self.tags.iter().any(|name| tag.is_given_by(name))
    }

    /// Whether it has the tag, and a permission in the vhost.
    pub fn has_tag_in(&self, tag: UserTag, vhost: &str) -> bool {
        self.has_tag(tag) && self.permissions.contains_key(vhost)
    }

    /// Whether it allows a request. Write on a queue means sending to it; see [`Self::allows_binding`].
    pub fn allows(&self, operation: Operation, resource: Resource<'_>) -> bool {
        match (resource.kind, operation) {
            (ResourceType::Cluster, Operation::Alter) => self.has_tag(UserTag::Administrator),
            (ResourceType::Cluster, Operation::Describe) => self.has_tag(UserTag::Monitoring),
            _ => {
                !self.is_empty()
                    && AmqpResource::of(resource).is_some_and(|it| self.allows_on(operation, &it))
            }
        }
    }

    /// Whether it allows a binding to this queue.
    pub fn allows_binding(&self, queue: Resource<'_>) -> bool {
        AmqpResource::of(queue).is_some_and(|queue| {
            let patterns = self.permissions.get(&*queue.vhost);
            patterns.is_some_and(|patterns| patterns.write.matches(queue.name))
        })
    }

    /// Whether it allows publishing to a vhost's default exchange.
    pub fn allows_sending(&self, vhost: &str) -> bool {
        let patterns = self.permissions.get(vhost);
        patterns.is_some_and(|patterns| patterns.write.matches(DEFAULT_EXCHANGE))
    }

    fn allows_on(&self, operation: Operation, resource: &AmqpResource<'_>) -> bool {
        let vhost = &*resource.vhost;
        if operation == Operation::Describe
            && (self.has_tag(UserTag::Monitoring) || self.has_tag_in(UserTag::Management, vhost))
        {
            return true;
        }
        let Some(patterns) = self.permissions.get(vhost) else {
            return false;
        };
        let name = match resource.name {
            "" if !resource.is_queue() => DEFAULT_EXCHANGE,
            name => name,
        };
        match operation {
            Operation::Create | Operation::Delete => patterns.configure.matches(name),
            Operation::Write if resource.is_queue() => self.allows_sending(vhost),
            Operation::Write => patterns.write.matches(name),
            Operation::Read => patterns.read.matches(name),
            Operation::Describe => patterns.all().iter().any(|pattern| pattern.matches(name)),
            _ => false,
        }
    }

    fn bytes(&self) -> usize {
        let permissions = self.permissions.iter().map(|(vhost, patterns)| {
            vhost.len()
                + patterns
                    .all()
                    .iter()
                    .map(|it| it.as_str().len())
                    .sum::<usize>()
        });
        let texts = permissions.chain(self.tags.iter().map(String::len));
        texts.map(|bytes| bytes + ENTRY_BYTES).sum()
    }
}

impl VhostPatterns {
    /// `configure`, `write` and `read`.
    pub fn all(&self) -> [&NamePattern; 3] {
        [&self.configure, &self.write, &self.read]
    }
}

impl AccessState {
    /// Whether a change would have an effect on this copy, or why it would be refused.
    pub fn would_change(mut self, change: &AmqpUserChange) -> Result<bool, AccessRefusal> {
        Ok(!self.put_amqp_user(change)?.is_zero())
    }

    /// Any change counts as one addition.
    pub(crate) fn put_amqp_user(
        &mut self,
        change: &AmqpUserChange,
    ) -> Result<AccessCounts, AccessRefusal> {
        let name = &change.name;
        for text in change
            .permissions
            .keys()
            .chain(change.tags.iter().flatten())
        {
            check_length("a tag or a vhost's name", text.len(), AMQP_NAME_BYTES_MAX)?;
        }
        let mut user = self.expected_user(name, change.expect)?;
        let account = Arc::make_mut(&mut user.amqp);
        let has_new_password =
            change.sets_password && !(account.is_imported && account.password == change.password);
        if has_new_password {
            (account.is_imported, account.password) = (true, change.password.clone());
            user.scram.clear();
            user.password_serial = self.next_version();
        }
        if let Some(tags) = &change.tags {
            account.tags.clone_from(tags);
        }
        for (vhost, patterns) in &change.permissions {
            match patterns {
                Some(patterns) => account.permissions.insert(vhost.clone(), patterns.clone()),
                None => account.permissions.remove(vhost),
            };
        }
        if self.user(name) == Some(&user) {
            return Ok(AccessCounts::default());
        }
        let others = self.users().filter(|(other, _)| *other != name);
        let bytes = user.amqp.bytes() + others.map(|(_, other)| other.amqp.bytes()).sum::<usize>();
        check_count(
            "bytes of permissions and tags",
            bytes,
            AMQP_ACCOUNT_BYTES_MAX,
        )?;
        Arc::make_mut(&mut self.users).insert(name.clone(), user);
        let removed = match has_new_password {
            true => self.delete_sessions_of(name),
            false => 0,
        };
        Ok(AccessCounts { added: 1, removed })
    }

    /// Does nothing if the password has changed since the login, or another login was first.
    pub(crate) fn add_scram(
        &mut self,
        name: &UserName,
        password_serial: u64,
        set: &[ScramCredential],
    ) -> Result<AccessCounts, AccessRefusal> {
        set.iter().try_for_each(check_credential)?;
        if !set.is_sorted_by(|one, next| one.mechanism < next.mechanism) {
            return Err(AccessRefusal::invalid(
                "give one credential for each mechanism, in their order",
            ));
        }
        let mut user = self.expected_user(name, UserExpectation::Existing)?;
        if user.password_serial != password_serial || user.only_imported_password().is_none() {
            return Ok(AccessCounts::default());
        }
        user.scram = set.to_vec();
        Arc::make_mut(&mut self.users).insert(name.clone(), user);
        Ok(AccessCounts {
            added: set.len(),
            removed: 0,
        })
    }
}
