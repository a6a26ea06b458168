//! The calls of `strand schema` and `strand transform`. They take the generated messages, which may gain fields, so they
//! are no part of the client's interface.

use rpc::v1;

use crate::unary::{RetryPolicy, SchemaApi, TransformApi};
use crate::{Admin, CallError};

macro_rules! calls {
    ($($Api:ident::$name:ident($Request:ident) -> $Response:ident, $policy:ident;)*) => {
        impl Admin {$(
            #[doc(hidden)]
            pub async fn $name(&self, request: v1::$Request) -> Result<v1::$Response, CallError> {
                self.client.call(RetryPolicy::$policy, request, $Api::$name).await
            }
        )*}
    };
}

calls! {
    SchemaApi::list_subjects(ListSubjectsRequest) -> ListSubjectsResponse, Always;
    SchemaApi::get_schema(GetSchemaRequest) -> GetSchemaResponse, Always;
    SchemaApi::add_schema(AddSchemaRequest) -> AddSchemaResponse, Always;
    SchemaApi::delete_schema(DeleteSchemaRequest) -> DeleteSchemaResponse, IfNotDone;
    SchemaApi::set_compatibility(SetCompatibilityRequest) -> SetCompatibilityResponse, Always;
    SchemaApi::decode_records(DecodeRecordsRequest) -> DecodeRecordsResponse, Always;
    SchemaApi::encode_values(EncodeValuesRequest) -> EncodeValuesResponse, Always;
    TransformApi::put_transform(PutTransformRequest) -> PutTransformResponse, IfNotDone;
    TransformApi::list_transforms(ListTransformsRequest) -> ListTransformsResponse, Always;
    TransformApi::control_transform(ControlTransformRequest) -> ControlTransformResponse, IfNotDone;
}
