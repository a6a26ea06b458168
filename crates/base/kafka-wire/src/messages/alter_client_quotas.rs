//! Sets and removes client quotas (KIP-546).

use super::client_quota_entity::ClientQuotaEntityPart;
use crate::message::messages;

messages! {
    struct AlterClientQuotasRequest {
        entries: Vec<AlterClientQuotasEntry>,
        validate_only: bool,
    }

    struct AlterClientQuotasEntry {
        entity: Vec<ClientQuotaEntityPart>,
        ops: Vec<ClientQuotaOp>,
    }

    struct ClientQuotaOp {
        key: String,
        value: f64,
        remove: bool,
    }

    struct AlterClientQuotasResponse {
        throttle_time_ms: i32,
        entries: Vec<AlterClientQuotasResult>,
    }

    struct AlterClientQuotasResult {
        error_code: i16,
        error_message: Option<String>,
        entity: Vec<ClientQuotaEntityPart>,
    }
}
