use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;

use super::*;

async fn connection() -> (TcpStream, Socket) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await;
    let accepted = listener.accept().await.unwrap().0;
    (client.unwrap(), Socket::plain(accepted))
}

/// The next request of a client that is admitted.
async fn next(
    frames: &mut KafkaFrameReader,
    stream: &Socket,
    settings: &KafkaListenerSettings,
) -> Result<Option<KafkaFrame>, KafkaCloseReason> {
    let kind = KafkaFrameKind::Request;
    frames.next(stream, settings, kind, || true).await
}

/// A request's length prefix and API key.
fn head(api: Api, length: usize) -> Vec<u8> {
    let length = u32::try_from(length).unwrap();
    [&length.to_be_bytes()[..], &(api as i16).to_be_bytes()].concat()
}

async fn refusal(api: Api, length: usize, settings: &KafkaListenerSettings) -> String {
    let (mut client, stream) = connection().await;
    client.write_all(&head(api, length)).await.unwrap();
    let refused = next(&mut KafkaFrameReader::default(), &stream, settings).await;
    refused.err().unwrap().to_string()
}

#[tokio::test]
async fn a_request_above_the_limit_is_refused_with_its_length_the_limit_and_what_to_do() {
    let settings = KafkaListenerSettings::new(100 << 20, 512 << 20);
    assert_eq!(
        refusal(Api::Produce, (100 << 20) + 1, &settings).await,
        "a request of 104857601 bytes is larger than the limit of 104857600 bytes; send less at a time, or raise \
         kafka_request_bytes_max, which holds for requests with records"
    );
    let plain = refusal(Api::Metadata, (8 << 20) + 1, &settings).await;
    assert!(plain.contains("the limit of 8388608 bytes"), "{plain}");
    let short = refusal(Api::Metadata, 7, &settings).await;
    assert_eq!(short, "invalid request length of 7 bytes; the minimum is 8");
}

#[tokio::test]
async fn requests_in_a_row_come_whole_whatever_their_size_and_pieces() {
    let settings = KafkaListenerSettings::new(8 << 20, 64 << 20);
    let (mut client, stream) = connection().await;
    let lengths = [
        8,
        4_092,
        300,
        4_096,
        300 << 10,
        5 << 20,
        9,
        2 << 20,
        64 << 10,
    ];
    let sent = tokio::spawn(async move {
        let mut all = Vec::new();
        for (at, length) in (0_u8..).zip(lengths) {
            all.extend(head(Api::Produce, length));
            all.resize(all.len() + length - 2, at);
        }
        for piece in all.chunks(77_777) {
            client.write_all(piece).await.unwrap();
        }
    });
    let mut frames = KafkaFrameReader::default();
    for (at, length) in (0_u8..).zip(lengths) {
        let frame = next(&mut frames, &stream, &settings)
            .await
            .unwrap()
            .unwrap();
        assert_eq!(frame.bytes.len(), length);
        assert!(frame.bytes[2..].iter().all(|byte| *byte == at));
    }
    sent.await.unwrap();
    assert!(
        next(&mut frames, &stream, &settings)
            .await
            .unwrap()
            .is_none()
    );
}

#[tokio::test]
async fn a_stalled_client_is_dropped_if_others_wait_for_memory() {
    let settings = KafkaListenerSettings {
        stall_max: Duration::from_secs(1),
        ..KafkaListenerSettings::new(1 << 20, 4 << 20)
    };
    let (mut client, stream) = connection().await;
    client
        .write_all(&head(Api::Produce, 1 << 20))
        .await
        .unwrap();
    client.write_all(&vec![0; 512 << 10]).await.unwrap();
    let mut other = settings.memory.arriving.arrive();
    other.grow(1 << 20).await;
    let mut frames = KafkaFrameReader::default();
    let stalled = next(&mut frames, &stream, &settings).await.err().unwrap();
    assert_eq!(
        stalled.to_string(),
        "the client has sent a request too slowly, while others wait for memory, for 166.666666ms"
    );
}

#[tokio::test]
async fn a_request_keeps_its_memory_when_the_wait_for_its_rest_is_cancelled() {
    let settings = KafkaListenerSettings::new(1 << 20, 4 << 20);
    let (mut client, stream) = connection().await;
    let mut request = head(Api::Produce, 1 << 20);
    request.resize(LENGTH_BYTES + (1 << 20), 7);
    let rest = request.split_off(512 << 10);
    let come = request.len();
    let sent = tokio::spawn(async move {
        client.write_all(&request).await.unwrap();
        client
    });
    let mut frames = KafkaFrameReader::default();
    while frames.buffer.len() < come {
        let waiting = next(&mut frames, &stream, &settings);
        assert!(timeout(Duration::from_millis(20), waiting).await.is_err());
    }
    // All memory is held: another request finds only the reserve.
    let mut other = settings.memory.arriving.arrive();
    other.grow(1 << 20).await;
    assert!(settings.memory.arriving.is_short());
    drop(other);
    let mut client = sent.await.unwrap();
    let sent = tokio::spawn(async move { client.write_all(&rest).await.unwrap() });
    let frame = next(&mut frames, &stream, &settings)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(frame.bytes.len(), 1 << 20);
    sent.await.unwrap();
    drop(frame);
    let mut later = settings.memory.arriving.arrive();
    later.grow(1 << 20).await;
    assert!(!settings.memory.arriving.is_short());
}

#[tokio::test]
async fn a_sasl_token_may_be_shorter_than_any_request() {
    let settings = KafkaListenerSettings::new(1 << 20, 4 << 20);
    let (mut client, stream) = connection().await;
    let mut frames = KafkaFrameReader::default();
    for token in [&b""[..], b"\x01", b"\0a\0b"] {
        client.write_u32(token.len() as u32).await.unwrap();
        client.write_all(token).await.unwrap();
        let frame = frames.next(&stream, &settings, KafkaFrameKind::SaslToken, || false);
        assert_eq!(frame.await.unwrap().unwrap().bytes, token);
    }
}
