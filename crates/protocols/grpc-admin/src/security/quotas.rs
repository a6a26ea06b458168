//! Sets and lists quotas.

use broker::{AccessChange, ListedQuota};
use grpc_api::access::GrpcCaller;
use model::access::QuotaChange;
use rpc::v1;

use super::{SecurityService, each};

impl SecurityService {
    pub(super) async fn change_quotas(
        &self,
        caller: &GrpcCaller,
        request: v1::UpdateQuotasRequest,
    ) -> Result<v1::UpdateQuotasResponse, v1::Error> {
        let changes = each("quotas", &request.quotas, v1::Quota::to_model)?;
        (self.change(caller, AccessChange::UpdateQuotas(changes))).await?;
        Ok(v1::UpdateQuotasResponse {})
    }

    pub(super) async fn quotas(
        &self,
        _: &GrpcCaller,
        _: v1::ListQuotasRequest,
    ) -> Result<v1::ListQuotasResponse, v1::Error> {
        let quota = |ListedQuota { entity, key, rate }| {
            let rate = Some(rate);
            v1::Quota::from(&QuotaChange { entity, key, rate })
        };
        Ok(v1::ListQuotasResponse {
            quotas: self.broker.quotas().into_iter().map(quota).collect(),
        })
    }
}
