//! Decides which users and permissions come along. No user gets more than RabbitMQ gave it.

use std::collections::{BTreeMap, BTreeSet};

use base64::prelude::{BASE64_STANDARD, Engine};
use metadata::NamePattern;
use model::name::DEFAULT_VHOST;
use serde::Deserialize;
use serde_json::Value;
use strandline_client::{AmqpPassword, AmqpUserUpdate, Secret, UserName, VhostPermission};

use crate::file::words;
use crate::omissions::{ImportKind, ImportOmissions};
use crate::plan::label;

/// The patterns of a topic permission that restrict nothing.
const EVERY_KEY: [&str; 3] = [".*", "^.*", "^.*$"];

const GRANT_BY_HAND: &str = "grant what is needed with `strand security permission set`";

/// A user in a file of definitions, or in a request of the management API.
#[derive(Deserialize)]
pub struct ExportedUser {
    #[serde(default)]
    name: String,
    password: Option<String>,
    password_hash: Option<String>,
    #[serde(default)]
    tags: Value,
    #[serde(default)]
    limits: Value,
}

/// A permission, or with an exchange a topic permission.
#[derive(Deserialize)]
pub(crate) struct ExportedPermission {
    user: String,
    vhost: Option<String>,
    #[serde(default)]
    exchange: String,
    #[serde(default)]
    configure: String,
    write: String,
    read: String,
}

impl ExportedUser {
    /// Sets its tags, and its password if it has one or `is_new`.
    ///
    /// # Errors
    /// Why its hash is of no use.
    pub fn update(&self, is_new: bool) -> Result<AmqpUserUpdate, &'static str> {
        let mut update = AmqpUserUpdate::default();
        update.tags = Some(words(&self.tags));
        update.password = self
            .password()?
            .or(is_new.then_some(AmqpPassword::Hash(Vec::new())));
        Ok(update)
    }

    /// `None` if it says nothing about a password. The size of a hash tells its function.
    fn password(&self) -> Result<Option<AmqpPassword>, &'static str> {
        let hash = match (self.password.as_deref(), self.password_hash.as_deref()) {
            (None, None) => return Ok(None),
            (None | Some(""), hash) => BASE64_STANDARD.decode(hash.unwrap_or_default()),
            (Some(password), None | Some("")) => {
                return Ok(Some(AmqpPassword::Plain(Secret::new(password))));
            }
            (Some(_), Some(_)) => return Err("both a password and its hash are given"),
        };
        match hash {
            Ok(hash) if matches!(hash.len(), 0 | 36 | 68) => Ok(Some(AmqpPassword::Hash(hash))),
            Ok(hash) if hash.len() == 20 => Err("the hash is of MD5, which is too weak"),
            _ => Err("the hash is not the base64 of a salt and a SHA-256 or SHA-512"),
        }
    }
}

impl ExportedPermission {
    fn vhost(&self) -> &str {
        self.vhost.as_deref().unwrap_or(DEFAULT_VHOST)
    }

    /// Empties each pattern that cannot be matched here, or that RabbitMQ narrows by one of `of_topics`.
    fn narrowed(&self, of_topics: &[&Self], omissions: &mut ImportOmissions) -> VhostPermission {
        let mut kept = |right: &str, text: &str, keys: fn(&Self) -> &str| {
            let name = format!("{right} of {}", label(self.vhost(), &self.user));
            let mut narrowing = of_topics.iter().filter(|it| !EVERY_KEY.contains(&keys(it)));
            match NamePattern::new(text) {
                Ok(pattern) if !narrowing.any(|it| pattern.matches(&it.exchange)) => {
                    return text.to_owned();
                }
                Ok(_) => {
                    let reason = "rights here do not look at routing keys, so the whole pattern is left empty";
                    omissions.leave_out(ImportKind::TopicPermissions, name, reason, GRANT_BY_HAND);
                }
                Err(fault) => {
                    let reason = format!("the pattern is left empty: {fault}");
                    let remedy = "set a simpler one with `strand security permission set`, and `strand security deny` the exceptions";
                    omissions.leave_out(ImportKind::Permissions, name, &reason, remedy);
                }
            }
            String::new()
        };
        VhostPermission {
            vhost: self.vhost().to_owned(),
            configure: kept("configure", &self.configure, |_| ".*"),
            write: kept("write", &self.write, |it| &it.write),
            read: kept("read", &self.read, |it| &it.read),
        }
    }
}

