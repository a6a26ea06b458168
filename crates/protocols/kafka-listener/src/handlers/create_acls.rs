//! Adds rules. The valid ones of a request are added together; one that exists already is no error.

use broker::AccessChange;
use kafka_wire::messages::create_acls::{
    AclCreation, AclCreationResult, CreateAclsRequest, CreateAclsResponse,
};
use model::access::Operation;

use super::access::{EntryOutcomes, apply, check_request};
use super::{KafkaHandler, acls};
use crate::call::KafkaRequestContext;

impl KafkaHandler for CreateAclsRequest {
    async fn handle(self, call: &KafkaRequestContext) -> CreateAclsResponse {
        let outcomes = create(&self.creations, call).await;
        let result = |at| {
            let (error_code, error_message) = outcomes.error(at);
            AclCreationResult {
                error_code,
                error_message,
            }
        };
        CreateAclsResponse {
            results: (0..self.creations.len()).map(result).collect(),
            ..CreateAclsResponse::default()
        }
    }
}

async fn create(creations: &[AclCreation], call: &KafkaRequestContext) -> EntryOutcomes {
    if let Err(rejection) = check_request(call, Operation::Alter, creations.len()) {
        return EntryOutcomes::refused(rejection);
    }
    let (mut outcomes, mut add) = (EntryOutcomes::default(), Vec::new());
    for creation in creations {
        add.extend(
            outcomes
                .push(acls::rules(creation, &call.broker))
                .unwrap_or_default(),
        );
    }
    if !add.is_empty() {
        let remove = Vec::new();
        outcomes.shared = apply(call, AccessChange::UpdateRules { add, remove })
            .await
            .err();
    }
    outcomes
}
