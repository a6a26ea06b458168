//! One part of a quota's entity, such as its user. A null name means the default.

use crate::message::messages;

messages! {
    struct ClientQuotaEntityPart {
        entity_type: String,
        entity_name: Option<String>,
    }
}
