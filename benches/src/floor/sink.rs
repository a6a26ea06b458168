//! The floor of a small batch on the Kafka port: one thread reads a request, checks the batch's CRC-32C, writes it to a
//! file and responds. There is no log and no replication.

use std::fs::{self, File};
use std::net::TcpListener;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process;

use anyhow::{Context, Result, ensure};
use bytes::{Bytes, BytesMut};
use kafka_wire::messages::produce::{
    PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceResponse,
};
use kafka_wire::{Api, RequestHeader, Wire, WireReader, WireWriter, response_frame};
use model::batch::Batch;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::harness::announce;
use crate::load::block_on;

/// Size of a frame's length prefix. The length excludes the prefix.
const LENGTH_BYTES: usize = 4;
const BUFFER_BYTES: usize = 256 << 10;

/// Serves one connection at a time.
pub(super) fn serve(listener: TcpListener, data: &Path) -> Result<()> {
    let address = listener.local_addr()?;
    listener.set_nonblocking(true)?;
    block_on(async {
        let listener = tokio::net::TcpListener::from_std(listener)?;
        announce(address)?;
        let path = data.join(format!("sunk-{}", process::id()));
        loop {
            let (connection, _) = listener.accept().await?;
            connection.set_nodelay(true)?;
            sink(connection, &File::create(&path)?).await?;
            fs::remove_file(&path)?;
        }
    })
}

/// Serves requests until the client disconnects.
async fn sink(mut connection: TcpStream, file: &File) -> Result<()> {
    let mut received = BytesMut::with_capacity(BUFFER_BYTES);
    let mut written = 0;
    while connection.read_buf(&mut received).await? > 0 {
        while let Some(frame) = next_frame(&mut received) {
            let (answer, batch) = take(frame)?;
            file.write_all_at(&batch, written)?;
            written += batch.len() as u64;
            connection.write_all(&answer).await?;
        }
        received.reserve(BUFFER_BYTES);
    }
    Ok(())
}

fn next_frame(received: &mut BytesMut) -> Option<Bytes> {
    let length = u32::from_be_bytes(*received.first_chunk::<LENGTH_BYTES>()?);
    let whole = LENGTH_BYTES + length as usize;
    (received.len() >= whole).then(|| received.split_to(whole).freeze().slice(LENGTH_BYTES..))
}

/// Checks a request's batch. Returns the encoded response and the batch.
fn take(frame: Bytes) -> Result<(Vec<u8>, Bytes)> {
    let mut reader = WireReader::new(frame);
    let header = RequestHeader::read(&mut reader)?;
    let form = Api::Produce.form(header.version);
    ensure!(header.api_key == Api::Produce as i16, "not a batch");
    let request = ProduceRequest::read(&mut reader, form)?;
    let topic = request.topic_data.into_iter().next().context("no topic")?;
    let data = topic.partition_data.into_iter().next();
    let batch = data.and_then(|data| data.records).context("no batch")?;
    Batch::parse(batch.clone())?.check_crc()?;
    let answer = ProduceResponse {
        responses: vec![TopicProduceResponse {
            name: topic.name,
            partition_responses: vec![PartitionProduceResponse::default()],
            ..TopicProduceResponse::default()
        }],
        ..ProduceResponse::default()
    };
    let mut body = WireWriter::default();
    answer.write(&mut body, form)?;
    let pieces = response_frame(Api::Produce, header.version, header.correlation_id, body)?;
    Ok((pieces.concat(), batch))
}
