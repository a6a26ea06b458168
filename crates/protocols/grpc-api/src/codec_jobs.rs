//! Runs compression and decompression on blocking threads, so a large batch does not stall its core's connections.
//!
//! The limit on concurrent jobs also bounds the memory of decompressed batches.

use std::sync::Arc;

use model::batch::Codec;
use rpc::{Reason, v1};
use tokio::sync::Semaphore;

/// Inline limit for uncompressed data, which is only copied.
const INLINE_PLAIN_BYTES: usize = 256 << 10;
/// Compressing is a hundred times slower.
const INLINE_CODEC_BYTES: usize = 8 << 10;

/// Runs codec jobs. Clones share the limit.
#[derive(Clone)]
pub(crate) struct CodecJobs(Arc<Semaphore>);

impl CodecJobs {
    pub(crate) fn new(jobs_max: usize) -> Self {
        Self(Arc::new(Semaphore::new(jobs_max)))
    }

    /// Runs `work`, which compresses `bytes` bytes. Small jobs run inline.
    pub(crate) async fn compress<T: Send + 'static>(
        &self,
        codec: Codec,
        bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, v1::Error> {
        let limit = match codec {
            Codec::None => INLINE_PLAIN_BYTES,
            _ => INLINE_CODEC_BYTES,
        };
        if bytes <= limit {
            Ok(work())
        } else {
            self.run_blocking(work).await
        }
    }

    /// Runs `work`, which decodes `bytes` stored bytes. Compressed input never runs inline: it may expand greatly.
    pub(crate) async fn decompress<T: Send + 'static>(
        &self,
        any_compressed: bool,
        bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, v1::Error> {
        if !any_compressed && bytes <= INLINE_PLAIN_BYTES {
            Ok(work())
        } else {
            self.run_blocking(work).await
        }
    }

    async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, v1::Error> {
        // Never closed.
        let permit = Arc::clone(&self.0).acquire_owned().await.ok();
        let job = tokio::task::spawn_blocking(move || {
            let done = work();
            drop(permit);
            done
        });
        job.await.map_err(|error| {
            let message = format!("a batch could not be converted: {error}; see the broker's log");
            v1::Error::new(Reason::Internal, message)
        })
    }
}
