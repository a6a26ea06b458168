//! Clients of a broker that loses contact with the others.

use std::net::SocketAddr;
use std::time::Duration;

use amqp_listener::{AmqpListenerSettings, AmqpProtocolListener};
use broker::BrokerSettings;
use broker_fixture::Stage;
use tls::BrokerTls;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::client::Client;
use crate::methods::{Flag, ack, confirm_select, consume, declare, declare_as, declare_typed};
use crate::stage::accept;

async fn listen(stage: &Stage, broker: u32, stop: &watch::Sender<bool>) -> SocketAddr {
    let settings = AmqpListenerSettings::new(256 << 20);
    let amqp = AmqpProtocolListener::new(stage.queues(broker).clone(), settings);
    let port = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = port.local_addr().unwrap();
    tokio::spawn(accept(port, amqp, BrokerTls::default(), stop.subscribe()));
    address
}

async fn connect(address: SocketAddr) -> Client {
    Client::new(TcpStream::connect(address).await.unwrap())
}

async fn open(address: SocketAddr) -> Client {
    connect(address).await.opened_as("guest", "guest").await
}

#[tokio::test]
#[ignore = "long"]
async fn every_client_is_sent_away_in_time_and_its_exclusive_queue_awaits_it_at_the_next_broker() {
    let timeout_of_6_s =
        |it: &mut BrokerSettings| it.queue_session_timeout = Duration::from_secs(6);
    let stage = Stage::with_settings(3, timeout_of_6_s).await;
    let stop = watch::Sender::new(false);
    let (lost, other) = (
        listen(&stage, 2, &stop).await,
        listen(&stage, 0, &stop).await,
    );
    let exclusive = declare_as("own", &[Flag::Exclusive], &[]);
    let mut idle = open(lost).await;
    idle.call(exclusive.clone()).await;
    idle.call(declare("q")).await;
    idle.call(declare_typed("s", "stream")).await;
    idle.put("q", &["a"]).await;
    let (mut busy, mut reader) = (open(lost).await, open(lost).await);
    busy.call(consume("q", "c")).await;
    busy.next().await.delivery();
    reader.set_prefetch(1).await;
    reader.call(consume("s", "c")).await;
    let (mut publisher, mut heir) = (open(lost).await, open(other).await);
    publisher.call(confirm_select()).await;
    assert_eq!(heir.refused(exclusive.clone()).await.code, 405);

    stage.cut_off(2);
    stage.gossip.set_gone(model::BrokerId::new(2), true);
    let cut = Instant::now();
    busy.send(ack(1, false)).await;
    busy.put("q", &["result"]).await;
    publisher.put("q", &["b"]).await;
    heir.send(exclusive).await;
    for client in [&mut idle, &mut busy, &mut reader] {
        assert_eq!(client.refusal().await.code, 320);
    }
    let answer = publisher.next().await.method.name();
    assert!(
        ["connection.close", "basic.nack"].contains(&answer),
        "{answer}"
    );
    assert!(
        cut.elapsed() < Duration::from_secs(8),
        "{:?}",
        cut.elapsed()
    );
    let mut late = connect(lost).await;
    late.log_in("PLAIN", "\0guest\0guest").await;
    late.tune(2047, "/").await;
    assert_eq!(late.refusal().await.code, 320);

    assert_eq!(heir.next().await.method.name(), "queue.declare-ok");
    stage.network.heal();
    let is_back = async || stage.queues(2).cut_off_reason().is_none();
    crate::stage::eventually(is_back).await;
    open(lost).await.call(declare("q")).await;
}
