//! A commit that takes effect, and whose response is lost.

use strandline_tests::harness::TIMEOUT;
use tokio::io::{copy, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::*;

/// Relays connections, and drops the broker's bytes once `is_muted` changes.
async fn relay(listener: TcpListener, broker: String, is_muted: watch::Receiver<bool>) {
    let mut tasks = JoinSet::new();
    while let Ok((client, _)) = listener.accept().await {
        let (mut requests, mut to_client) = client.into_split();
        let (mut responses, mut to_broker) =
            TcpStream::connect(&broker).await.unwrap().into_split();
        let mut is_muted = is_muted.clone();
        tasks.spawn(async move { copy(&mut requests, &mut to_broker).await });
        tasks.spawn(async move {
            tokio::select! {
                biased;
                _ = is_muted.changed() => {}
                _ = copy(&mut responses, &mut to_client) => {}
            }
            copy(&mut responses, &mut sink()).await
        });
    }
}

async fn commit_unanswered(has_successor: bool) -> Result<(), TransactionFailure> {
    let (broker, direct) = start();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = Client::connect(&listener.local_addr().unwrap().to_string()).unwrap();
    let (mute, is_muted) = watch::channel(false);
    let relay = tokio::spawn(relay(listener, broker.grpc().to_owned(), is_muted));
    let mut was_muted = mute.subscribe();
    let committing = tokio::spawn(async move {
        let producer = producer(&client);
        let transaction = written(&producer, "paid").await;
        mute.send_replace(true);
        transaction.commit().await
    });
    was_muted.changed().await.unwrap();
    // No process is started meanwhile: the client soon gives up on a silent connection.
    let deciding = async {
        while direct
            .admin()
            .describe_transaction(ID)
            .await
            .unwrap()
            .listing
            .state
            == "ongoing"
        {}
    };
    timeout(TIMEOUT, deciding).await.unwrap();
    if has_successor {
        drop(producer(&direct).transaction().await.unwrap());
    }
    assert!(!committing.is_finished());
    relay.abort();
    assert_eq!(committed(&broker), ["paid"]);
    committing.await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commit_is_repeated_and_succeeds() {
    commit_unanswered(false).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_producer_that_is_fenced_meanwhile_does_not_report_an_abort() {
    let error = commit_unanswered(true).await.unwrap_err();
    assert!(
        !error.certainly_not_committed() && !error.is_transient(),
        "{error:?}"
    );
}
