//! Tests of TLS and credentials, against servers that only shake hands.

use std::fs;
use std::sync::Arc;
use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rpc::{Reason, v1};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use tokio::io::{AsyncWriteExt, copy, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tonic::service::Interceptor;
use tonic::{Request, Status};

use super::*;
use crate::{
    BatchProducer, BatchProducerSettings, CallError, Client, ClientSettings, OutgoingBatch,
    ProduceError, Refusal,
};

const BROKER: &str = "broker.strandline.internal";

/// An empty HTTP/2 SETTINGS frame, with which a server begins.
const SETTINGS: [u8; 9] = [0, 0, 0, 4, 0, 0, 0, 0, 0];

struct Ca(CertifiedIssuer<'static, KeyPair>);

impl Ca {
    fn new(name: &str) -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, name);
        Self(CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap())
    }

    fn trusted(&self) -> ClientSecurity {
        ClientSecurity::default().ca(self.0.pem())
    }

    /// A certificate and its key.
    fn issue(&self, name: &str) -> (String, String) {
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        let certificate = params.signed_by(&key, &*self.0).unwrap();
        (certificate.pem(), key.serialize_pem())
    }

    /// Starts a server with a certificate for `name`. It accepts client certificates of this CA only.
    async fn serve(&self, name: &str) -> String {
        self.serve_with(self.issue(name)).await
    }

    async fn serve_with(&self, (certificate, key): (String, String)) -> String {
        #[allow(deprecated, reason = "ring has no post-quantum key exchange")]
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let read = |pem: String| CertificateDer::from_pem_slice(pem.as_bytes()).unwrap();
        let mut roots = RootCertStore::empty();
        roots.add(read(self.0.pem())).unwrap();
        let clients =
            WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider.clone());
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).unwrap();
        let config = ServerConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_client_cert_verifier(clients.allow_unauthenticated().build().unwrap())
            .with_single_cert(vec![read(certificate)], key);
        let acceptor = TlsAcceptor::from(Arc::new(config.unwrap()));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                match acceptor.accept(stream).into_fallible().await {
                    Ok(mut stream) => {
                        let _ = stream.write_all(&SETTINGS).await;
                        let _ = copy(&mut stream, &mut sink()).await;
                    }
                    Err((_, mut stream)) => drop(copy(&mut stream, &mut sink()).await),
                }
            }
        });
        address
    }
}

async fn shakes_hands(dialer: &TlsDialer, address: &str) -> bool {
    let stream = TcpStream::connect(address).await.unwrap();
    let limit = Duration::from_secs(60);
    dialer.handshake(address, stream, limit).await.is_ok()
}

fn client(address: &str, security: ClientSecurity) -> Client {
    Client::connect_secure(&[address.to_owned()], ClientSettings::default(), security).unwrap()
}

async fn refusal(address: &str, security: ClientSecurity) -> Refusal {
    match client(address, security).admin().list_brokers().await {
        Err(CallError::Refused(refusal)) if !refusal.is_transient() => refusal,
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn a_certificate_for_the_address_or_for_the_brokers_name_is_accepted() {
    let ca = Ca::new("ours");
    let dialer = TlsDialer::new(&ca.trusted()).unwrap();
    for name in ["127.0.0.1", BROKER] {
        assert!(shakes_hands(&dialer, &ca.serve(name).await).await, "{name}");
    }
}

#[tokio::test]
async fn a_wrong_name_and_an_unknown_ca_are_permanent_errors() {
    let ca = Ca::new("ours");
    let named = refusal(&ca.serve("other.example").await, ca.trusted()).await;
    assert!(named.message.contains("another name"), "{named}");
    let foreign = refusal(&Ca::new("theirs").serve(BROKER).await, ca.trusted()).await;
    assert!(foreign.message.contains("unknown CA"), "{foreign}");
    assert_eq!(foreign.reason, TLS_FAILED);
}

#[tokio::test]
async fn a_self_signed_certificate_is_accepted_if_it_is_trusted_current_and_has_the_name() {
    let ca = Ca::new("ours");
    for (name, last_year, is_trusted, problem) in [
        ("127.0.0.1", 4000, true, None),
        ("127.0.0.1", 4000, false, Some("self-signed")),
        ("127.0.0.1", 2000, true, Some("expired")),
        ("other.example", 4000, true, Some("another name")),
    ] {
        let mut params = CertificateParams::new(vec![name.to_owned()]).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = rcgen::date_time_ymd(last_year, 1, 1);
        let key = KeyPair::generate().unwrap();
        let pem = params.self_signed(&key).unwrap().pem();
        let address = ca.serve_with((pem.clone(), key.serialize_pem())).await;
        let security = match is_trusted {
            true => ClientSecurity::default().ca(pem),
            false => ca.trusted(),
        };
        match problem {
            None => assert!(shakes_hands(&TlsDialer::new(&security).unwrap(), &address).await),
            Some(problem) => {
                let refusal = refusal(&address, security).await;
                assert!(refusal.message.contains(problem), "{refusal}");
            }
        }
    }
}

#[tokio::test]
async fn a_broker_without_tls_is_recognised() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(&SETTINGS).await.unwrap();
        let _ = copy(&mut stream, &mut sink()).await;
    });
    let refusal = refusal(&address, Ca::new("ours").trusted()).await;
    assert!(refusal.message.contains("does not use TLS"), "{refusal}");
}

