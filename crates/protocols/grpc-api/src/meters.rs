//! Per-RPC metrics: latency, failures and open streams. Handles are registered once.

use broker::Broker;
use metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};
use tokio::time::Instant;
use tonic::{Response, Status};

use rpc::v1;

use crate::failure;

/// The latency and the failures of one RPC.
#[derive(Clone)]
pub struct Meter {
    seconds: Histogram,
    failures: Counter,
}

impl Meter {
    /// Registers the metrics with the current recorder.
    pub fn of(rpc: &'static str) -> Self {
        Self {
            seconds: histogram!("strandline_grpc_request_seconds", "rpc" => rpc),
            failures: counter!("strandline_grpc_failures_total", "rpc" => rpc),
        }
    }

    /// Like [`Meter::call`], but fails with `NOT_READY` unless this broker has joined the cluster.
    pub async fn call_joined<T>(
        &self,
        broker: &Broker,
        work: impl Future<Output = Result<T, v1::Error>>,
    ) -> Result<Response<T>, Status> {
        let joined = broker.joined();
        self.call(async {
            joined.map_err(|error| failure::not_joined(&error))?;
            work.await
        })
        .await
    }

    /// Like [`Meter::call_joined`], but first waits for metadata changes that other brokers acknowledged.
    pub async fn call_refreshed<T>(
        &self,
        broker: &Broker,
        work: impl Future<Output = Result<T, v1::Error>>,
    ) -> Result<Response<T>, Status> {
        let refreshed = async {
            broker.refresh_metadata().await;
            work.await
        };
        self.call_joined(broker, refreshed).await
    }

    /// Runs and measures one call, and converts its error to a status.
    pub(crate) async fn call<T>(
        &self,
        work: impl Future<Output = Result<T, v1::Error>>,
    ) -> Result<Response<T>, Status> {
        let started = Instant::now();
        let answer = work.await;
        self.seconds.record(started.elapsed());
        match answer {
            Ok(message) => Ok(Response::new(message)),
            Err(error) => {
                self.failures.increment(1);
                Err(error.into())
            }
        }
    }
}

#[derive(Clone)]
pub(crate) struct StreamMeter(Gauge);

impl StreamMeter {
    /// Registers the gauge with the current recorder.
    pub(crate) fn of(rpc: &'static str) -> Self {
        Self(gauge!("strandline_grpc_open_streams", "rpc" => rpc))
    }

    /// Counts a stream until the guard is dropped.
    pub(crate) fn open(&self) -> OpenStream {
        self.0.increment(1);
        OpenStream(self.0.clone())
    }
}

pub(crate) struct OpenStream(Gauge);

impl Drop for OpenStream {
    fn drop(&mut self) {
        self.0.decrement(1);
    }
}
