//! The caller's authorized operations on a resource (KIP-430).

use model::access::Resource;

use crate::call::KafkaRequestContext;

/// Returns their bit set, or Kafka's value for "not requested".
pub(super) fn if_asked(is_asked: bool, resource: Resource<'_>, call: &KafkaRequestContext) -> i32 {
    match is_asked {
        true => call.caller.authorized_operations(resource),
        false => i32::MIN,
    }
}
