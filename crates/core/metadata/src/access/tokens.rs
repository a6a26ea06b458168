//! Tokens, stored as digests.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use model::Timestamp;
use model::access::{TokenId, UserName};

use super::check::check_count;
use super::{AccessCounts, AccessRefusal, AccessState};
use crate::limits::TOKENS_MAX;

/// A token without its secret. `Debug` shows the id in place of the digest.
#[allow(missing_docs)]
#[derive(Clone, PartialEq, Eq)]
pub struct TokenRecord {
    /// SHA-256 of the token's text.
    pub digest: [u8; 32],
    pub user: UserName,
    pub created: Timestamp,
    pub expires: Option<Timestamp>,
}

impl TokenRecord {
    /// The id under which the token is stored and listed.
    pub fn id(&self) -> TokenId {
        TokenId::of_digest(&self.digest)
    }
}

impl fmt::Debug for TokenRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenRecord")
            .field("id", &self.id())
            .field("user", &self.user)
            .field("created", &self.created)
            .field("expires", &self.expires)
            .finish_non_exhaustive()
    }
}

#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct TokenTable {
    by_id: BTreeMap<TokenId, TokenRecord>,
    /// Derived from `by_id`: the tokens that expire.
    by_expiry: BTreeSet<(Timestamp, TokenId)>,
}

impl TokenTable {
    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    pub(crate) fn get(&self, id: TokenId) -> Option<&TokenRecord> {
        self.by_id.get(&id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &TokenRecord> {
        self.by_id.values()
    }

    /// The token's id must be unused.
    pub(crate) fn insert(&mut self, token: TokenRecord) {
        if let Some(expires) = token.expires {
            self.by_expiry.insert((expires, token.id()));
        }
        self.by_id.insert(token.id(), token);
    }

    pub(super) fn expired_before(&self, time: Timestamp) -> Vec<TokenId> {
        let expired = self.by_expiry.range(..(time, TokenId(0)));
        expired.map(|(_, id)| *id).collect()
    }

    fn remove(&mut self, id: TokenId) -> Option<TokenRecord> {
        let token = self.by_id.remove(&id)?;
        if let Some(expires) = token.expires {
            self.by_expiry.remove(&(expires, id));
        }
        Some(token)
    }
}

impl AccessState {
    pub(crate) fn create_token(
        &mut self,
        token: &TokenRecord,
    ) -> Result<AccessCounts, AccessRefusal> {
        if !self.check_new_token(token)? {
            return Ok(AccessCounts::default());
        }
        let expired = self.tokens.expired_before(token.created);
        let records = expired.iter().filter_map(|id| self.token(*id));
        let freed = records.filter(|old| !self.is_session(old)).count();
        let kept = self.tokens.len() - self.session_count() - freed;
        check_count("tokens", kept + 1, TOKENS_MAX)?;
        let removed = self.remove_tokens(&expired);
        Arc::make_mut(&mut self.tokens).insert(token.clone());
        Ok(AccessCounts { added: 1, removed })
    }

    /// Checks that a token can be stored. `Ok(false)`: it is stored already.
    pub(super) fn check_new_token(&self, token: &TokenRecord) -> Result<bool, AccessRefusal> {
        if self.user(&token.user).is_none() {
            return Err(AccessRefusal::UnknownUser(token.user.clone()));
        }
        if token.expires.is_some_and(|expires| expires < token.created) {
            return Err(AccessRefusal::invalid(
                "a token cannot expire before it is created; give it a longer lifetime",
            ));
        }
        match self.token(token.id()) {
            None => Ok(true),
            Some(known) if known == token => Ok(false),
            Some(known) => Err(AccessRefusal::invalid(format!(
                "another token has the id {}; try again",
                known.id()
            ))),
        }
    }

    pub(crate) fn delete_token(&mut self, id: TokenId) -> Result<AccessCounts, AccessRefusal> {
        if self.token(id).is_none() {
            return Err(AccessRefusal::UnknownToken(id));
        }
        let removed = self.remove_tokens(&[id]);
        Ok(AccessCounts { added: 0, removed })
    }

    pub(super) fn delete_tokens_of(&mut self, user: &UserName) -> usize {
        let owned = self.tokens().filter(|token| token.user == *user);
        let owned: Vec<TokenId> = owned.map(TokenRecord::id).collect();
        self.remove_tokens(&owned)
    }

    pub(super) fn remove_tokens(&mut self, ids: &[TokenId]) -> usize {
        for id in ids {
            if let Some(token) = Arc::make_mut(&mut self.tokens).remove(*id) {
                self.unmark_session(&token);
            }
        }
        ids.len()
    }
}
