//! The layer around every service: authenticates a call, applies its method's rule and waits for its quotas.
//!
//! All of that happens before the body is read. For a method whose rule depends on names in the request, the handler
//! checks through [`GrpcCaller`].

mod audit;
mod caller;
mod checked_body;
mod login;
mod refused_parts;
mod rules;

use std::convert::Infallible;
use std::mem;
use std::sync::Arc;
use std::task::{Context, Poll};

use broker::{Broker, Caller};
use model::access::{Operation, QuotaKey, Resource};
use rpc::{Reason, v1};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::request::Parts;
use tonic::codegen::http::{Request, Response};
use tonic::metadata::MetadataMap;
use tonic::server::NamedService;
use tower::Service;

use crate::bulk::ResponseFuture;
use crate::deadline::Deadline;
use crate::stop::StopSignal;
pub use caller::GrpcCaller;
pub use login::GrpcOrigin;
use rules::{GrpcMethodRule, GrpcRight};

/// Whether the error means that the caller may do nothing any more, so that its call or stream ends.
pub(crate) fn ends_call(error: &v1::Error) -> bool {
    error.reason == Reason::NotProven.as_str()
}

/// What the layer needs for every call.
pub(crate) struct GrpcAccess {
    pub(crate) broker: Arc<Broker>,
    pub(crate) stop: StopSignal,
    pub(crate) has_cluster_key: bool,
}

impl GrpcAccess {
    /// Wraps a service in the layer.
    pub(crate) fn guard<S>(self: &Arc<Self>, service: S) -> GuardedService<S> {
        GuardedService {
            access: Arc::clone(self),
            service,
        }
    }

    /// Returns the caller once the call may be served.
    async fn admit(
        self: Arc<Self>,
        method: &'static GrpcMethodRule,
        head: &mut Parts,
    ) -> Result<GrpcCaller, v1::Error> {
        let mut headers = MetadataMap::from_headers(mem::take(&mut head.headers));
        let caller = login::log_in(self, method.name, &headers, &head.extensions).await?;
        caller.admit().await?;
        match method.right {
            GrpcRight::Admitted => caller.check_admitted()?,
            GrpcRight::Cluster(operation) => caller.check(operation, Resource::CLUSTER).await?,
            GrpcRight::DescribeUsers => {
                caller
                    .catch_up_for(Operation::Describe, Resource::CLUSTER)
                    .await;
                caller.require(Caller::check_describe_users)?;
            }
            GrpcRight::Nothing | GrpcRight::PerResource => {}
        }
        if !caller.debt(method.quota).is_zero() {
            wait_for_quota(&caller, method.quota, &mut headers).await?;
        }
        head.headers = headers.into_headers();
        Ok(caller)
    }
}

/// Waits while the caller is over quota, and shortens the call's timeout by the wait.
async fn wait_for_quota(
    caller: &GrpcCaller,
    quota: Option<QuotaKey>,
    headers: &mut MetadataMap,
) -> Result<(), v1::Error> {
    let deadline = Deadline::of(headers);
    deadline.bound(caller.throttle(quota)).await.ok_or_else(|| {
        let message = "the client is over its quota for longer than the call's deadline, and the call had no \
                       effect; slow down, or raise the quota with `strand security quota set`";
        v1::Error::new(Reason::Overloaded, message)
    })??;
    deadline.write(headers);
    Ok(())
}

/// A service behind the layer.
#[derive(Clone)]
pub(crate) struct GuardedService<S> {
    access: Arc<GrpcAccess>,
    service: S,
}

impl<S: NamedService> NamedService for GuardedService<S> {
    const NAME: &'static str = S::NAME;
}

impl<S> Service<Request<Body>> for GuardedService<S>
where
    S: Service<Request<Body>, Response = Response<Body>, Error = Infallible>,
    S: Clone + Send + 'static,
    S::Future: Send + 'static,
{
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = ResponseFuture;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        self.service.poll_ready(context)
    }

    fn call(&mut self, request: Request<Body>) -> ResponseFuture {
        // A method without a rule is refused for every caller.
        let Some(method) = rules::of(request.uri().path()) else {
            let refused: Response<Body> = Status::unimplemented("").into_http();
            return Box::pin(std::future::ready(Ok(refused)));
        };
        if method.right == GrpcRight::Nothing {
            return Box::pin(self.service.call(request));
        }
        // Take the instance that `poll_ready` has prepared.
        let spare = self.service.clone();
        let mut service = mem::replace(&mut self.service, spare);
        let access = Arc::clone(&self.access);
        Box::pin(async move {
            let (mut head, body) = request.into_parts();
            let caller = match access.admit(method, &mut head).await {
                Ok(caller) => caller,
                Err(error) => return Ok(Status::from(error).into_http()),
            };
            head.extensions.insert(caller.clone());
            let responding = service.call(Request::from_parts(head, body));
            let response = caller.metered(responding).await?;
            if cfg!(debug_assertions) && method.right == GrpcRight::PerResource {
                return Ok(checked_body::wrap(response, method.name, caller.identity));
            }
            Ok(response)
        })
    }
}
