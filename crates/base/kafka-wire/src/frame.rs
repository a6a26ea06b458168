//! Frames: a length, a header and a message.

use bytes::{BufMut, Bytes};

use crate::api::{Api, ApiRequest};
use crate::error::WriteError;
use crate::header::RequestHeader;
use crate::writer::WireWriter;

/// The size of the length prefix, which does not count itself.
const LENGTH_BYTES: usize = 4;

/// Encodes a response frame as a list of buffers.
pub fn response_frame(
    api: Api,
    version: i16,
    correlation_id: i32,
    body: WireWriter,
) -> Result<Vec<Bytes>, WriteError> {
    let mut frame = begun();
    api.write_response_header(version, correlation_id, &mut frame)?;
    framed(frame, body)
}

/// Encodes a request frame as a list of buffers.
pub fn request_frame<R: ApiRequest>(
    request: &R,
    version: i16,
    correlation_id: i32,
    client_id: &str,
) -> Result<Vec<Bytes>, WriteError> {
    let mut frame = begun();
    let head = RequestHeader {
        api_key: R::API as i16,
        version,
        correlation_id,
        client_id: Some(client_id.to_owned()),
    };
    head.write(&mut frame)?;
    let mut body = WireWriter::default();
    request.write(&mut body, R::API.form(version))?;
    framed(frame, body)
}

/// Starts a frame with a placeholder length.
fn begun() -> WireWriter {
    let mut frame = WireWriter::default();
    frame.put().put_bytes(0, LENGTH_BYTES);
    frame
}

/// Appends the body to the header and fills in the length.
fn framed(mut frame: WireWriter, body: WireWriter) -> Result<Vec<Bytes>, WriteError> {
    let length = frame.bytes() - LENGTH_BYTES + body.bytes();
    let limit = i32::MAX as usize;
    let said = i32::try_from(length).map_err(|_| WriteError { length, limit })?;
    frame.set_first(said.to_be_bytes());
    frame.append(body);
    Ok(frame.into_pieces())
}
