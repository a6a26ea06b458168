//! Converts numbers to the signed types of the API.

use model::BrokerId;

/// Real counts never exceed `i64::MAX`.
pub fn count(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// Broker ids never exceed `i32::MAX`.
pub fn broker_id(id: BrokerId) -> i32 {
    i32::try_from(id.get()).unwrap_or(i32::MAX)
}
