//! The records, the program and the calls of the transforms' benchmarks.

use std::net::SocketAddr;

use anyhow::{Context, Result};
use bytes::Bytes;
use model::batch::{BatchBuilder, Codec};
use model::{Clock, SystemClock};
use rpc::v1::transform_client::TransformClient;
use rpc::v1::{self, TransformAction};

use super::{Producer, Protocol};
use crate::broker::connected;
use crate::harness::Pass;

/// It keeps half of the orders.
pub(crate) const FILTER_AND_MASK: &str = "select(.total > 100) | .email |= mask(4) | del(.card)";
pub(crate) const ORDERS_PER_BATCH: u64 = 64;

/// About 1 KiB of JSON with 50 fields.
pub(crate) fn order(number: u64) -> String {
    let item = r#"{"article":"A-20417","name":"Stainless steel bottle, 750 ml","quantity":2,"cents":1999}"#;
    let (items, total) = ([item; 10].join(","), 150 - number % 2 * 100);
    format!(
        r#"{{"id":{number},"total":{total},"email":"c{number}@example.com","card":"4111111111111111","paid":true,"to":{{"city":"Leeds","zip":"LS1 4AP","street":"1 Park Row"}},"items":[{items}]}}"#
    )
}

/// A batch whose values are `prefix` and an order.
pub(crate) fn orders(count: u64, prefix: &str) -> Result<Bytes> {
    let mut builder = BatchBuilder::new(Codec::None);
    for number in 0..count {
        builder.push(
            SystemClock.now(),
            None,
            Some([prefix, &order(number)].concat().as_bytes()),
            &[],
        );
    }
    Ok(builder.build()?.to_bytes())
}

/// Writes such batches to a Kafka port.
pub(crate) fn write_orders(
    server: SocketAddr,
    topic: &str,
    prefix: &str,
    batches: u64,
) -> Result<Pass> {
    let batch = &orders(ORDERS_PER_BATCH, prefix)?;
    Producer {
        topic,
        batch,
        in_flight: 16,
        batches,
    }
    .run(Protocol::Kafka, server)
}

/// A transform from the start of the topic `in` to the topic of its name.
pub(crate) struct BenchTransform {
    server: SocketAddr,
    name: String,
}

impl BenchTransform {
    const START: Option<v1::TransformStart> = Some(v1::TransformStart {
        earliest: true,
        timestamp_ms: None,
    });

    pub(crate) fn create(server: SocketAddr, name: &str, program: &str) -> Result<Self> {
        let spec = v1::TransformSpec {
            name: name.to_owned(),
            source: "in".to_owned(),
            topics: vec![name.to_owned()],
            program: program.to_owned(),
            ..Default::default()
        };
        let request = v1::PutTransformRequest {
            spec: Some(spec),
            start: Self::START,
            ..Default::default()
        };
        connected(server, async |channel| {
            Ok(TransformClient::new(channel).put_transform(request).await?)
        })?;
        Ok(Self {
            server,
            name: name.to_owned(),
        })
    }

    pub(crate) fn control(&self, action: TransformAction) -> Result<()> {
        let request = v1::ControlTransformRequest {
            name: self.name.clone(),
            action: action.into(),
            start: Self::START,
        };
        connected(self.server, async |channel| {
            Ok(TransformClient::new(channel)
                .control_transform(request)
                .await
                .map(drop)?)
        })
    }

    pub(crate) fn describe(&self) -> Result<v1::TransformInfo> {
        let request = v1::ListTransformsRequest {
            name: self.name.clone(),
        };
        let listed = connected(self.server, async |channel| {
            Ok(TransformClient::new(channel)
                .list_transforms(request)
                .await?)
        })?;
        listed.into_inner().transforms.pop().context("no transform")
    }
}
