//! The gRPC service `Transform`.

use std::sync::Arc;

use broker::Broker;
use futures_util::future::BoxFuture;
use grpc_api::access::GrpcCaller;
use grpc_api::served;
use rpc::v1;
use rpc::v1::transform_server::Transform;
use transforms::{ChangeAccounting, TransformService};

/// Serves transforms over gRPC.
pub(crate) struct TransformRpcService {
    broker: Arc<Broker>,
    service: Arc<TransformService>,
}

served! {
    impl Transform for TransformRpcService by call_refreshed {}
    "PutTransform" put_transform(PutTransformRequest) -> PutTransformResponse => put;
    "ListTransforms" list_transforms(ListTransformsRequest) -> ListTransformsResponse => list;
    "ControlTransform" control_transform(ControlTransformRequest) -> ControlTransformResponse => control;
}

impl TransformRpcService {
    pub(crate) fn new(service: Arc<TransformService>) -> Self {
        Self {
            broker: Arc::clone(service.queues.broker()),
            service,
        }
    }

    async fn put(
        &self,
        caller: &GrpcCaller,
        request: v1::PutTransformRequest,
    ) -> Result<v1::PutTransformResponse, v1::Error> {
        let accounting = CallerAccounting(caller);
        self.service
            .put(&caller.identity, &accounting, request)
            .await
    }

    async fn list(
        &self,
        caller: &GrpcCaller,
        request: v1::ListTransformsRequest,
    ) -> Result<v1::ListTransformsResponse, v1::Error> {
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
    ) -> Result<v1::ControlTransformResponse, v1::Error> {
        self.service
            .control(&caller.identity, request)
            .await
            .map(|()| v1::ControlTransformResponse {})
    }
}

/// Charges and audits what a transform creates, as if its caller had created that with calls of its own.
struct CallerAccounting<'a>(&'a GrpcCaller);

impl ChangeAccounting for CallerAccounting<'_> {
    fn charge_topic_change(&self, partitions: u32) -> Result<(), v1::Error> {
        self.0.charge_topic_change(partitions)
    }

    fn audited<'a>(
        &'a self,
        description: String,
        change: BoxFuture<'a, Result<(), v1::Error>>,
    ) -> BoxFuture<'a, Result<(), v1::Error>> {
        let caller: &'a GrpcCaller = self.0;
        Box::pin(async move {
            let pending = caller.begin_change(description);
            let result = change.await;
            pending.finish_with(result)
        })
    }
}
