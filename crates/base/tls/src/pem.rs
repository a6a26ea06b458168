//! Reads and writes PEM (RFC 7468).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use model::text::decode_lossy;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::TlsError;

/// The names of all trusted CAs must fit one handshake message of 64 KiB.
const CERTIFICATES_MAX: usize = 200;
/// The bytes that make a line of 64 characters.
const LINE_BYTES: usize = 48;

/// The certificates and private keys of a PEM text, each in order.
#[derive(PartialEq, Eq)]
pub(crate) struct PemBlocks {
    pub(crate) certificates: Vec<CertificateDer<'static>>,
    pub(crate) keys: Vec<PrivateKeyDer<'static>>,
}

impl PemBlocks {
    /// Ignores other blocks and any text between blocks.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, TlsError> {
        let text = normalize(&decode_lossy(bytes));
        // The parser would skip a block that was appended in another encoding.
        const BEGIN: &[u8] = b"-----BEGIN ";
        if bytes.contains(&0) && bytes.windows(BEGIN.len()).any(|it| it == BEGIN) {
            return Err(TlsError::MalformedPem);
        }
        if text.contains("-----BEGIN ENCRYPTED ") || text.contains("Proc-Type: 4,ENCRYPTED") {
            return Err(TlsError::EncryptedKey);
        }
        let blocks = Self {
            certificates: all(&text)?,
            keys: all(&text)?,
        };
        if blocks.certificates.len() > CERTIFICATES_MAX {
            let limit = CERTIFICATES_MAX;
            return Err(TlsError::TooManyCertificates { limit });
        }
        Ok(blocks)
    }
}

/// Removes the indentation and CR that editors add. Separates the blocks of files that were concatenated without a final
/// newline.
fn normalize(text: &str) -> String {
    let text = text.replace("-----BEGIN ", "\n-----BEGIN ");
    let lines: Vec<_> = text.lines().map(str::trim).collect();
    lines.join("\n")
}

fn all<T: PemObject>(text: &str) -> Result<Vec<T>, TlsError> {
    // The parser's error may quote a line of a key.
    let blocks = T::pem_slice_iter(text.as_bytes());
    blocks
        .map(|block| block.map_err(|_| TlsError::MalformedPem))
        .collect()
}

pub(crate) fn encode_certificate(der: &[u8]) -> String {
    let mut text = "-----BEGIN CERTIFICATE-----\n".to_owned();
    for line in der.chunks(LINE_BYTES) {
        STANDARD.encode_string(line, &mut text);
        text.push('\n');
    }
    text + "-----END CERTIFICATE-----\n"
}