/// The users of a file by name, each with its tags and permissions.
#[derive(Debug, Default)]
pub struct UserPlan {
    updates: BTreeMap<String, AmqpUserUpdate>,
    /// The vhosts of which the file has every permission.
    pub(crate) complete_in: BTreeSet<String>,
    is_of_one_vhost: bool,
    /// The file's users without a permission in that vhost.
    outsiders: Vec<String>,
}

impl UserPlan {
    /// With a `chosen` vhost, only the users that have a permission in it.
    pub(crate) fn of(
        users: &[ExportedUser],
        permissions: &[ExportedPermission],
        of_topics: &[ExportedPermission],
        chosen: Option<&str>,
        omissions: &mut ImportOmissions,
    ) -> Self {
        let mut narrowing = BTreeMap::<_, Vec<_>>::new();
        for entry in of_topics {
            narrowing
                .entry((&entry.user, entry.vhost()))
                .or_default()
                .push(entry);
        }
        let is_chosen = |vhost: &str| chosen.is_none_or(|chosen| chosen == vhost);
        let mut updates = BTreeMap::<_, AmqpUserUpdate>::new();
        for entry in permissions.iter().filter(|it| is_chosen(it.vhost())) {
            let of_topics = narrowing.get(&(&entry.user, entry.vhost()));
            let permission = entry.narrowed(of_topics.map_or(&[], Vec::as_slice), omissions);
            updates
                .entry(entry.user.clone())
                .or_default()
                .set_permissions
                .push(permission);
        }
        for (user, vhost) in narrowing.into_keys().filter(|(_, vhost)| is_chosen(vhost)) {
            let mut planned = updates
                .get(user)
                .into_iter()
                .flat_map(|it| &it.set_permissions);
            if !planned.any(|it| it.vhost == vhost) {
                let (reason, remedy) = (
                    "rights here do not look at routing keys",
                    "use an exchange for each right",
                );
                omissions.leave_out(
                    ImportKind::TopicPermissions,
                    label(vhost, user),
                    reason,
                    remedy,
                );
            }
        }
        let mut outsiders = Vec::new();
        for user in users {
            if chosen.is_some() && !updates.contains_key(&user.name) {
                outsiders.push(user.name.clone());
                continue;
            }
            let update = updates.entry(user.name.clone()).or_default();
            update.tags = Some(words(&user.tags));
            match user.password() {
                Ok(password) => update.password = password,
                Err(reason) => {
                    omissions.leave_out_user(
                        &user.name,
                        update,
                        reason,
                        "set its password again in RabbitMQ, and import a new export",
                    );
                    updates.remove(&user.name);
                }
            }
            if user
                .limits
                .as_object()
                .is_some_and(|limits| !limits.is_empty())
            {
                let reason = "a user has no limit of connections or channels";
                let remedy = "limit its rates with `strand security quota set`";
                omissions.leave_out(
                    ImportKind::Parameters,
                    format!("limits of {}", user.name),
                    reason,
                    remedy,
                );
            }
        }
        Self {
            updates,
            outsiders,
            complete_in: BTreeSet::new(),
            is_of_one_vhost: chosen.is_some(),
        }
    }

    /// Whether the file has neither users nor permissions.
    pub fn is_empty(&self) -> bool {
        self.updates.is_empty() && self.outsiders.is_empty()
    }

    /// Leaves out every user.
    pub fn abandon(self, reason: &str, remedy: &str, omissions: &mut ImportOmissions) {
        for (name, update) in self.updates {
            omissions.leave_out_user(&name, &update, reason, remedy);
        }
    }

