//! Lists the resources that have configs (KIP-1142). Version 0 lists only subscriptions to client metrics.

use crate::message::messages;

messages! {
    struct ListConfigResourcesRequest {
        resource_types: Vec<i8> [1..],
    }

    struct ListConfigResourcesResponse {
        throttle_time_ms: i32,
        error_code: i16,
        config_resources: Vec<ListedConfigResource>,
    }

    struct ListedConfigResource {
        resource_name: String,
        resource_type: i8 [1..] = 16,
    }
}
