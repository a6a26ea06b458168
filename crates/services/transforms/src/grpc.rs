//! The gRPC service `Transform`.

use std::sync::Arc;

use broker::Broker;
use grpc_api::access::GrpcCaller;
use grpc_api::served;
use rpc::v1;
use rpc::v1::transform_server::Transform;

use crate::{TransformResult, TransformService};

/// Serves transforms over gRPC.
pub struct TransformRpcService {
    broker: Arc<Broker>,
    service: Arc<TransformService>,
}

served! {
    impl Transform for TransformRpcService by call_refreshed {}
    "PutTransform" put_transform(PutTransformRequest) -> PutTransformResponse => service.put;
    "ListTransforms" list_transforms(ListTransformsRequest) -> ListTransformsResponse => list;
    "ControlTransform" control_transform(ControlTransformRequest) -> ControlTransformResponse => control;
}

impl TransformRpcService {
    /// The service of these transforms.
    pub fn new(service: Arc<TransformService>) -> Self {
        Self {
            broker: service.broker.clone(),
            service,
        }
    }

    async fn list(
        &self,
        caller: &GrpcCaller,
        request: v1::ListTransformsRequest,
    ) -> TransformResult<v1::ListTransformsResponse> {
        caller.check_admitted()?;
        let transforms = self.service.list(&caller.identity, &request.name).await?;
        caller
            .check_still_admitted()
            .map(|()| v1::ListTransformsResponse { transforms })
    }

    async fn control(
        &self,
        caller: &GrpcCaller,
        request: v1::ControlTransformRequest,
    ) -> TransformResult<v1::ControlTransformResponse> {
        self.service
            .control(&caller.identity, request)
            .await
            .map(|()| v1::ControlTransformResponse {})
    }
}
