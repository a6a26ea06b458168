//! The publisher and the workers over the gRPC service `Queue`. Each runs its own runtime on the calling thread.

use std::mem;
use std::net::SocketAddr;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use rpc::v1::queue_client::QueueClient;
use rpc::v1::receive_request::Request;
use rpc::v1::{
    AcknowledgeRequest, LeaseAction, LeaseResult, LeasedMessage, ReceiveRequest, ReceiveResponse,
    ReceiveSettle, ReceiveStart, ReceiveStop, Record, SendEntry, SendRequest, TakeRequest,
};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};
use tonic::transport::{Channel, Endpoint};

use super::{Publisher, Tally, Worker};
use crate::wire::{Connection, Requests, Responses, SILENCE_MAX, frame};

/// Below tonic's limit for a response.
const TAKE_BYTES_MAX: i32 = 3 << 20;

/// Sends each flush as one `Send`; the calls run concurrently.
pub(super) struct GrpcPublisher {
    client: QueueClient<Channel>,
    queue: String,
    entries: Vec<SendEntry>,
    calls: JoinSet<Result<u64>>,
    confirmed: u64,
    runtime: Runtime,
}

impl GrpcPublisher {
    pub(super) fn open(server: SocketAddr, queue: &str) -> Result<Self> {
        let runtime = runtime()?;
        Ok(Self {
            client: runtime.block_on(connect(server))?,
            queue: queue.to_owned(),
            entries: Vec::new(),
            calls: JoinSet::new(),
            confirmed: 0,
            runtime,
        })
    }
}

impl Publisher for GrpcPublisher {
    fn put(&mut self, body: &[u8]) {
        let record = Record {
            value: Some(Bytes::copy_from_slice(body)),
            ..Record::default()
        };
        self.entries.push(SendEntry {
            record: Some(record),
            ..SendEntry::default()
        });
    }

    fn flush(&mut self) -> Result<()> {
        let request = SendRequest {
            vhost: String::new(),
            queue: self.queue.clone(),
            messages: mem::take(&mut self.entries),
        };
        let call = send(self.client.clone(), request);
        self.calls.spawn_on(call, self.runtime.handle());
        Ok(())
    }

    fn confirmed(&mut self) -> Result<u64> {
        let call = self.runtime.block_on(self.calls.join_next());
        self.confirmed += call.context("fewer results than messages")???;
        Ok(self.confirmed)
    }
}

async fn send(mut client: QueueClient<Channel>, request: SendRequest) -> Result<u64> {
    let results = client.send(request).await?.into_inner().results;
    if let Some(error) = results.iter().find_map(|result| result.error.as_ref()) {
        bail!("a message was refused: {}", error.message);
    }
    Ok(results.len() as u64)
}

/// Acknowledges the messages of each response on its `Receive` stream.
pub(super) struct GrpcWorker {
    requests: Requests,
    responses: Responses,
    /// Acknowledgements without a result.
    unanswered: usize,
    runtime: Runtime,
}

impl GrpcWorker {
    pub(super) fn open(server: SocketAddr, queue: &str, prefetch: u64) -> Result<Self> {
        let runtime = runtime()?;
        let connection = runtime.block_on(Connection::open(server))?;
        let call = connection.call("strandline.v1.Queue/Receive");
        let (requests, responses) = runtime.block_on(call)?;
        let mut worker = Self {
            requests,
            responses,
            unanswered: 0,
            runtime,
        };
        worker.request(Request::Start(ReceiveStart {
            queue: queue.to_owned(),
            max_held: i32::try_from(prefetch)?,
            ..ReceiveStart::default()
        }))?;
        Ok(worker)
    }

    fn request(&mut self, request: Request) -> Result<()> {
        let request = Some(request);
        self.requests.send(frame(&ReceiveRequest { request })?)
    }

    /// Waits for messages or results, and returns the messages.
    fn next(&mut self) -> Result<Vec<LeasedMessage>> {
        let response = self.runtime.block_on(next_filled(&mut self.responses))?;
        check(&response.results)?;
        self.unanswered = self.unanswered.saturating_sub(response.results.len());
        Ok(response.messages)
    }
}

