//! The client's definitions as the API's messages, for programs that make the calls themselves.

use rpc::v1;

use crate::{AmqpValue, BindingDescription, ExchangeDescription, NewQueue, PolicyDescription};

macro_rules! conversions {
    ($($From:ty => $To:ty: $convert:expr;)*) => {$(
        impl From<$From> for $To {
            fn from(value: $From) -> Self {
                $convert(value)
            }
        }
    )*};
}

conversions! {
    AmqpValue => v1::AmqpValue: AmqpValue::field;
    v1::AmqpValue => AmqpValue: AmqpValue::read;
    BindingDescription => v1::BindingInfo: BindingDescription::field;
    ExchangeDescription => v1::ExchangeInfo: ExchangeDescription::field;
    PolicyDescription => v1::PolicyInfo: PolicyDescription::field;
}

/// For the vhost `/`.
impl From<NewQueue> for v1::CreateQueueRequest {
    fn from(queue: NewQueue) -> Self {
        queue.request(String::new())
    }
}
