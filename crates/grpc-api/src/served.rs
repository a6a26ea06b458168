//! The part that the unary calls of most services share.

/// Implements each RPC by the method named after the arrow, within the call's deadline. The service has a field `broker`.
#[macro_export]
macro_rules! served {
    (
        impl $Api:ident for $Service:ident { $($others:tt)* }
        $($name:literal $rpc:ident($Request:ident) -> $Response:ident => $method:ident;)*
    ) => {
        #[boxed::boxed]
        impl $Api for $Service {
            $($others)*

            $(async fn $rpc(
                &self,
                request: tonic::Request<rpc::v1::$Request>,
            ) -> Result<tonic::Response<rpc::v1::$Response>, tonic::Status> {
                let deadline = $crate::deadline::Deadline::of(request.metadata());
                let caller = $crate::access::GrpcCaller::of(&request)?;
                let work = deadline.or_fail(self.$method(&caller, request.into_inner()));
                $crate::meters::Meter::of($name).call_joined(&self.broker, work).await
            })*
        }
    };
}
