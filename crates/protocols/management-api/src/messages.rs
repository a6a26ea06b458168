//! Publishes, gets and purges messages.

use base64::prelude::{BASE64_STANDARD, Engine};
use rpc::{Reason, v1};
use serde_json::{Map, Value, json};
use tonic::Code;

use crate::call::{ManagementCall, integer, mistyped, object, show_table, table, text};
use crate::exchanges;
use crate::reply::{ApiResult, done, json};

const GET_MESSAGES_MAX: i32 = 10_000;
const GET_BYTES_MAX: i32 = 4 << 20;
const GET_LEASE_MS: i64 = 60_000;

pub(crate) async fn publish(call: &ManagementCall, vhost: &str, exchange: &str) -> ApiResult {
    let payload = call.required("payload")?;
    let body = match &*call.required("payload_encoding")? {
        "string" => payload.into_bytes(),
        "base64" => BASE64_STANDARD
            .decode(payload)
            .map_err(|_| mistyped("payload", "base64"))?,
        _ => return Err(mistyped("payload_encoding", "string or base64")),
    };
    let entry = v1::PublishEntry {
        routing_key: call.required("routing_key")?,
        properties: Some(read_properties(&object(&call.body, "properties")?.into())?),
        body: body.into(),
    };
    let request = v1::PublishRequest {
        vhost: vhost.to_owned(),
        exchange: exchanges::named(exchange),
        messages: vec![entry],
    };
    let response = call.api.exchange().publish(request).await?;
    let result = response.into_inner().results.pop().unwrap_or_default();
    match result.error {
        Some(error) => Err(error.into()),
        None => Ok(json(&json!({"routed": result.routed > 0}))),
    }
}

pub(crate) async fn purge(call: &ManagementCall, vhost: &str, name: &str) -> ApiResult {
    let request = v1::PurgeQueueRequest {
        vhost: vhost.to_owned(),
        queue: name.to_owned(),
    };
    call.api.queue().purge_queue(request).await?;
    done()
}

/// A message that is requeued keeps its place, and uses up no attempt.
pub(crate) async fn get(call: &ManagementCall, vhost: &str, name: &str) -> ApiResult {
    let (mode, encoding) = (call.required("ackmode")?, call.required("encoding")?);
    let Some((verb @ ("ack" | "reject"), requeue @ ("true" | "false"))) =
        mode.split_once("_requeue_")
    else {
        return Err(mistyped(
            "ackmode",
            "ack_requeue_true, ack_requeue_false, reject_requeue_true or reject_requeue_false",
        ));
    };
    if !matches!(&*encoding, "auto" | "base64") {
        return Err(mistyped("encoding", "auto or base64"));
    }
    let truncate = integer(&call.body, "truncate")?.unwrap_or(usize::MAX);
    let count = integer::<i32>(&call.body, "count")?.filter(|count| *count > 0);
    let (vhost, queue, mut api) = (vhost.to_owned(), name.to_owned(), call.api.queue());
    let request = v1::TakeRequest {
        vhost: vhost.clone(),
        queue: queue.clone(),
        max_messages: count
            .ok_or_else(|| mistyped("count", "1 or more"))?
            .min(GET_MESSAGES_MAX),
        max_bytes: GET_BYTES_MAX,
        lease_ms: Some(GET_LEASE_MS),
        max_wait_ms: 0,
    };
    let taken = api.take(request).await?.into_inner();
    let leases: Vec<_> = taken.messages.iter().map(|it| it.lease.clone()).collect();
    let mut left = taken.ready + leases.len() as i64;
    let settled = match (verb, requeue) {
        _ if leases.is_empty() => Ok(Vec::new()),
        (_, "true") => api
            .release(v1::ReleaseRequest {
                vhost,
                queue,
                leases,
                delay_ms: None,
                uncounted: true,
            })
            .await
            .map(|it| it.into_inner().results),
        ("ack", _) => api
            .acknowledge(v1::AcknowledgeRequest {
                vhost,
                queue,
                leases,
            })
            .await
            .map(|it| it.into_inner().results),
        _ => api
            .reject(v1::RejectRequest {
                vhost,
                queue,
                leases,
            })
            .await
            .map(|it| it.into_inner().results),
    };
    let errors: Vec<_> = match settled.map_err(|status| v1::Error::from_status(&status)) {
        Ok(results) => results.into_iter().map(|it| it.error).collect(),
        Err(error) if requeue == "true" || had_no_effect(&error) => return Err(error.into()),
        // The messages are shown all the same: they may have left the queue.
        Err(error) => vec![Some(error); taken.messages.len()],
    };
    let shown = taken
        .messages
        .into_iter()
        .zip(errors)
        .map(|(leased, error)| {
            let mut message = shown(
                leased.message.unwrap_or_default(),
                name,
                truncate,
                encoding == "auto",
            );
            if let Some(error) = error {
                message["settle_error"] = error.message.into();
            }
            left -= 1;
            (message["redelivered"], message["message_count"]) =
                (leased.redelivered.into(), left.into());
            message
        });
    Ok(json(&shown.collect()))
}

