//! Load generators: closed-loop and open-loop producers of pre-encoded batches, and unthrottled consumers.

mod batches;
mod closed_loop;
mod connects;
mod dirty_log;
mod kafka_clients;
mod kafka_consumer;
mod kafka_open_loop;
mod kafka_producer;
mod kafka_retry;
mod keyed;
mod one_batch;
mod open_loop;
mod protocol;
mod queue;
mod raw_tcp;
mod subscriber;
mod tailing;
mod through;
mod transactional;
pub(crate) mod transform;

pub(crate) use batches::{ORDER_TEXT, batch_of, encoded_batch, order_batch, produce_frame};
pub(crate) use closed_loop::{ClosedLoop, Until};
pub(crate) use connects::Connects;
pub(crate) use dirty_log::DirtyLog;
pub(crate) use kafka_clients::KafkaClients;
pub(crate) use kafka_open_loop::KafkaOpenLoop;
pub(crate) use keyed::KeyedProducer;
pub(crate) use one_batch::acknowledged;
pub(crate) use open_loop::OpenLoop;
pub(crate) use protocol::{CatchUp, Producer, Protocol};
pub(crate) use queue::{
    AmqpPublisher, BusyWindow, QueueAt, QueueProtocol, SMALL_BYTES, Tally, WINDOW, consume,
    create_work_queue, first_delivery, get_each, large_messages, publish, request_and_reply,
};
pub(crate) use raw_tcp::{raw_ping_pong, receive_all, send_batches};
pub(crate) use tailing::TailingClients;
pub(crate) use through::through;
pub(crate) use transactional::{SequencedLoad, SequencedProducer};

use std::future::Future;

use anyhow::Result;

/// Runs a future on the calling thread only.
pub(crate) fn block_on<T>(load: impl Future<Output = Result<T>>) -> Result<T> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?
        .block_on(load)
}
