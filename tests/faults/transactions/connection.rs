//! A connection to a broker's Kafka port, with one request at a time.

use std::io;

use kafka_wire::ApiRequest;
use kafka_wire::messages::api_versions::ApiVersionsRequest;
use strandline_tests::harness::kafka::{frame, read_response};
use strandline_tests::transactions::Failure;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

pub(crate) struct KafkaLink(TcpStream);

impl KafkaLink {
    /// Begins with ApiVersions, as every client does. So the broker has accepted it before any other request is sent.
    pub(super) async fn open(address: &str) -> Option<Self> {
        let mut link = Self(TcpStream::connect(address).await.ok()?);
        link.ask(ApiVersionsRequest::default(), 0).await.ok()?;
        Some(link)
    }

    pub(super) async fn ask<R: ApiRequest>(
        &mut self,
        request: R,
        version: i16,
    ) -> Result<R::Response, Failure> {
        let response = self.exchange(frame(&request, version)).await;
        let response = response.and_then(|bytes| read_response::<R>(&mut &bytes[..], version));
        response.map_err(|_| Failure::Transient)
    }

    /// Both frames begin with their length.
    async fn exchange(&mut self, request: Vec<u8>) -> io::Result<Vec<u8>> {
        self.0.write_all(&request).await?;
        let length = self.0.read_u32().await?;
        let mut response = length.to_be_bytes().to_vec();
        (&mut self.0)
            .take(length.into())
            .read_to_end(&mut response)
            .await?;
        Ok(response)
    }
}
