//! Converts API numbers to model types. An out-of-range value is an error that names the field.

use std::time::Duration;

use model::{BrokerId, Durability, Offset, PartitionIndex};
use rpc::v1;

/// What is wrong with a broker's response.
pub(crate) type Problem = String;

pub(crate) fn offset(field: &str, value: i64) -> Result<Offset, Problem> {
    u64::try_from(value)
        .map(Offset::new)
        .map_err(|_| format!("{field} is {value}"))
}

pub(crate) fn partition(value: i32) -> Result<PartitionIndex, Problem> {
    u32::try_from(value)
        .map(PartitionIndex::new)
        .map_err(|_| format!("partition is {value}"))
}

pub(crate) fn broker(value: i32) -> Result<BrokerId, Problem> {
    u32::try_from(value)
        .map(BrokerId::new)
        .map_err(|_| format!("broker is {value}"))
}

pub(crate) fn brokers(values: Vec<i32>) -> Result<Vec<BrokerId>, Problem> {
    values.into_iter().map(broker).collect()
}

pub(crate) fn count(field: &str, value: i64) -> Result<u64, Problem> {
    u64::try_from(value).map_err(|_| format!("{field} is {value}"))
}

pub(crate) fn known_count(field: &str, value: Option<i64>) -> Result<Option<u64>, Problem> {
    value.map(|value| count(field, value)).transpose()
}

pub(crate) fn durability(value: i32) -> Result<Durability, Problem> {
    let known = v1::Durability::try_from(value)
        .ok()
        .and_then(v1::Durability::to_model);
    known.ok_or_else(|| format!("durability is {value}"))
}

/// Converts a broker id for the API. An id that does not fit maps to one that no broker has.
pub(crate) fn broker_field(broker: BrokerId) -> i32 {
    i32::try_from(broker.get()).unwrap_or(i32::MAX)
}

pub(crate) fn duration(field: &str, millis: i64) -> Result<Duration, Problem> {
    count(field, millis).map(Duration::from_millis)
}

/// Converts a number for the API. One that does not fit maps to the largest, which the broker refuses or caps.
pub(crate) fn number_field(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

/// Like [`number_field`], for a 32-bit field.
pub(crate) fn small_field(number: impl TryInto<i32>) -> i32 {
    number.try_into().unwrap_or(i32::MAX)
}

pub(crate) fn millis_field(duration: Duration) -> i64 {
    number_field(duration.as_millis())
}

/// Checks that a response has one result for each entry of its request.
pub(crate) fn each<T>(asked: usize, results: Vec<T>) -> Result<Vec<T>, Problem> {
    match results.len() {
        found if found == asked => Ok(results),
        found => Err(format!("{found} results for {asked} entries")),
    }
}
