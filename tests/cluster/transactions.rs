//! Transactions during an upgrade.

use kafka_wire::ErrorCode;
use kafka_wire::messages::init_producer_id::InitProducerIdRequest;
use strandline_tests::harness::{Cluster, eventually, kafka};

use crate::released::LAST_RELEASE;

#[test]
fn transactions_wait_until_the_last_broker_is_upgraded() {
    let home = tempfile::tempdir().expect("a temporary directory");
    let Some(released) = LAST_RELEASE.binary(&home, "transactions beside an older broker") else {
        return;
    };
    // The last broker is no voter, so it coordinates nothing.
    let mut cluster = Cluster::plan(4, &[]);
    cluster.run_as(3, Some(&released));
    cluster.ids().into_iter().for_each(|id| cluster.launch(id));
    cluster.await_all_ready();
    let request = InitProducerIdRequest {
        transactional_id: Some("payer".to_owned()),
        transaction_timeout_ms: 60_000,
        ..InitProducerIdRequest::default()
    };
    let answering = |cluster: &Cluster, code: ErrorCode| {
        (0..3).find(|id| kafka::ask(&cluster.kafka(*id), &request, 5).error_code == code as i16)
    };
    eventually("the coordinator names the old broker", || {
        let log = cluster.log(answering(&cluster, ErrorCode::CoordinatorNotAvailable)?);
        log.contains("broker 3 reads only 10; upgrade it first")
            .then_some(())
    });
    LAST_RELEASE.await_shown(&cluster, &[3], 6);

    cluster.terminate(3);
    cluster.run_as(3, None);
    cluster.restart(3);
    eventually("the first transactional id", || {
        answering(&cluster, ErrorCode::None)
    });
    LAST_RELEASE.await_shown(&cluster, &[], 12);
}
