//! Loads the files of keys and certificates, and follows their changes. A bad file never replaces a good one.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use metrics::gauge;
use model::Timestamp;
use rustls::pki_types::CertificateDer;

use crate::configs::TlsConfigs;
use crate::operator::{OperatorCertificate, client_authorities};
use crate::pem::PemBlocks;
use crate::{ClusterKey, TlsError};

const FILE_BYTES_MAX: u64 = 1 << 20;
/// Two thirds of the lifetime of a broker's certificate.
const RENEW_AFTER: Duration = Duration::from_secs(20 * 24 * 60 * 60);
/// The certificate is also renewed if the clock is this far before its issue, well before it would be not yet valid.
const CLOCK_JUMP_MAX: Duration = Duration::from_secs(60 * 60);

/// A broker's identity and files. The default means no TLS.
#[derive(Clone, Debug, Default)]
pub struct TlsSettings {
    /// The id in the broker's certificate.
    pub broker: u32,
    /// The host names and IP addresses in the broker's certificate. [`BROKER_NAME`](crate::BROKER_NAME), `localhost`,
    /// `127.0.0.1` and `::1` are added; wildcard addresses and invalid names are skipped.
    pub names: Vec<String>,
    /// The [`ClusterKey`].
    pub cluster_key: Option<PathBuf>,
    /// A certificate, followed by its chain, that clients see instead of the broker's own.
    pub certificate: Option<PathBuf>,
    /// The private key of `certificate`. Default: in the same file.
    pub key: Option<PathBuf>,
    /// Further CAs of users' certificates.
    pub client_ca: Option<PathBuf>,
}

/// The last good contents of all files.
#[derive(Default)]
pub(crate) struct TlsFiles {
    settings: TlsSettings,
    cluster_key: Option<WatchedPem<Arc<ClusterKey>>>,
    certificate: Option<WatchedPem<OperatorCertificate>>,
    client_ca: Option<WatchedPem<Vec<CertificateDer<'static>>>>,
    /// When the configurations were built; `None` if a file has changed since.
    built: Option<Timestamp>,
    build_error: LastLogged,
    expiry_warning: LastLogged,
}

impl TlsFiles {
    pub(crate) fn load(settings: TlsSettings) -> Result<Self, TlsError> {
        if settings.certificate.is_none() && settings.key.is_some() {
            return Err(TlsError::KeyWithoutCertificate);
        }
        let has_tls = settings.certificate.is_some() || settings.cluster_key.is_some();
        if !has_tls && settings.client_ca.is_some() {
            return Err(TlsError::ClientCaWithoutTls);
        }
        let key = settings.key.as_deref();
        let cluster_key = (settings.cluster_key.as_deref())
            .map(|path| WatchedPem::load(path, None, shared_cluster_key))
            .transpose()?;
        let certificate = (settings.certificate.as_deref())
            .map(|path| WatchedPem::load(path, key, OperatorCertificate::from_blocks))
            .transpose()?;
        let client_ca = (settings.client_ca.as_deref())
            .map(|path| WatchedPem::load(path, None, client_authorities))
            .transpose()?;
        Ok(Self {
            settings,
            cluster_key,
            certificate,
            client_ca,
            ..Self::default()
        })
    }

    /// Builds the configurations, with a new certificate for the broker.
    pub(crate) fn build(&mut self, now: Timestamp) -> Result<TlsConfigs, TlsError> {
        let key = self.cluster_key.as_ref().map(|file| &file.value);
        let operator = self.certificate.as_ref().map(|file| &file.value.certified);
        let client_ca = self.client_ca.as_ref().map(|file| file.value.as_slice());
        let client_ca = client_ca.unwrap_or_default();
        let configs = TlsConfigs::new(&self.settings, key, operator, client_ca, now)?;
        self.built = Some(now);
        Ok(configs)
    }

    /// Reads the files again. Returns new configurations if one has changed or the broker's certificate is due.
    pub(crate) fn reload(&mut self, now: Timestamp) -> Option<TlsConfigs> {
        let current_certificate = |blocks: &PemBlocks| {
            let certificate = OperatorCertificate::from_blocks(blocks)?;
            certificate.check_current(now).map(|()| certificate)
        };
        let changes = [
            (self.cluster_key.as_mut()).is_some_and(|file| file.reload(shared_cluster_key)),
            (self.certificate.as_mut()).is_some_and(|file| file.reload(current_certificate)),
            (self.client_ca.as_mut()).is_some_and(|file| file.reload(client_authorities)),
        ];
        if changes.contains(&true) {
            self.built = None;
        }
        let is_renewal = self.built.is_some();
        if let Some(built) = self.built {
            let is_fresh = (built.minus(CLOCK_JUMP_MAX)..built.plus(RENEW_AFTER)).contains(&now);
            if is_fresh || self.cluster_key.is_none() {
                return None;
            }
        }
        let built = self.build(now);
        if let Some(error) = self.build_error.if_new(built.as_ref().err()) {
            tracing::error!(%error, "cannot update the TLS certificates, keeping the previous ones");
        }
        if is_renewal && built.is_ok() {
            tracing::info!("renewed this broker's certificate");
        }
        built.ok()
    }

    pub(crate) fn operator_expiry(&self) -> Option<Timestamp> {
        let seconds = self
            .certificate
            .as_ref()?
            .value
            .validity
            .not_after
            .timestamp();
        Some(Timestamp::from_millis(seconds.saturating_mul(1_000)))
    }

