//! Lists the client quotas that match a filter (KIP-546).

use super::client_quota_entity::ClientQuotaEntityPart;
use crate::message::messages;

messages! {
    struct DescribeClientQuotasRequest {
        components: Vec<ClientQuotaComponent>,
        strict: bool,
    }

    struct ClientQuotaComponent {
        entity_type: String,
        match_type: i8,
        match_name: Option<String>,
    }

    struct DescribeClientQuotasResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<String>,
        entries: Option<Vec<DescribeClientQuotasEntry>>,
    }

    struct DescribeClientQuotasEntry {
        entity: Vec<ClientQuotaEntityPart>,
        values: Vec<ClientQuotaValue>,
    }

    struct ClientQuotaValue {
        key: String,
        value: f64,
    }
}