fn had_no_effect(error: &v1::Error) -> bool {
    error.reason == Reason::Overloaded.as_str()
        || matches!(
            Code::from_i32(error.code),
            Code::PermissionDenied | Code::Unauthenticated
        )
}

fn shown(message: v1::QueueMessage, queue: &str, truncate: usize, prefers_text: bool) -> Value {
    let record = message.record.unwrap_or_default();
    let body = record.value.unwrap_or_default();
    let kept = body.get(..truncate).unwrap_or(&body);
    let (payload, encoding) = match str::from_utf8(kept) {
        Ok(text) if prefers_text => (text.to_owned(), "string"),
        _ => (BASE64_STANDARD.encode(kept), "base64"),
    };
    // As AMQP shows a record of Kafka or gRPC.
    let envelope = message.amqp.unwrap_or_else(|| {
        let key = record.key.map(|key| v1::Header {
            key: "x-partition-key".into(),
            value: Some(key),
        });
        let headers = key.into_iter().chain(record.headers).map(|header| {
            let kind = header.value.map(|bytes| match str::from_utf8(&bytes) {
                Ok(text) => v1::amqp_value::Kind::Text(text.to_owned()),
                Err(_) => v1::amqp_value::Kind::Binary(bytes),
            });
            (
                String::from_utf8_lossy(&header.key).into_owned(),
                v1::AmqpValue { kind },
            )
        });
        let properties = v1::AmqpProperties {
            headers: headers.collect(),
            ..Default::default()
        };
        v1::AmqpEnvelope {
            exchange: String::new(),
            routing_key: queue.to_owned(),
            properties: Some(properties),
        }
    });
    json!({
        "exchange": envelope.exchange,
        "routing_key": envelope.routing_key,
        "properties": show_properties(envelope.properties.unwrap_or_default()),
        "payload": payload,
        "payload_bytes": body.len(),
        "payload_encoding": encoding,
    })
}

macro_rules! properties {
    ($($key:literal $field:ident $read:ident,)*) => {
        /// As in RabbitMQ, a name that is no property of AMQP is ignored.
        fn read_properties(given: &Value) -> ApiResult<v1::AmqpProperties> {
            Ok(v1::AmqpProperties { headers: table(given, "headers")?, $($field: $read(given, $key)?),* })
        }

        fn show_properties(properties: v1::AmqpProperties) -> Map<String, Value> {
            let headers = Some(show_table(&properties.headers)).filter(|headers| !headers.is_empty());
            let all = [("headers", Value::from(headers)), $(($key, properties.$field.into())),*];
            all.into_iter().filter(|(_, value)| !value.is_null()).map(|(key, value)| (key.to_owned(), value)).collect()
        }
    };
}

properties! {
    "content_type" content_type text,
    "content_encoding" content_encoding text,
    "delivery_mode" delivery_mode integer,
    "priority" priority integer,
    "correlation_id" correlation_id text,
    "reply_to" reply_to text,
    "expiration" expiration text,
    "message_id" message_id text,
    "timestamp" timestamp_s integer,
    "type" r#type text,
    "user_id" user_id text,
    "app_id" app_id text,
    "cluster_id" cluster_id text,
}
