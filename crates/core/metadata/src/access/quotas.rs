//! Quotas by user and client id.

use std::collections::BTreeMap;
use std::sync::Arc;

use model::access::{QuotaChange, QuotaEntity, QuotaKey, QuotaName, QuotaRate, UserName};

use super::check::{check_count, check_quota};
use super::{AccessCounts, AccessRefusal, AccessState};
use crate::limits::QUOTA_ENTITIES_MAX;

#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct QuotaTable {
    /// Ascending. A list, unlike a map, can be searched by borrowed names.
    pub(crate) entities: Vec<EntityQuotas>,
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct EntityQuotas {
    pub(crate) entity: QuotaEntity,
    /// Not empty.
    pub(crate) rates: BTreeMap<QuotaKey, QuotaRate>,
}

/// A borrowed `Option<QuotaName>`, with the same order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum EntityPart<'a> {
    Absent,
    Default,
    Named(&'a str),
}

fn parts(entity: &QuotaEntity) -> [EntityPart<'_>; 2] {
    [&entity.user, &entity.client_id].map(|part| match part {
        None => EntityPart::Absent,
        Some(QuotaName::Default) => EntityPart::Default,
        Some(QuotaName::Named(name)) => EntityPart::Named(name.as_str()),
    })
}

impl QuotaTable {
    /// The user decides first, then the client id. For each, a name beats the default, which beats its absence.
    pub(super) fn most_specific(
        &self,
        user: &str,
        client_id: &str,
        key: QuotaKey,
    ) -> Option<(&QuotaEntity, QuotaRate)> {
        let (default, absent) = (EntityPart::Default, EntityPart::Absent);
        for user in [EntityPart::Named(user), default, absent] {
            for client_id in [EntityPart::Named(client_id), default, absent] {
                if let Some(quota) = self.get([user, client_id])
                    && let Some(rate) = quota.rates.get(&key)
                {
                    return Some((&quota.entity, *rate));
                }
            }
        }
        None
    }

    fn get(&self, entity: [EntityPart<'_>; 2]) -> Option<&EntityQuotas> {
        self.entities.get(self.position(entity).ok()?)
    }

    fn position(&self, entity: [EntityPart<'_>; 2]) -> Result<usize, usize> {
        self.entities
            .binary_search_by(|quota| parts(&quota.entity).cmp(&entity))
    }

    fn rates(&self, entity: &QuotaEntity) -> BTreeMap<QuotaKey, QuotaRate> {
        let known = self.get(parts(entity));
        known.map(|quota| quota.rates.clone()).unwrap_or_default()
    }

    fn put(&mut self, entity: &QuotaEntity, rates: BTreeMap<QuotaKey, QuotaRate>) {
        match (self.position(parts(entity)), rates.is_empty()) {
            (Ok(at), true) => {
                self.entities.remove(at);
            }
            (Ok(at), false) => self.entities[at].rates = rates,
            (Err(_), true) => {}
            (Err(at), false) => {
                let entity = entity.clone();
                self.entities.insert(at, EntityQuotas { entity, rates });
            }
        }
    }
}

impl AccessState {
    pub(crate) fn update_quotas(
        &mut self,
        changes: &[QuotaChange],
    ) -> Result<AccessCounts, AccessRefusal> {
        let mut updated: BTreeMap<&QuotaEntity, BTreeMap<QuotaKey, QuotaRate>> = BTreeMap::new();
        for change in changes {
            check_quota(change)?;
            let rates = updated
                .entry(&change.entity)
                .or_insert_with(|| self.quotas.rates(&change.entity));
            match change.rate {
                Some(rate) => rates.insert(change.key, rate),
                None => rates.remove(&change.key),
            };
        }
        let mut counts = AccessCounts::default();
        let mut entities = self.quotas.entities.len();
        for (entity, new) in &updated {
            let old = self.quotas.rates(entity);
            for key in QuotaKey::ALL {
                match (old.get(key), new.get(key)) {
                    (Some(_), None) => counts.removed += 1,
                    (before, after) => counts.added += usize::from(before != after),
                }
            }
            entities = entities + usize::from(!new.is_empty()) - usize::from(!old.is_empty());
        }
        check_count("quota entities", entities, QUOTA_ENTITIES_MAX)?;
        if !counts.is_zero() {
            let table = Arc::make_mut(&mut self.quotas);
            for (entity, rates) in updated {
                table.put(entity, rates);
            }
        }
        Ok(counts)
    }

    pub(super) fn delete_quotas_of(&mut self, user: &UserName) -> usize {
        let user = Some(QuotaName::Named(user.as_str().to_owned()));
        let owned = self.quotas().filter(|(entity, ..)| entity.user == user);
        let removed = owned.count();
        if removed > 0 {
            let table = Arc::make_mut(&mut self.quotas);
            table.entities.retain(|quota| quota.entity.user != user);
        }
        removed
    }
}
