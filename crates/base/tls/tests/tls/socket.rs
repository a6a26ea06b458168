//! Data over an established TLS connection.

use std::io::{ErrorKind, IoSlice};

use bytes::BytesMut;
use tls::Socket;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

use crate::fixture::*;

async fn pair() -> (Socket, TlsStream<TcpStream>) {
    let key = new_key();
    let tls = Files::new().broker(0, &key);
    connect(&tls, client(&key, None)).await.unwrap()
}

/// More than the kernel buffers, with a period that divides no record.
fn payload() -> Vec<u8> {
    (0..251).collect::<Vec<u8>>().repeat(50_000)
}

async fn exchange(stream: impl AsyncRead + AsyncWrite, sent: &[u8]) -> Vec<u8> {
    let (mut reader, mut writer) = tokio::io::split(stream);
    let mut received = Vec::new();
    let writing = async {
        writer.write_all(sent).await?;
        writer.shutdown().await
    };
    tokio::try_join!(writing, reader.read_to_end(&mut received)).unwrap();
    received
}

async fn send(socket: &Socket, mut rest: &[u8]) {
    while !rest.is_empty() {
        socket.writable().await.unwrap();
        let (head, tail) = rest.split_at(rest.len().min(1_000));
        match socket.try_write_vectored(&[IoSlice::new(head), IoSlice::new(tail)]) {
            Ok(written) => rest = &rest[written..],
            Err(error) => assert_eq!(error.kind(), ErrorKind::WouldBlock),
        }
    }
    socket.flushed().await.unwrap();
}

async fn receive(socket: &Socket) -> BytesMut {
    let mut received = BytesMut::new();
    loop {
        socket.readable().await.unwrap();
        match socket.try_read_buf(&mut received) {
            Ok(0) => return received,
            Ok(_) => {}
            Err(error) => assert_eq!(error.kind(), ErrorKind::WouldBlock),
        }
    }
}

#[tokio::test]
async fn large_transfers_run_both_ways_at_once_through_the_poll_interface() {
    let ((server, client), sent) = (pair().await, payload());
    let received = tokio::join!(exchange(server, &sent), exchange(client, &sent));
    assert!(received.0 == sent && received.1 == sent);
}

#[tokio::test]
async fn large_transfers_run_both_ways_at_once_through_a_shared_reference() {
    let ((server, mut client), sent) = (pair().await, payload());
    client.get_mut().1.refresh_traffic_keys().unwrap();
    let sending = async {
        send(&server, &sent).await;
        server.notify_close();
        server.flushed().await.unwrap();
    };
    let received = tokio::join!(receive(&server), exchange(client, &sent), sending);
    assert!(received.0[..] == sent[..] && received.1 == sent);
}

#[tokio::test]
async fn a_client_that_does_not_read_stops_the_writer() {
    let ((server, _client), sent) = (pair().await, payload());
    let write = || server.try_write_vectored(&[IoSlice::new(&sent)]);
    let refusal = (0..1_000).find_map(|_| write().err());
    assert_eq!(refusal.unwrap().kind(), ErrorKind::WouldBlock);
}

#[tokio::test]
async fn a_read_fills_only_the_spare_capacity_and_the_rest_moves_with_the_socket() {
    let (server, mut client) = pair().await;
    client.write_all(&[7; 100]).await.unwrap();
    client.flush().await.unwrap();
    assert!(server.has_more().await.unwrap());
    let mut head = BytesMut::with_capacity(10);
    assert_eq!(server.try_read_buf(&mut head).unwrap(), 10);

    let detached = server.detach().unwrap();
    let elsewhere = tokio::task::spawn_blocking(move || {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.enable_all().build().unwrap().block_on(async {
            let server = detached.attach().unwrap();
            server.readable().await.unwrap();
            assert_eq!(server.try_read(&mut [0; 200]).unwrap(), 90);
            send(&server, &[8]).await;
        });
    });
    assert_eq!(client.read_u8().await.unwrap(), 8);
    elsewhere.await.unwrap();
}

#[tokio::test]
async fn an_end_without_close_notify_follows_the_data() {
    let (server, mut client) = pair().await;
    client.write_all(b"last").await.unwrap();
    client.flush().await.unwrap();
    client.get_mut().0.shutdown().await.unwrap();
    assert_eq!(&receive(&server).await[..], b"last");
    assert!(!server.has_more().await.unwrap());
}

#[tokio::test]
async fn a_damaged_record_fails_every_later_read() {
    let (mut server, mut client) = pair().await;
    client.write_u8(1).await.unwrap();
    client.flush().await.unwrap();
    let record = [&[0x17, 3, 3, 0, 32][..], &[0; 32]].concat();
    client.get_mut().0.write_all(&record).await.unwrap();
    assert_eq!(server.read_u8().await.unwrap(), 1);
    for _ in 0..2 {
        let error = server.read_u8().await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::InvalidData);
    }
}
