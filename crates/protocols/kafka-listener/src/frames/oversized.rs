//! Reads an oversized produce request and discards its records, so that each partition can get an error. If the
//! connection closed instead, clients would resend the request forever. The same holds for a group's JoinGroup and SyncGroup, of
//! which only the header is kept.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_wire::Api;
use tls::Socket;
use tokio::time::{Instant, timeout};

use super::{KafkaFrame, KafkaFrameReader, LENGTH_BYTES};
use crate::handlers::produce::IDS_SINCE;
use crate::settings::{KafkaListenerSettings, bytes_due_in};

/// Record bytes buffered at a time.
const CHUNK_BYTES: usize = 64 << 10;

/// Limit on the request without its records: enough for thousands of partitions.
const KEPT_BYTES_MAX: usize = 192 << 10;

struct OversizedProduceReader<'a> {
    frames: &'a mut KafkaFrameReader,
    stream: &'a Socket,
    settings: &'a KafkaListenerSettings,
    /// Bytes still to read.
    left: usize,
    /// The time of the last progress check, and `left` at that time.
    last_check: (Instant, usize),
    kept: BytesMut,
    is_flexible: bool,
}

impl KafkaFrameReader {
    /// Continues after [`KafkaFrameReader::next`] rejected a request of `bytes` bytes. Returns it without its records;
    /// `None` if it is of another API or cannot be read. Not cancel safe.
    pub(crate) async fn without_records(
        &mut self,
        stream: &Socket,
        settings: &KafkaListenerSettings,
        bytes: usize,
    ) -> Option<KafkaFrame> {
        self.buffer.advance(LENGTH_BYTES);
        let api = Api::of_key((&*self.buffer).get_i16());
        let api =
            api.filter(|api| matches!(api, Api::Produce | Api::JoinGroup | Api::SyncGroup))?;
        let mut room = settings.memory.arriving.arrive();
        let memory = settings.request_bytes_max.min(CHUNK_BYTES + KEPT_BYTES_MAX);
        let mut skim = OversizedProduceReader {
            frames: self,
            stream,
            settings,
            left: bytes,
            last_check: (Instant::now(), bytes),
            kept: BytesMut::new(),
            is_flexible: false,
        };
        // A client that sends only a length reserves no memory.
        let version = skim.version(api).await?;
        room.grow(memory).await;
        skim.last_check = (Instant::now(), skim.left);
        timeout(settings.time_for(bytes), skim.rest(api, version))
            .await
            .ok()??;
        Some(KafkaFrame {
            bytes: skim.kept.freeze(),
            oversized: Some(bytes),
            _memory: Some(room),
        })
    }
}

impl OversizedProduceReader<'_> {
    /// Keeps the beginning of the header, and returns the request's version.
    async fn version(&mut self, api: Api) -> Option<i16> {
        // API key, version, correlation id.
        let version = self.keep(2 + 2 + 4).await?.slice(2..).get_i16();
        api.versions().contains(&version).then_some(version)
    }

    async fn rest(&mut self, api: Api, version: i16) -> Option<()> {
        // The client's id, whose length is never a varint.
        self.string().await?;
        self.is_flexible = api.form(version).is_flexible;
        self.tags().await?;
        if api != Api::Produce {
            return self.discard(self.left).await;
        }
        // Transactional id, acks, timeout.
        self.string().await?;
        self.keep(2 + 4).await?;
        for _topic in 0..self.length(4).await? {
            match version {
                IDS_SINCE.. => drop(self.keep(16).await?),
                _ => self.string().await?,
            }
            for _partition in 0..self.length(4).await? {
                self.keep(4).await?;
                self.records().await?;
                self.tags().await?;
            }
            self.tags().await?;
        }
        self.tags().await?;
        (self.left == 0).then_some(())
    }

    /// Drops a partition's records, and keeps a null in their place.
    async fn records(&mut self) -> Option<()> {
        let before = self.kept.len();
        let length = self.length(4).await?;
        self.kept.truncate(before);
        match self.is_flexible {
            true => self.kept.put_u8(0),
            false => self.kept.put_i32(-1),
        }
        self.discard(length).await
    }

    async fn discard(&mut self, mut left: usize) -> Option<()> {
        while left > 0 {
            left -= self.take(left.min(CHUNK_BYTES)).await?.len();
        }
        Some(())
    }

    async fn string(&mut self) -> Option<()> {
        let length = self.length(2).await?;
        self.keep(length).await.map(drop)
    }

    async fn tags(&mut self) -> Option<()> {
        if self.is_flexible {
            for _ in 0..self.varint().await? {
                let (_tag, length) = (self.varint().await?, self.varint().await?);
                self.keep(length).await?;
            }
        }
        Some(())
    }

    /// The length of a string or a list, which has `width` bytes in versions that are not flexible. That of a null is
    /// 0.
    async fn length(&mut self, width: usize) -> Option<usize> {
        match self.is_flexible {
            true => Some(self.varint().await?.saturating_sub(1)),
            false => Some(usize::try_from(self.keep(width).await?.get_int(width)).unwrap_or(0)),
        }
    }

    async fn varint(&mut self) -> Option<usize> {
        let mut value = 0;
        for shift in (0..u32::BITS).step_by(7) {
            let byte = self.keep(1).await?.get_u8();
            value |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(value);
            }
        }
        None
    }

    async fn keep(&mut self, count: usize) -> Option<Bytes> {
        (count <= KEPT_BYTES_MAX.saturating_sub(self.kept.len())).then_some(())?;
        let bytes = self.take(count).await?;
        self.kept.put_slice(&bytes);
        Some(bytes)
    }

    async fn take(&mut self, count: usize) -> Option<Bytes> {
        let passed = self.last_check.0.elapsed();
        if passed >= self.settings.silence_max() {
            let is_slow = self.last_check.1 - self.left < bytes_due_in(passed);
            if is_slow && self.settings.memory.arriving.is_short() {
                return None;
            }
            self.last_check = (Instant::now(), self.left);
        }
        self.left = self.left.checked_sub(count)?;
        self.frames.reserve(count);
        let filled = self.frames.fill(self.stream, count, self.settings).await;
        filled.ok()?;
        Some(self.frames.buffer.split_to(count).freeze())
    }
}
