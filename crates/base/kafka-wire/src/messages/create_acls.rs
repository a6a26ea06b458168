//! Creates ACLs. Version 0 has only literal patterns.

use crate::message::messages;

messages! {
    struct CreateAclsRequest {
        creations: Vec<AclCreation>,
    }

    struct AclCreation {
        resource_type: i8,
        resource_name: String,
        resource_pattern_type: i8 [1..] = 3,
        principal: String,
        host: String,
        operation: i8,
        permission_type: i8,
    }

    struct CreateAclsResponse {
        throttle_time_ms: i32,
        results: Vec<AclCreationResult>,
    }

    struct AclCreationResult {
        error_code: i16,
        error_message: Option<String>,
    }
}