    /// The changes to make. `existing` has each user of the cluster, and for an imported one its vhosts. Any other
    /// may be someone else, so it gets neither the file's password nor its rights.
    pub fn changes(
        self,
        existing: &BTreeMap<String, Option<Vec<String>>>,
        omissions: &mut ImportOmissions,
    ) -> Vec<(UserName, AmqpUserUpdate)> {
        let mut changes = Vec::new();
        for (name, mut update) in self.updates {
            let add = "create another with `strand security user add NAME`";
            let (reason, remedy) = match (UserName::new(&name), existing.get(&name)) {
                _ if name == "guest" => (
                    "RabbitMQ admits it only from its own machine".to_owned(),
                    add,
                ),
                (Err(error), _) => (error.to_string(), add),
                (_, Some(None)) => (
                    "a user of that name was created here, or got its password here".to_owned(),
                    GRANT_BY_HAND,
                ),
                (_, None) if update.tags.is_none() => (
                    "neither the file nor the cluster has the user".to_owned(),
                    add,
                ),
                (Ok(name), known) => {
                    if known.is_none() {
                        update
                            .password
                            .get_or_insert(AmqpPassword::Hash(Vec::new()));
                    }
                    if update.tags.is_some()
                        && let Some(Some(vhosts)) = known
                    {
                        let is_revoked = |vhost: &&String| {
                            self.complete_in.contains(*vhost)
                                && !update.set_permissions.iter().any(|it| it.vhost == **vhost)
                        };
                        update.clear_permissions =
                            vhosts.iter().filter(is_revoked).cloned().collect();
                    }
                    if self.is_of_one_vhost {
                        if known.is_some() {
                            let reason = "the user exists, and may have rights beyond this vhost";
                            let password = update.password.take().map(|_| ImportKind::Passwords);
                            let tags = update.tags.take().map(|_| ImportKind::Tags);
                            for kind in password.into_iter().chain(tags) {
                                omissions.leave_out(
                                    kind,
                                    name.to_string(),
                                    reason,
                                    "after a change, import the whole file",
                                );
                            }
                        }
                        confine(
                            name.as_str(),
                            update.tags.as_deref_mut().unwrap_or_default(),
                            omissions,
                        );
                    }
                    changes.push((name, update));
                    continue;
                }
            };
            omissions.leave_out_user(&name, &update, &reason, remedy);
        }
        for name in self.outsiders {
            let vhosts = existing.get(&name).into_iter().flatten().flatten();
            let mut update = AmqpUserUpdate::default();
            update
                .clear_permissions
                .extend(vhosts.filter(|it| self.complete_in.contains(*it)).cloned());
            if let Ok(name) = UserName::new(&name)
                && !update.clear_permissions.is_empty()
            {
                changes.push((name, update));
            }
        }
        changes
    }
}

/// Replaces each tag that reaches beyond a user's vhosts by the highest that does not.
fn confine(user: &str, tags: &mut [String], omissions: &mut ImportOmissions) {
    for tag in tags {
        let lesser = match tag.as_str() {
            "administrator" => "policymaker",
            "monitoring" => "management",
            _ => continue,
        };
        let reason = "the import of one vhost gives no right on the whole cluster";
        omissions.leave_out(
            ImportKind::Tags,
            format!("{tag} of {user}"),
            reason,
            "set it with `strand security user tags`",
        );
        lesser.clone_into(tag);
    }
}

impl ImportOmissions {
    /// Notes a user with its permissions.
    pub fn leave_out_user(
        &mut self,
        name: &str,
        update: &AmqpUserUpdate,
        reason: &str,
        remedy: &str,
    ) {
        self.leave_out(ImportKind::Users, name.to_owned(), reason, remedy);
        for permission in &update.set_permissions {
            self.leave_out(
                ImportKind::Permissions,
                label(&permission.vhost, name),
                "their user is not imported",
                remedy,
            );
        }
    }
}
