//! Sessions: tokens that a user gets for a password, and that end with it.

use std::sync::Arc;

use model::access::{TokenId, UserName};

use super::{AccessCounts, AccessRefusal, AccessState, TokenRecord};
use crate::limits::SESSIONS_PER_USER_MAX;

impl AccessState {
    /// Whether a token is a session.
    pub fn is_session(&self, token: &TokenRecord) -> bool {
        self.sessions_of(&token.user).contains(&token.id())
    }

    pub(crate) fn create_session(
        &mut self,
        token: &TokenRecord,
        password_serial: u64,
    ) -> Result<AccessCounts, AccessRefusal> {
        let user = &token.user;
        let record = self.user(user);
        if record.is_some_and(|record| record.password_serial != password_serial) {
            return Err(AccessRefusal::invalid(format!(
                "the password of user `{user}` has changed; log in again"
            )));
        }
        if !self.check_new_token(token)? {
            return Ok(AccessCounts::default());
        }
        let expired = self.tokens.expired_before(token.created);
        let mut removed = self.remove_tokens(&expired);
        if let own @ [oldest, ..] = self.sessions_of(user)
            && own.len() >= SESSIONS_PER_USER_MAX
        {
            let oldest = *oldest;
            removed += self.remove_tokens(&[oldest]);
        }
        Arc::make_mut(&mut self.tokens).insert(token.clone());
        let sessions = Arc::make_mut(self.sessions.get_or_insert_default());
        sessions.entry(user.clone()).or_default().push(token.id());
        Ok(AccessCounts { added: 1, removed })
    }

    pub(super) fn delete_sessions_of(&mut self, user: &UserName) -> usize {
        let own = self.sessions_of(user).to_vec();
        self.remove_tokens(&own)
    }

    /// Removes the mark of a deleted token, if it was a session.
    pub(super) fn unmark_session(&mut self, token: &TokenRecord) {
        if self.is_session(token)
            && let Some(sessions) = self.sessions.as_mut().map(Arc::make_mut)
            && let Some(own) = sessions.get_mut(&token.user)
        {
            own.retain(|id| *id != token.id());
            if own.is_empty() {
                sessions.remove(&token.user);
            }
        }
    }

    pub(super) fn session_count(&self) -> usize {
        let users = self.sessions.iter().flat_map(|sessions| sessions.values());
        users.map(Vec::len).sum()
    }

    /// Whether each listed user has 1 to the maximum of sessions, all distinct tokens of that user.
    pub(super) fn are_sessions_valid(&self) -> bool {
        let mut users = self.sessions.iter().flat_map(|sessions| sessions.iter());
        users.all(|(user, own)| {
            let is_valid = |id: &TokenId| {
                self.token(*id).is_some_and(|token| token.user == *user)
                    && own.iter().filter(|other| *other == id).count() == 1
            };
            (1..=SESSIONS_PER_USER_MAX).contains(&own.len()) && own.iter().all(is_valid)
        })
    }

    fn sessions_of(&self, user: &UserName) -> &[TokenId] {
        let own = (self.sessions.as_ref()).and_then(|sessions| sessions.get(user));
        own.map(Vec::as_slice).unwrap_or_default()
    }
}