impl Worker for GrpcWorker {
    fn work(&mut self, tally: &mut Tally) -> Result<()> {
        let mut leases = Vec::new();
        for message in self.next()? {
            tally.count(body(&message)?)?;
            leases.push(message.lease);
        }
        if leases.is_empty() {
            return Ok(());
        }
        self.unanswered += leases.len();
        self.request(Request::Settle(ReceiveSettle {
            leases,
            action: LeaseAction::Acknowledge.into(),
            duration_ms: None,
        }))
    }

    fn finish(&mut self) -> Result<()> {
        while self.unanswered > 0 {
            ensure!(self.next()?.is_empty(), "messages followed the last one");
        }
        // A stream that outlived this pass could lease messages of the next one.
        self.request(Request::Stop(ReceiveStop {}))?;
        let (runtime, responses) = (&self.runtime, &mut self.responses);
        while let Some(response) = runtime.block_on(responses.next::<ReceiveResponse>())? {
            ensure!(response.messages.is_empty(), "messages followed the stop");
        }
        Ok(())
    }
}

/// Skips the empty responses of an idle stream.
async fn next_filled(responses: &mut Responses) -> Result<ReceiveResponse> {
    let deadline = Instant::now() + SILENCE_MAX;
    loop {
        let next = timeout_at(deadline, responses.next::<ReceiveResponse>()).await;
        let response = next?.context("receiving")?.context("the stream ended")?;
        if !response.messages.is_empty() || !response.results.is_empty() {
            return Ok(response);
        }
    }
}

/// Calls `Take` for one message, then `Acknowledge`.
pub(super) struct TakingWorker {
    client: QueueClient<Channel>,
    queue: String,
    runtime: Runtime,
}

impl TakingWorker {
    pub(super) fn open(server: SocketAddr, queue: &str) -> Result<Self> {
        let runtime = runtime()?;
        Ok(Self {
            client: runtime.block_on(connect(server))?,
            queue: queue.to_owned(),
            runtime,
        })
    }
}

impl Worker for TakingWorker {
    fn work(&mut self, tally: &mut Tally) -> Result<()> {
        let taken = take_and_acknowledge(&mut self.client, &self.queue, 1);
        for message in self.runtime.block_on(taken)? {
            tally.count(body(&message)?)?;
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<()> {
        // Each acknowledgement was awaited.
        Ok(())
    }
}

/// Takes 1 to `count` messages and acknowledges them.
pub(super) async fn take_and_acknowledge(
    client: &mut QueueClient<Channel>,
    queue: &str,
    count: usize,
) -> Result<Vec<LeasedMessage>> {
    let request = TakeRequest {
        queue: queue.to_owned(),
        max_messages: i32::try_from(count)?,
        max_bytes: TAKE_BYTES_MAX,
        max_wait_ms: i32::try_from(SILENCE_MAX.as_millis())?,
        ..TakeRequest::default()
    };
    let messages = client.take(request).await?.into_inner().messages;
    ensure!(!messages.is_empty(), "no message within {SILENCE_MAX:?}");
    let request = AcknowledgeRequest {
        vhost: String::new(),
        queue: queue.to_owned(),
        leases: messages.iter().map(|taken| taken.lease.clone()).collect(),
    };
    check(&client.acknowledge(request).await?.into_inner().results)?;
    Ok(messages)
}

pub(super) async fn connect(server: SocketAddr) -> Result<QueueClient<Channel>> {
    let endpoint = Endpoint::from_shared(format!("http://{server}"))?;
    Ok(QueueClient::new(endpoint.connect().await?))
}

fn runtime() -> Result<Runtime> {
    Ok(Builder::new_current_thread().enable_all().build()?)
}

fn body(leased: &LeasedMessage) -> Result<&[u8]> {
    let message = leased.message.as_ref();
    let value = message.and_then(|message| message.record.as_ref()?.value.as_deref());
    value.context("a message without a value")
}

fn check(results: &[LeaseResult]) -> Result<()> {
    match results.iter().find_map(|result| result.error.as_ref()) {
        Some(error) => bail!("an acknowledgement was refused: {}", error.message),
        None => Ok(()),
    }
}
