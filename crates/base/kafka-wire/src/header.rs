//! Request and response headers.

use crate::api::Api;
use crate::error::{ReadError, WriteError};
use crate::message::read_tags;
use crate::reader::WireReader;
use crate::wire::{Form, Wire};
use crate::writer::WireWriter;

/// A request header.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestHeader {
    /// See [`Api::of_key`].
    pub api_key: i16,
    /// May be unsupported.
    pub version: i16,
    /// Echoed in the response.
    pub correlation_id: i32,
    pub client_id: Option<String>,
}

/// The client id never uses a compact length, so that a broker can parse it in any version.
const PLAIN: Form = Form {
    version: 0,
    is_flexible: false,
};

impl RequestHeader {
    /// Reads the header. For an unknown API, the header's tagged fields may remain unread before the body.
    pub fn read(reader: &mut WireReader) -> Result<Self, ReadError> {
        let header = Self {
            api_key: i16::read(reader, PLAIN)?,
            version: i16::read(reader, PLAIN)?,
            correlation_id: i32::read(reader, PLAIN)?,
            client_id: Option::read(reader, PLAIN)?,
        };
        if let Some(api) = Api::of_key(header.api_key) {
            for tag in read_tags(reader, api.form(header.version))? {
                tag?;
            }
        }
        Ok(header)
    }

    /// Writes the header, as a client does.
    pub fn write(&self, writer: &mut WireWriter) -> Result<(), WriteError> {
        self.api_key.write(writer, PLAIN)?;
        self.version.write(writer, PLAIN)?;
        self.correlation_id.write(writer, PLAIN)?;
        self.client_id.write(writer, PLAIN)?;
        if Api::of_key(self.api_key).is_some_and(|api| api.form(self.version).is_flexible) {
            writer.put_varint(0);
        }
        Ok(())
    }
}

impl Api {
    /// Writes a response header. For [`Api::ApiVersions`] it never has tagged fields: a client reads it before it knows
    /// the broker's versions.
    pub fn write_response_header(
        self,
        version: i16,
        correlation_id: i32,
        writer: &mut WireWriter,
    ) -> Result<(), WriteError> {
        correlation_id.write(writer, PLAIN)?;
        if self.form(version).is_flexible && self != Self::ApiVersions {
            writer.put_varint(0);
        }
        Ok(())
    }

    /// Reads a response header and returns its correlation id.
    pub fn read_response_header(
        self,
        version: i16,
        reader: &mut WireReader,
    ) -> Result<i32, ReadError> {
        let correlation_id = i32::read(reader, PLAIN)?;
        if self != Self::ApiVersions {
            for tag in read_tags(reader, self.form(version))? {
                tag?;
            }
        }
        Ok(correlation_id)
    }
}
