//! Converts between Kafka's quota entities and the broker's.

use kafka_wire::messages::client_quota_entity::ClientQuotaEntityPart;
use model::access::{QuotaEntity, QuotaName};

use super::access::AccessRejection;

const USER: &str = "user";
const CLIENT_ID: &str = "client-id";

/// A value for each entity type that a request names.
pub(super) struct ByEntityType<T> {
    pub(super) user: Option<T>,
    pub(super) client_id: Option<T>,
}

impl<T> ByEntityType<T> {
    pub(super) const fn new() -> Self {
        Self {
            user: None,
            client_id: None,
        }
    }

    /// Refuses unknown types, and a type that is named twice.
    pub(super) fn set(&mut self, entity_type: &str, value: T) -> Result<(), AccessRejection> {
        let slot = match entity_type {
            USER => &mut self.user,
            CLIENT_ID => &mut self.client_id,
            other => {
                let message =
                    format!("quotas are set by `{USER}` and `{CLIENT_ID}`, not by {other:?}");
                return Err(AccessRejection::invalid(message));
            }
        };
        match slot.replace(value) {
            None => Ok(()),
            Some(_) => Err(AccessRejection::invalid(format!(
                "the entity type `{entity_type}` is named twice"
            ))),
        }
    }
}

pub(super) fn entity(parts: &[ClientQuotaEntityPart]) -> Result<QuotaEntity, AccessRejection> {
    if parts.is_empty() {
        return Err(AccessRejection::invalid(
            "a quota needs a user, a client id or both",
        ));
    }
    let mut names = ByEntityType::new();
    for part in parts {
        let name = part.entity_name.clone();
        names.set(
            &part.entity_type,
            name.map_or(QuotaName::Default, QuotaName::Named),
        )?;
    }
    Ok(QuotaEntity {
        user: names.user,
        client_id: names.client_id,
    })
}

pub(super) fn wire_entity(entity: QuotaEntity) -> Vec<ClientQuotaEntityPart> {
    let part = |(entity_type, name): (&str, Option<QuotaName>)| {
        Some(ClientQuotaEntityPart {
            entity_type: entity_type.to_owned(),
            entity_name: match name? {
                QuotaName::Default => None,
                QuotaName::Named(name) => Some(name),
            },
        })
    };
    let parts = [(USER, entity.user), (CLIENT_ID, entity.client_id)];
    parts.into_iter().filter_map(part).collect()
}
