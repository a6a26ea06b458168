//! The part that the unary calls of most services share.

/// Implements each RPC by the method named after the arrow, within the call's deadline. The service has a field `broker`.
///
/// `by` names the [`Meter`](crate::meters::Meter)'s method that runs the calls. `=> method(deadline)` passes the deadline
/// on. `Service::register_meters` makes the metrics of these RPCs exist before their first call.
#[macro_export]
macro_rules! served {
    (
        impl $Api:ident for $Service:ident by $call:ident { $($others:tt)* }
        $($name:literal $rpc:ident($Request:ident) -> $Response:ident => $method:ident $(($deadline:ident))?;)*
    ) => {
        impl $Service {
            #[allow(dead_code, reason = "not every service has metrics from the start")]
            fn register_meters() {
                $($crate::meters::Meter::of($name);)*
            }
        }

        #[boxed::boxed]
        impl $Api for $Service {
            $($others)*

            $(async fn $rpc(
                &self,
                request: tonic::Request<rpc::v1::$Request>,
            ) -> Result<tonic::Response<rpc::v1::$Response>, tonic::Status> {
                let deadline = $crate::deadline::Deadline::of(request.metadata());
                let caller = $crate::access::GrpcCaller::of(&request)?;
                $(let $deadline = deadline;)?
                let work = self.$method(&caller, request.into_inner() $(, $deadline)?);
                $crate::meters::Meter::of($name).$call(&self.broker, deadline.or_fail(work)).await
            })*
        }
    };
}
