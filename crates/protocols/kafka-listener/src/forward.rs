//! Forwards a request to another broker over the Kafka protocol.

use std::time::Duration;

use kafka_wire::{ApiRequest, Wire, WireReader, request_frame};
use model::BrokerId;
use tls::{BrokerTls, Socket};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use crate::call::KafkaRequestContext;

/// The client id that marks a forwarded request, which is not forwarded again. Any client can send it.
pub(crate) const FORWARDED_CLIENT_ID: &str = "strandline-broker";

const ANSWER_MAX: Duration = Duration::from_secs(30);

const RESPONSE_BYTES_MAX: u32 = 8 << 20;

/// Sends a request to another broker in the version of `call`, without retries. With a cluster key it arrives as this
/// broker's, so the client's rights must have been checked. The error is a human-readable message.
pub(crate) async fn forward<R: ApiRequest>(
    call: &KafkaRequestContext,
    to: BrokerId,
    request: &R,
) -> Result<R::Response, String> {
    let addresses = call.broker.kafka_addresses_of(to);
    let asking = async {
        let stream = dial(&call.settings.tls, &addresses, ANSWER_MAX).await?;
        round_trip(stream, request, call.version, FORWARDED_CLIENT_ID).await
    };
    let asked = timeout(ANSWER_MAX, asking).await;
    let answer = asked.unwrap_or_else(|_| Err(format!("no answer for {ANSWER_MAX:?}")));
    answer.map_err(|reason| format!("broker {to}: {reason}"))
}

/// Uses the first address that accepts a connection in its share of the time: some listeners are reachable only from outside.
async fn dial(tls: &BrokerTls, addresses: &[String], time_max: Duration) -> Result<Socket, String> {
    let mut reason = "it has no address".to_owned();
    for address in addresses {
        let share = time_max / addresses.len() as u32;
        match timeout(share, tls.dial_broker(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => reason = format!("{address}: {error}"),
            Err(_) => reason = format!("{address}: no connection for {share:?}"),
        }
    }
    Err(reason)
}

/// Sends one request as `client_id` and reads the response.
pub(crate) async fn round_trip<R: ApiRequest>(
    mut stream: Socket,
    request: &R,
    version: i16,
    client_id: &str,
) -> Result<R::Response, String> {
    let frame = request_frame(request, version, 0, client_id).map_err(|error| error.to_string())?;
    let broken = |error: std::io::Error| error.to_string();
    stream.write_all(&frame.concat()).await.map_err(broken)?;
    stream.flush().await.map_err(broken)?;
    let length = stream.read_u32().await.map_err(broken)?;
    if length > RESPONSE_BYTES_MAX {
        return Err(format!(
            "a response of {length} bytes exceeds the limit of {RESPONSE_BYTES_MAX}"
        ));
    }
    let mut bytes = Vec::new();
    let mut answer = stream.take(length.into());
    answer.read_to_end(&mut bytes).await.map_err(broken)?;
    let mut reader = WireReader::new(bytes.into());
    let form = R::API.form(version);
    let header = R::API.read_response_header(version, &mut reader);
    let answer = header.and_then(|_| R::Response::read(&mut reader, form));
    answer.map_err(|error| error.to_string())
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use tokio::net::{TcpListener, TcpSocket, TcpStream};

    use super::*;

    #[tokio::test]
    async fn a_silent_address_leaves_time_for_the_next() {
        // Linux drops the packets of connections beyond the backlog.
        let silent = TcpSocket::new_v4().unwrap();
        silent.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let silent = silent.listen(0).unwrap();
        let open = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addresses = [&silent, &open].map(|port| port.local_addr().unwrap().to_string());
        let _backlog = TcpStream::connect(&addresses[0]).await.unwrap();
        let connects = async {
            let time_max = Duration::from_secs(1);
            let _stream = dial(&BrokerTls::default(), &addresses, time_max)
                .await
                .unwrap();
            open.accept().await.unwrap();
        };
        timeout(Duration::from_secs(20), connects).await.unwrap();
    }
}
