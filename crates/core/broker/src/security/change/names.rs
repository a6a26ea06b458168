//! Refuses a new rule, user, role or quota whose name would not match what its author intends. Entries that are already
//! stored can still be removed.
//!
//! The proposer makes this check, and not the state machine, so that stored commands replay with the same result.

use metadata::{AccessChange, AccessRefusal};
use model::access::{
    AccessRule, AmqpResource, Grantee, PatternType, QuotaName, Resource, UserName,
};

use crate::Broker;

impl Broker {
    /// Checks that a rule can match the clients and resources that it seems to name.
    ///
    /// # Errors
    /// [`AccessRefusal::Invalid`], with the remedy.
    pub fn check_new_rule(&self, rule: &AccessRule) -> Result<(), AccessRefusal> {
        metadata::check_rule(rule)?;
        match &rule.grantee {
            Grantee::User(user) => {
                self.check_user_name(user)?;
                refuse_for(self.why_not_a_user(user))?;
            }
            Grantee::Role(role) => check_edges("role", role.as_str())?,
            Grantee::Everyone | Grantee::Anonymous => {}
        }
        refuse_for(rule.flaw_of_name_or_host())?;
        let kind = rule.resource_type;
        let name = rule.name.as_str();
        let queueing = AmqpResource::of(Resource { kind, name });
        let (noun, name) = queueing.map_or((kind.as_str(), name), |it| (it.noun, it.name));
        match rule.pattern {
            PatternType::Literal => check_edges(noun, name),
            // A prefix may end in a blank that is inside the names.
            PatternType::Prefixed => check_edges(noun, name.trim_end()),
        }
    }

    pub(in crate::security) fn check_user_name(
        &self,
        name: &UserName,
    ) -> Result<(), AccessRefusal> {
        match self.user(name) {
            Some(_) => Ok(()),
            None => check_edges("user", name.as_str()),
        }
    }

    pub(super) fn check_names(&self, change: &AccessChange) -> Result<(), AccessRefusal> {
        match change {
            AccessChange::UpdateRules { add, .. } => {
                add.iter().try_for_each(|rule| self.check_new_rule(rule))
            }
            AccessChange::PutUser(change) => {
                self.check_user_name(&change.name)?;
                (change.add_roles.iter()).try_for_each(|role| check_edges("role", role.as_str()))
            }
            AccessChange::PutAmqpUser(change) => self.check_user_name(&change.name),
            AccessChange::UpdateQuotas(changes) => {
                for change in changes.iter().filter(|change| change.rate.is_some()) {
                    if let Some(QuotaName::Named(name)) = &change.entity.user
                        && let Ok(user) = UserName::new(name)
                    {
                        self.check_user_name(&user)?;
                    }
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}

/// Refuses a name that begins or ends with an invisible character, because it looks like a different name.
fn check_edges(noun: &str, name: &str) -> Result<(), AccessRefusal> {
    let is_invisible = |c: char| {
        c.is_whitespace() || matches!(c, '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
    };
    let visible = name.trim_matches(is_invisible);
    refuse_for((visible != name).then(|| {
        format!(
            "the {noun} name {name:?} begins or ends with a blank or an invisible character, and is not \
             {visible:?}; remove that character"
        )
    }))
}

fn refuse_for(reason: Option<String>) -> Result<(), AccessRefusal> {
    reason.map_or(Ok(()), |reason| Err(AccessRefusal::Invalid { reason }))
}
