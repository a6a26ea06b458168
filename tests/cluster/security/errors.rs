//! Error topics at a broker that cannot read the catalog.

use kafka_wire::ErrorCode;
use strandline_tests::harness::{eventually, kafka};

use super::{ClosedCluster, add_app};

const TOPIC: &str = "app.errors";

#[test]
#[ignore = "long"]
fn without_the_catalog_a_reader_of_what_may_be_an_error_topic_must_try_again() {
    let mut closed = ClosedCluster::start();
    closed.cluster.create_topic(TOPIC, 1, 1, &[]).ok();
    let add_schema = "schema add numbers - --type avro";
    closed.cluster.piped(add_schema, b"\"int\"").ok();
    let (token, tls) = (add_app(&closed.cluster, TOPIC), closed.tls());
    let leader = closed.cluster.await_leader(TOPIC, 0);
    let address = closed.cluster.kafka(leader);
    let await_code = |what: &str, wanted: i16| {
        eventually(what, || {
            let mut connection = tls.connect(&address).ok()?;
            let login = kafka::log_in(&mut connection, "app", &token).ok()?;
            let code = kafka::fetch_from(&mut connection, TOPIC).ok()?;
            ((login, code) == (0, wanted)).then_some(())
        });
    };
    await_code("a read of an ordinary topic", 0);

    let others = [(leader + 1) % 3, (leader + 2) % 3];
    for id in others {
        closed.cluster.kill(id);
    }
    let retriable = i16::from(ErrorCode::UnknownTopicOrPartition);
    await_code("a refusal that clients retry", retriable);
    for id in others {
        closed.cluster.launch(id);
    }
    await_code("a read once the catalog is back", 0);
}
