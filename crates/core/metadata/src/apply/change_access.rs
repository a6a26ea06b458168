//! Changes users, tokens, rules and quotas, and closes or opens the cluster.

use crate::access::{AccessChange, AccessCounts, AccessRefusal, AccessState};
use crate::command::FormCluster;
use crate::outcome::{CommandOutcome, CommandReply, Effect};
use crate::refusal::MetadataRefusal;
use crate::state::ClusterState;

impl ClusterState {
    pub(super) fn form_closed_cluster(
        &mut self,
        command: &FormCluster,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        let was_formed = self.formed.is_some();
        let mut outcome = self.form_cluster(command)?;
        if !was_formed {
            self.access = Some(AccessState {
                is_closed: true,
                version: 1,
                ..AccessState::default()
            });
            outcome.effects.push(Effect::AccessChanged);
        }
        Ok(outcome)
    }

    /// The first accepted change creates the access state even if it adds nothing: the log now needs the newer format.
    pub(super) fn change_access(
        &mut self,
        change: &AccessChange,
    ) -> Result<CommandOutcome, MetadataRefusal> {
        self.formed()?;
        let is_first = self.access.is_none();
        let access = self.access.get_or_insert_default();
        let counts = match apply_change(access, change) {
            Ok(counts) => counts,
            Err(refusal) => {
                if is_first {
                    self.access = None;
                }
                return Err(MetadataRefusal::Access(refusal));
            }
        };
        let answer = CommandReply::AccessChanged {
            added: counts.added as u64,
            removed: counts.removed as u64,
        };
        if counts.is_zero() && !is_first {
            return Ok(CommandOutcome::unchanged(answer));
        }
        access.version = access.next_version();
        Ok(CommandOutcome::changed(answer, Effect::AccessChanged))
    }
}

fn apply_change(
    access: &mut AccessState,
    change: &AccessChange,
) -> Result<AccessCounts, AccessRefusal> {
    match change {
        AccessChange::SetClosed(is_closed) => {
            let added = usize::from(access.is_closed != *is_closed);
            access.is_closed = *is_closed;
            Ok(AccessCounts { added, removed: 0 })
        }
        AccessChange::PutUser(user) => access.put_user(user),
        AccessChange::PutAmqpUser(user) => access.put_amqp_user(user),
        AccessChange::AddScram {
            name,
            password_serial,
            set,
        } => access.add_scram(name, *password_serial, set),
        AccessChange::DeleteUser(name) => access.delete_user(name),
        AccessChange::CreateToken(token) => access.create_token(token),
        AccessChange::CreateSession {
            token,
            password_serial,
        } => access.create_session(token, *password_serial),
        AccessChange::DeleteToken(id) => access.delete_token(*id),
        AccessChange::UpdateRules { add, remove } => access.update_rules(add, remove),
        AccessChange::UpdateQuotas(changes) => access.update_quotas(changes),
    }
}
