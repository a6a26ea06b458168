//! A connection's receive buffer. An idle connection holds none.

use std::io::{self, ErrorKind};

use amqp_wire::{AmqpDecodeError, AmqpFrame, PROTOCOL_HEADER};
use bytes::BytesMut;
use tls::Socket;

/// The size of a read after a smaller one.
const FIRST_READ_BYTES: usize = 4 << 10;

/// The size of a read while the client sends much.
pub(crate) const READ_BYTES: usize = 64 << 10;

/// The limit for a frame until the client has chosen `frame_max`. A login with a JWT needs this much.
const FIRST_FRAME_BYTES_MAX: u32 = 8 << 10;

pub(crate) struct AmqpInput<'a> {
    pub(crate) socket: &'a Socket,
    pub(crate) frame_bytes_max: u32,
    /// At most one incomplete frame and one read.
    buffer: BytesMut,
    read_bytes: usize,
}

impl<'a> AmqpInput<'a> {
    pub(crate) fn new(socket: &'a Socket) -> Self {
        Self {
            socket,
            frame_bytes_max: FIRST_FRAME_BYTES_MAX,
            buffer: BytesMut::new(),
            read_bytes: FIRST_READ_BYTES,
        }
    }

    /// Waits for more bytes and returns their number. The end of the stream is an error. Cancel safe.
    pub(crate) async fn read(&mut self) -> io::Result<usize> {
        loop {
            if self.buffer.is_empty() {
                self.discard();
            }
            self.socket.readable().await?;
            self.buffer.reserve(self.read_bytes);
            match self.socket.try_read_buf(&mut self.buffer) {
                Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
                Ok(bytes) => {
                    self.read_bytes = match bytes < FIRST_READ_BYTES {
                        true => FIRST_READ_BYTES,
                        false => READ_BYTES,
                    };
                    return Ok(bytes);
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Reads the first bytes of a connection. Returns whether they ask for AMQP 0-9-1.
    pub(crate) async fn protocol_header(&mut self) -> io::Result<bool> {
        while self.buffer.len() < PROTOCOL_HEADER.len() {
            self.read().await?;
        }
        Ok(*self.buffer.split_to(PROTOCOL_HEADER.len()) == PROTOCOL_HEADER)
    }

    /// Takes the next frame that has been read completely.
    pub(crate) fn frame(&mut self) -> Result<Option<AmqpFrame>, AmqpDecodeError> {
        AmqpFrame::split(&mut self.buffer, self.frame_bytes_max)
    }

    /// Drops what has been read.
    pub(crate) fn discard(&mut self) {
        self.buffer = BytesMut::new();
    }
}
