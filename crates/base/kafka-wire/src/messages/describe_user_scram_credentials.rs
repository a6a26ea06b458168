//! Lists the SCRAM mechanisms and iteration counts of users (KIP-554).

use crate::message::messages;

messages! {
    struct DescribeUserScramCredentialsRequest {
        users: Option<Vec<ScramUserName>>,
    }

    struct ScramUserName {
        name: String,
    }

    struct DescribeUserScramCredentialsResponse {
        throttle_time_ms: i32,
        error_code: i16,
        error_message: Option<String>,
        results: Vec<DescribeUserScramCredentialsResult>,
    }

    struct DescribeUserScramCredentialsResult {
        user: String,
        error_code: i16,
        error_message: Option<String>,
        credential_infos: Vec<ScramCredentialInfo>,
    }

    struct ScramCredentialInfo {
        mechanism: i8,
        iterations: i32,
    }
}
