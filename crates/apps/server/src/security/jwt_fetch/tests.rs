//! Tests against a provider on loopback.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use credentials::JwtSettings;
use model::{Clock, SystemClock};
use parking_lot::Mutex;
use tempfile::TempDir;
use tls::{BrokerTls, ClusterKey, TlsSettings};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

use super::*;
use crate::settings::JwtKeySource;

const HOUR: Duration = Duration::from_secs(3600);

/// Serves its OpenID configuration, and `keys` at every other path, over TLS.
struct Provider {
    issuer: String,
    /// A whole response; an empty one is never sent.
    keys: Mutex<String>,
    fetches: AtomicUsize,
    directory: TempDir,
}

fn ok(body: &str) -> String {
    format!(
        "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    )
}

/// The Ed25519 key of RFC 8037, appendix A.2, under the given id.
fn key_set(id: &str) -> String {
    let x = "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo";
    ok(&format!(
        r#"{{"keys":[{{"kty":"OKP","crv":"Ed25519","kid":"{id}","x":"{x}"}}]}}"#
    ))
}

impl Provider {
    async fn start() -> Arc<Self> {
        let directory = TempDir::new().unwrap();
        let key = directory.path().join("ca.pem");
        std::fs::write(&key, ClusterKey::generate().unwrap().expose()).unwrap();
        let settings = TlsSettings {
            cluster_key: Some(key),
            ..TlsSettings::default()
        };
        let tls = BrokerTls::load(settings, SystemClock.now()).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let provider = Arc::new(Self {
            issuer: format!("https://{}", listener.local_addr().unwrap()),
            keys: Mutex::new(key_set("first")),
            fetches: AtomicUsize::new(0),
            directory,
        });
        let served = provider.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                if let Ok(socket) = tls.accept_http(stream).await {
                    tokio::spawn(served.clone().respond(socket));
                }
            }
        });
        provider
    }

    async fn respond(self: Arc<Self>, socket: tls::Socket) -> std::io::Result<()> {
        let (mut socket, mut head) = (BufReader::new(socket), String::new());
        while socket.read_line(&mut head).await? > 2 {}
        let issuer = &self.issuer;
        let response = if head.starts_with("GET /configuration HTTP/1.1") {
            ok(&format!(
                r#"{{"issuer":"{issuer}","jwks_uri":"{issuer}/keys"}}"#
            ))
        } else {
            self.fetches.fetch_add(1, SeqCst);
            self.keys.lock().clone()
        };
        socket.write_all(response.as_bytes()).await?;
        socket.flush().await?;
        // The client closes.
        socket.read_line(&mut head).await.map(drop)
    }

    fn fetcher(&self, refresh_interval: Duration) -> JwtKeyFetcher {
        let url = ProviderUrl::parse(&format!("{}/configuration", self.issuer)).unwrap();
        let provider = JwtProvider {
            keys: JwtKeySource::Discovery(url.clone()),
            claims: JwtSettings {
                issuer: self.issuer.clone(),
                audience: "audience".to_owned(),
                audience_claim: "aud".to_owned(),
                user_claim: "sub".to_owned(),
            },
            ca: Some(self.directory.path().join("ca.pem")),
            refresh_interval,
        };
        JwtKeyFetcher::new(&provider, &url, true)
    }
}

/// Returns the sender of requests, and each installed verifier as text.
fn follow(
    fetcher: JwtKeyFetcher,
    pause: Duration,
) -> (
    mpsc::Sender<oneshot::Sender<()>>,
    mpsc::UnboundedReceiver<String>,
) {
    let ((requests, received), (installs, installed)) =
        (mpsc::channel(8), mpsc::unbounded_channel());
    let install = move |verifier| drop(installs.send(format!("{verifier:?}")));
    tokio::spawn(fetcher.follow(received, pause, install));
    (requests, installed)
}

async fn next(installed: &mut mpsc::UnboundedReceiver<String>) -> String {
    let next = timeout(Duration::from_secs(30), installed.recv()).await;
    next.unwrap().unwrap()
}

#[tokio::test]
async fn a_login_gets_new_keys_at_once_and_further_ones_cause_no_fetch() {
    let provider = Provider::start().await;
    let (requests, mut installed) = follow(provider.fetcher(HOUR), HOUR);
    assert!(next(&mut installed).await.contains("first"));
    *provider.keys.lock() = key_set("second");
    for number in 0..20 {
        let (waiting, done) = oneshot::channel();
        requests.send(waiting).await.unwrap();
        done.await.unwrap_err();
        let new_keys = installed.try_recv().ok();
        assert_eq!(
            new_keys.is_some_and(|keys| keys.contains("second")),
            number == 0
        );
    }
    assert_eq!(provider.fetches.load(SeqCst), 2);
}

#[tokio::test]
async fn keys_are_fetched_periodically_and_sooner_after_a_failure() {
    const SOON: Duration = Duration::from_millis(10);
    for (refresh_interval, pause, at_first) in
        [(SOON, HOUR, key_set("first")), (HOUR, SOON, ok("{"))]
    {
        let provider = Provider::start().await;
        *provider.keys.lock() = at_first;
        let (_requests, mut installed) = follow(provider.fetcher(refresh_interval), pause);
        let fetched = async {
            while provider.fetches.load(SeqCst) == 0 {
                tokio::time::sleep(SOON).await;
            }
        };
        timeout(Duration::from_secs(30), fetched).await.unwrap();
        *provider.keys.lock() = key_set("second");
        while !next(&mut installed).await.contains("second") {}
    }
}

#[tokio::test]
async fn a_bad_response_is_explained_and_leaves_the_last_keys_in_force() {
    let provider = Provider::start().await;
    let mut fetcher = provider.fetcher(HOUR);
    assert!(fetcher.refresh().await.is_some());
    let (content, moved) = (
        fetcher.content.clone(),
        "HTTP/1.1 302 Found\r\nlocation: /b\r\ncontent-length: 0\r\n\r\n",
    );
    for (response, reason) in [
        (ok("<html>"), "no usable key"),
        (moved.to_owned(), "302 Found; redirects are not followed"),
        (ok(&" ".repeat((1 << 20) + 1)), "more than 1048576 bytes"),
        (String::new(), "no answer within"),
    ] {
        if response.is_empty() {
            fetcher.time_max = Duration::from_millis(200);
        }
        *provider.keys.lock() = response;
        assert!(fetcher.refresh().await.is_none());
        let error = fetcher.last_error.as_deref().unwrap();
        assert!(error.contains(reason), "{error}");
        assert_eq!(fetcher.content, content);
    }
}

#[tokio::test]
async fn a_provider_of_another_ca_or_issuer_gives_no_keys() {
    let (provider, other) = (Provider::start().await, Provider::start().await);
    let (mut by_ca, mut by_issuer) = (provider.fetcher(HOUR), provider.fetcher(HOUR));
    by_ca.provider.ca = other.fetcher(HOUR).provider.ca;
    by_issuer.provider.claims.issuer.push('/');
    for (mut fetcher, reason) in [(by_ca, "check `jwt_ca`"), (by_issuer, "set `jwt_issuer`")] {
        assert!(fetcher.refresh().await.is_none());
        let error = fetcher.last_error.unwrap();
        assert!(error.contains(reason), "{error}");
    }
    assert_eq!(provider.fetches.load(SeqCst), 0);
}
