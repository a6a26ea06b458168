//! The CPU time of creating ten times as many things, each count on a new broker.

use std::ops::Range;
use std::path::Path;

use anyhow::{Result, ensure};
use rpc::v1::schema_client::SchemaClient;
use rpc::v1::{AddSchemaRequest, SchemaVersion};

use super::requests::{Addition, create_committed_topic};
use super::{Setup, TARGET, scaled};
use crate::broker::{Broker, connected};
use crate::harness::{Bound, Figure, children_of, cpu_seconds};

const RATIO_MAX: f64 = 15.0;

pub(super) fn topics(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    compare(setup, data, "topics", 1_000, |_| {
        Ok(adding(Addition::Topic))
    })
}

pub(super) fn groups(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    compare(setup, data, "groups", 10_000, |broker| {
        Ok(adding(Addition::Group {
            topic: create_committed_topic(broker, 1)?,
            partitions: 1,
            metadata_bytes: 0,
        }))
    })
}

pub(super) fn transactional_ids(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    compare(setup, data, "transactional ids", 30_000, |_| {
        Ok(adding(Addition::TransactionalId))
    })
}

pub(super) fn subjects(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    compare(setup, data, "subjects", 1_000, |_| {
        Ok(registering(|number| format!("subject-{number}")))
    })
}

/// With the first, which is not measured, they nearly reach a subject's limit.
pub(super) fn versions(setup: &Setup, data: &Path) -> Result<Vec<Figure>> {
    compare(setup, data, "versions of a subject", 999, |_| {
        Ok(registering(|_| "subject".to_owned()))
    })
}

/// Creates the things with these numbers.
type Creation = Box<dyn Fn(&Broker, Range<usize>) -> Result<()>>;

fn compare(
    setup: &Setup,
    data: &Path,
    things: &str,
    usual: usize,
    prepare: impl Fn(&Broker) -> Result<Creation>,
) -> Result<Vec<Figure>> {
    let cost = |count: usize| -> Result<f64> {
        let flags = ["--replicas-max=100000", "--offsets-memory-max=256MiB"];
        let broker = Broker::start_with(&setup.broker, &data.join(format!("of-{count}")), &flags)?;
        let create = prepare(&broker)?;
        // The first also pays for what the broker sets up at first use.
        create(&broker, 0..1)?;
        let before = cpu_with_workers(&broker)?;
        create(&broker, 1..count + 1)?;
        Ok(cpu_with_workers(&broker)? - before)
    };
    let usual = scaled(setup, usual);
    let (few, many) = (cost(usual)?, cost(10 * usual)?);
    let what = format!("CPU time of creating {} {things}", 10 * usual);
    let figure = Figure::once(TARGET, what, many, "s").over_once("a tenth of them", few);
    Ok(vec![figure.with_bound(Bound::AtMost(RATIO_MAX))])
}

fn cpu_with_workers(broker: &Broker) -> Result<f64> {
    let mut seconds = broker.cpu_seconds()?;
    for worker in children_of(broker.process_id())? {
        seconds += cpu_seconds(worker)?;
    }
    Ok(seconds)
}

fn adding(addition: Addition) -> Creation {
    Box::new(move |broker, numbers| {
        let added = addition.add_all(broker, numbers)?;
        ensure!(added.refused.is_none(), "full at {}", added.accepted);
        Ok(())
    })
}

/// Each schema differs from all others, and is compatible with them.
fn registering(subject_of: fn(usize) -> String) -> Creation {
    Box::new(move |broker, numbers| {
        connected(broker.address(), async |channel| {
            let mut registry = SchemaClient::new(channel);
            for number in numbers {
                let field = format!(r#"{{"name": "f{number}", "type": "int", "default": 0}}"#);
                let schema = SchemaVersion {
                    subject: subject_of(number),
                    r#type: "AVRO".to_owned(),
                    schema: format!(r#"{{"type": "record", "name": "R", "fields": [{field}]}}"#),
                    ..Default::default()
                };
                let request = AddSchemaRequest {
                    schema: Some(schema),
                    ..Default::default()
                };
                let added = registry.add_schema(request).await?.into_inner();
                ensure!(added.is_new, "schema {number} was there already");
            }
            Ok(())
        })
    })
}
