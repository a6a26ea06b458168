//! Reports the supported APIs and versions.

use kafka_wire::messages::api_versions::{
    ApiVersion, ApiVersionsRequest, ApiVersionsResponse, FinalizedFeatureKey, SupportedFeatureKey,
};
use kafka_wire::{Api, ErrorCode, Wire, WireWriter};

use crate::closed::KafkaCloseReason;
use crate::reply::KafkaReply;

/// At level 2, clients that can take a new epoch for each transaction do so (KIP-890).
const TRANSACTION_FEATURE: &str = "transaction.version";

/// Whether the client is librdkafka or a binding. Those that change its name mostly keep it in their version.
pub(super) fn is_librdkafka(request: &ApiVersionsRequest) -> bool {
    let (name, version) = (
        &request.client_software_name,
        &request.client_software_version,
    );
    name.starts_with("confluent-kafka-") || name.contains("rdkafka") || version.contains("rdkafka")
}

pub(super) fn supported() -> ApiVersionsResponse {
    ApiVersionsResponse {
        api_keys: Api::ALL.iter().copied().map(advertised).collect(),
        supported_features: vec![SupportedFeatureKey {
            name: TRANSACTION_FEATURE.to_owned(),
            min_version: 2,
            max_version: 2,
        }],
        // Clients ignore the features of epoch -1.
        finalized_features_epoch: 0,
        finalized_features: vec![FinalizedFeatureKey {
            name: TRANSACTION_FEATURE.to_owned(),
            max_version_level: 2,
            min_version_level: 2,
        }],
        ..ApiVersionsResponse::default()
    }
}

fn advertised(api: Api) -> ApiVersion {
    let versions = api.versions();
    ApiVersion {
        api_key: api as i16,
        min_version: match api {
            // librdkafka before 2.11 compresses nothing where old versions are missing (KAFKA-18659). It does not use
            // them.
            Api::Produce => 0,
            _ => *versions.start(),
        },
        max_version: *versions.end(),
    }
}

/// Rejects an unsupported version. Only ApiVersions gets a response, which lists the versions to retry with.
pub(crate) fn refuse(api: Api, version: i16) -> Result<KafkaReply, KafkaCloseReason> {
    if api != Api::ApiVersions {
        let api_key = api as i16;
        return Err(KafkaCloseReason::Unknown { api_key, version });
    }
    let response = ApiVersionsResponse {
        error_code: ErrorCode::UnsupportedVersion.into(),
        api_keys: vec![advertised(api)],
        ..ApiVersionsResponse::default()
    };
    let mut written = WireWriter::default();
    response.write(&mut written, api.form(0))?;
    Ok(KafkaReply::Ready(written))
}
