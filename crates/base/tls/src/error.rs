//! Errors of keys, certificates and their files. None quotes a file's contents.

use std::io;

use thiserror::Error;

/// Why a key or certificate cannot be loaded or issued.
#[allow(missing_docs)]
#[derive(Debug, Error)]
pub enum TlsError {
    /// Another of these errors, with the files in which it was found.
    #[error("cannot use {files}: {problem}")]
    File {
        files: String,
        problem: Box<TlsError>,
    },
    #[error("{0}")]
    Read(io::Error),
    #[error("it is not a regular file")]
    NotAFile,
    #[error("it has more than {limit} bytes; name a PEM file")]
    TooLarge { limit: u64 },
    #[error("it holds more than {limit} certificates; keep only those that are needed")]
    TooManyCertificates { limit: usize },
    #[error("a PEM block is incomplete or damaged; copy the file again")]
    MalformedPem,
    #[error("the private key is encrypted; decrypt it with `openssl pkey -in OLD -out NEW`")]
    EncryptedKey,
    #[error("no certificate found; PEM with a `BEGIN CERTIFICATE` line is expected")]
    NoCertificate,
    #[error("no private key found; PEM with a `BEGIN PRIVATE KEY` line is expected")]
    NoKey,
    #[error("a certificate is not valid X.509; issue it again")]
    MalformedCertificate,
    #[error(
        "the private key is damaged or of an unsupported kind; use ECDSA P-256 or P-384, Ed25519, or RSA of 2,048 to \
         4,096 bits"
    )]
    UnsupportedKey,
    #[error(
        "the private key does not belong to the first certificate; replace both together, and put the certificate \
         before those of its CAs"
    )]
    KeyMismatch,
    #[error(
        "the certificate is older than X.509 version 3; issue it again with a subjectAltName extension"
    )]
    OldVersion,
    #[error(
        "the certificate has no subject alternative name, and clients ignore the common name; issue it again with \
         `subjectAltName = DNS:HOST`"
    )]
    NoNames,
    #[error(
        "the certificate is valid only from {from} to {until}; replace it, or correct this machine's clock"
    )]
    NotCurrent { from: String, until: String },
    #[error(
        "it is not a cluster key, which holds CA certificates and the first one's private key; make one with \
         `strand security key`"
    )]
    NotAClusterKey,
    #[error(
        "this broker has no cluster key; make one with `strand security key` and set `cluster_key`"
    )]
    NoClusterKey,
    #[error("`tls_key` is set without `tls_certificate`; set both or neither")]
    KeyWithoutCertificate,
    #[error(
        "`tls_client_ca` has no effect without TLS; also set `cluster_key` or `tls_certificate`"
    )]
    ClientCaWithoutTls,
    #[error("this system has no root certificates; install them, or name the server's CA")]
    NoSystemRoots,
    #[error("cannot issue a certificate: {0}")]
    Issue(#[from] rcgen::Error),
    #[error("cannot set up TLS: {0}")]
    Configure(#[from] rustls::Error),
    #[error("cannot set up the verification of certificates: {0}")]
    Verifier(#[from] rustls::server::VerifierBuilderError),
}
