//! Writes a topic while a worker of a window queue keeps up with it, so that queue commands lie between the batches.

use std::net::SocketAddr;

use anyhow::{Context, Result};
use bytes::Bytes;
use rpc::v1::{CreateQueueRequest, ProduceStreamResponse, QueueWindow};

use super::grpc::{connect, take_and_acknowledge};
use crate::load::closed_loop::check;
use crate::load::{block_on, produce_frame};
use crate::wire::Connection;

/// A producer to partition 0 of a topic, in lockstep with a worker. The window gets the topic's name.
pub(crate) struct BusyWindow<'a> {
    pub(crate) topic: &'a str,
    /// A batch of one record.
    pub(crate) batch: &'a Bytes,
    /// A multiple of `batches_per_take`.
    pub(crate) batches: usize,
    /// After this many batches, the worker takes their records and acknowledges them.
    pub(crate) batches_per_take: usize,
}

impl BusyWindow<'_> {
    pub(crate) fn run(&self, server: SocketAddr) -> Result<()> {
        block_on(self.write(server))
    }

    async fn write(&self, server: SocketAddr) -> Result<()> {
        let mut queues = connect(server).await?;
        let window = QueueWindow {
            topic: self.topic.to_owned(),
            start: None,
        };
        let request = CreateQueueRequest {
            name: self.topic.to_owned(),
            window: Some(window),
            ..CreateQueueRequest::default()
        };
        queues.create_queue(request).await?;
        let message = produce_frame(self.topic, 0, self.batch.clone())?;
        let connection = Connection::open(server).await?;
        let call = connection.call("strandline.v1.Producer/ProduceStream");
        let (mut requests, mut responses) = call.await?;
        for _ in 0..self.batches / self.batches_per_take {
            for _ in 0..self.batches_per_take {
                requests.send(message.clone())?;
            }
            let (mut written, mut taken) = (0, 0);
            while written < self.batches_per_take {
                let response: ProduceStreamResponse =
                    responses.next().await?.context("no answer")?;
                check(&response)?;
                written += response.results.len();
            }
            while taken < written {
                let messages = take_and_acknowledge(&mut queues, self.topic, written - taken);
                taken += messages.await?.len();
            }
        }
        requests.finish()
    }
}
