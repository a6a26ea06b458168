//! Tells callers what they may do, without audit or report.

use broker::Caller;
use model::TopicName;
use model::access::{Operation, Resource, ResourceType};
use rpc::{InvalidField, Reason, access, v1};

use super::each;

const QUERIES_MAX: usize = 1_000;

pub(super) fn verdicts(
    caller: &Caller,
    request: &v1::CheckOwnAccessRequest,
) -> Result<v1::CheckOwnAccessResponse, v1::Error> {
    let queries = &request.queries;
    if queries.len() > QUERIES_MAX {
        let expected = format!("at most {QUERIES_MAX} queries");
        return Err(InvalidField::new("queries", queries.len(), expected).into());
    }
    let allowed = each("queries", queries, |query| verdict(caller, query))?;
    let held = caller.check_session();
    held.map_err(|error| v1::Error::new(Reason::NotProven, error.to_string()))?;
    Ok(v1::CheckOwnAccessResponse { allowed })
}

fn verdict(caller: &Caller, query: &v1::AccessQuery) -> Result<bool, InvalidField> {
    let operation = access::operation(query.operation)?;
    let name = query.name.as_deref();
    let resource = access::resource(query.resource_type, name.unwrap_or_default())?;
    // Create on the cluster allows topics, but not queues and exchanges, whose rules have names that no topic can have.
    let creates_topic = operation == Operation::Create
        && resource.kind == ResourceType::Topic
        && name.is_none_or(|name| TopicName::new(name).is_ok());
    if creates_topic && caller.may(operation, Resource::CLUSTER) {
        return Ok(true);
    }
    Ok(match name {
        Some(_) => caller.may(operation, resource),
        None => caller.may_on_any(operation, resource.kind),
    })
}