#[tokio::test]
async fn a_rejected_client_certificate_is_reported_and_a_renewed_one_is_used() {
    let (ca, directory) = (Ca::new("ours"), tempfile::tempdir().unwrap());
    let address = ca.serve(BROKER).await;
    let [chain, key] = ["app.crt", "app.key"].map(|name| directory.path().join(name));
    let install = |issued: (String, String)| {
        fs::write(&chain, issued.0).unwrap();
        fs::write(&key, issued.1).unwrap();
    };
    install(Ca::new("theirs").issue("app"));
    let security = ca.trusted().certificate_files(&chain, &key);
    let dialer = TlsDialer::new(&security).unwrap();
    let refusal = refusal(&address, security).await;
    assert!(refusal.is(Reason::NotProven), "{refusal}");
    install(ca.issue("app"));
    assert!(shakes_hands(&dialer, &address).await);
    fs::write(&chain, ca.issue("app").0).unwrap();
    assert!(
        shakes_hands(&dialer, &address).await,
        "the key is still old"
    );
}

#[tokio::test]
async fn producers_do_not_retry_a_permanent_error() {
    let address = Ca::new("theirs").serve(BROKER).await;
    let client = client(&address, Ca::new("ours").trusted());
    for idempotent in [true, false] {
        let settings = BatchProducerSettings {
            idempotent,
            delivery_timeout: Duration::from_secs(3600),
            ..BatchProducerSettings::default()
        };
        let producer = BatchProducer::open(&client, settings);
        let batch = OutgoingBatch::of_values(0, &[""]);
        let delivery = producer.send(batch).await.unwrap();
        let ended = tokio::time::timeout(Duration::from_secs(60), delivery).await;
        assert!(
            matches!(ended, Ok(Err(ProduceError::Refused(_)))),
            "{ended:?}"
        );
    }
}

fn authorization(headers: &mut CallHeaders) -> String {
    let request = headers.call(Request::new(())).unwrap();
    let header = request.metadata().get("authorization").unwrap();
    assert!(header.is_sensitive());
    header.to_str().unwrap().to_owned()
}

#[test]
fn a_password_is_sent_as_basic_and_shows_in_no_debug_output() {
    let security = ClientSecurity::default().password("Aladdin", Secret::new("open sesame"));
    assert!(security.uses_tls());
    let mut headers = CallHeaders::new(&security).unwrap();
    assert_eq!(
        authorization(&mut headers),
        "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ=="
    );
    assert!(!format!("{security:?} {headers:?}").contains("sesame"));
    let mut with_colon = CallHeaders::new(&security.password("a:b", Secret::new("x"))).unwrap();
    assert_eq!(authorization(&mut with_colon), "Basic YTpiOng=");
}

#[test]
fn a_rejected_token_counts_as_a_disconnect_only_if_its_file_has_changed() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("token");
    fs::write(&path, "\u{feff}old\r\n").unwrap();
    let mut headers = CallHeaders::new(&ClientSecurity::default().token_file(&path)).unwrap();
    let in_use = headers.token_in_use();
    assert_eq!(authorization(&mut headers), "Bearer old");
    let is_retried = |in_use: &TokenInUse| {
        let expired = Status::from(v1::Error::new(Reason::NotProven, "expired"));
        CallError::of(&in_use.explain(expired), "h:1", Duration::ZERO).is_transient()
    };
    fs::write(&path, "").unwrap();
    assert!(!is_retried(&in_use));
    fs::write(&path, "new\n").unwrap();
    assert!(is_retried(&in_use));
    assert_eq!(authorization(&mut headers), "Bearer new");
    assert!(!is_retried(&headers.token_in_use()));
}