    /// Sets the gauges, and warns once if the certificate that clients see is not valid now.
    pub(crate) fn report(&mut self, configs: &TlsConfigs, now: Timestamp) {
        const EXPIRY: &str = "strandline_certificate_expiry_timestamp_seconds";
        if let Some(cluster) = &configs.cluster {
            let seconds = cluster.expires.as_millis() / 1_000;
            gauge!(EXPIRY, "certificate" => "broker").set(seconds as f64);
        }
        if let Some(file) = &self.certificate {
            let seconds = file.value.validity.not_after.timestamp();
            gauge!(EXPIRY, "certificate" => "clients").set(seconds as f64);
            let problem = file.value.check_current(now).err();
            if let Some(error) = self.expiry_warning.if_new(problem.as_ref()) {
                let file = file.source.names();
                tracing::warn!(file, %error, "clients will refuse this broker's TLS certificate");
            }
        }
        let errors = [
            self.cluster_key.as_ref().map(|file| &file.error),
            self.certificate.as_ref().map(|file| &file.error),
            self.client_ca.as_ref().map(|file| &file.error),
            Some(&self.build_error),
        ];
        let is_invalid = errors.into_iter().flatten().any(|error| error.0.is_some());
        gauge!("strandline_tls_files_invalid").set(f64::from(u8::from(is_invalid)));
    }
}

fn shared_cluster_key(blocks: &PemBlocks) -> Result<Arc<ClusterKey>, TlsError> {
    ClusterKey::from_blocks(blocks).map(Arc::new)
}

/// The last good value of a file, or of a certificate's two files.
struct WatchedPem<T> {
    source: PemSource,
    blocks: PemBlocks,
    value: T,
    error: LastLogged,
}

impl<T> WatchedPem<T> {
    fn load(
        path: &Path,
        key_path: Option<&Path>,
        parse: impl FnOnce(&PemBlocks) -> Result<T, TlsError>,
    ) -> Result<Self, TlsError> {
        let mut source = PemSource {
            path: path.to_owned(),
            key_path: key_path.filter(|key| *key != path).map(Path::to_owned),
            has_warned: false,
        };
        let blocks = source.read()?;
        let value = parse(&blocks).map_err(|problem| in_files(source.names(), problem))?;
        Ok(Self {
            source,
            blocks,
            value,
            error: LastLogged::default(),
        })
    }

    /// Returns whether the value has changed.
    fn reload(&mut self, parse: impl FnOnce(&PemBlocks) -> Result<T, TlsError>) -> bool {
        let changed = self.replace(parse);
        if let Some(error) = self.error.if_new(changed.as_ref().err()) {
            tracing::warn!(%error, "invalid TLS file, keeping its previous contents");
        }
        changed.unwrap_or(false)
    }

    fn replace(
        &mut self,
        parse: impl FnOnce(&PemBlocks) -> Result<T, TlsError>,
    ) -> Result<bool, TlsError> {
        let blocks = self.source.read()?;
        if blocks == self.blocks {
            return Ok(false);
        }
        self.value = parse(&blocks).map_err(|problem| in_files(self.source.names(), problem))?;
        self.blocks = blocks;
        tracing::info!(file = self.source.names(), "reloaded a changed TLS file");
        Ok(true)
    }
}

struct PemSource {
    path: PathBuf,
    /// Another file that supplies the private key.
    key_path: Option<PathBuf>,
    has_warned: bool,
}

impl PemSource {
    fn read(&mut self) -> Result<PemBlocks, TlsError> {
        let read_named = |path: &Path| {
            read_file(path).map_err(|problem| in_files(path.display().to_string(), problem))
        };
        let (mut blocks, mut is_public) = read_named(&self.path)?;
        if let Some(path) = &self.key_path {
            let (other, is_other_public) = read_named(path)?;
            (blocks.keys, is_public) = (other.keys, is_other_public);
        }
        if is_public && !blocks.keys.is_empty() && !self.has_warned {
            self.has_warned = true;
            let file = self.key_path.as_ref().unwrap_or(&self.path).display();
            tracing::warn!(%file, "every user of this machine can read a private key; run `chmod o-r` on it");
        }
        Ok(blocks)
    }

    fn names(&self) -> String {
        match &self.key_path {
            Some(key) => format!("{} with {}", self.path.display(), key.display()),
            None => self.path.display().to_string(),
        }
    }
}

/// The CAs in a file.
pub(crate) fn read_authorities(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let read = read_file(path).and_then(|(blocks, _)| client_authorities(&blocks));
    read.map_err(|problem| in_files(path.display().to_string(), problem))
}

/// Returns the file's blocks, and whether everyone may read it.
fn read_file(path: &Path) -> Result<(PemBlocks, bool), TlsError> {
    // Opening a pipe would block.
    let metadata = fs::metadata(path).map_err(TlsError::Read)?;
    if !metadata.is_file() {
        return Err(TlsError::NotAFile);
    }
    let mut bytes = Vec::new();
    let file = File::open(path).map_err(TlsError::Read)?;
    let read = file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes);
    if read.map_err(TlsError::Read)? as u64 > FILE_BYTES_MAX {
        let limit = FILE_BYTES_MAX;
        return Err(TlsError::TooLarge { limit });
    }
    let is_public = metadata.permissions().mode() & 0o004 != 0;
    Ok((PemBlocks::parse(&bytes)?, is_public))
}

fn in_files(files: String, problem: TlsError) -> TlsError {
    let problem = Box::new(problem);
    TlsError::File { files, problem }
}

/// The text of an error that persists, so that it is logged once.
#[derive(Default)]
struct LastLogged(Option<String>);

impl LastLogged {
    /// Records the current error or its absence. Returns the error if it differs from the previous one.
    fn if_new<'a>(&mut self, error: Option<&'a TlsError>) -> Option<&'a TlsError> {
        let previous = std::mem::replace(&mut self.0, error.map(TlsError::to_string));
        error.filter(|_| previous != self.0)
    }
}
