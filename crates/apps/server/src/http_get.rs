//! One GET over HTTP/1.1, with or without TLS.

use std::error::Error;
use std::path::PathBuf;

use axum::body::{Body, Bytes, to_bytes};
use axum::http::header::{ACCEPT, AUTHORIZATION, HOST, LOCATION, USER_AGENT};
use axum::http::{Request, StatusCode, Uri};
use boxed::boxed;
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use tls::{HttpsDialer, Socket};
use tokio::net::TcpStream;

/// Only for people.
pub(crate) type HttpFailure = Box<dyn Error + Send + Sync>;

/// How to fetch JSON.
pub struct HttpGet {
    /// The CAs to trust instead of the system's. They are read each time, so that a new file needs no restart.
    pub ca: Option<PathBuf>,
    /// Names them in errors.
    pub ca_setting: &'static str,
    /// The value of that header.
    pub authorization: Option<String>,
    /// The limit of a body.
    pub bytes_max: usize,
}

impl HttpGet {
    /// The body of a response with status 200, or `None` for 404. Follows no redirect. The caller bounds the time.
    #[boxed]
    pub async fn get(&self, url: &str) -> Result<Option<Bytes>, HttpFailure> {
        let url: Uri = url.parse()?;
        let mut request = Request::get(url.path_and_query().map_or("/", |path| path.as_str()))
            .header(HOST, url.authority().map_or("", |one| one.as_str()))
            .header(ACCEPT, "application/json")
            .header(USER_AGENT, "strandline")
            .body(Body::empty())?;
        if let Some(authorization) = &self.authorization {
            request
                .headers_mut()
                .insert(AUTHORIZATION, authorization.parse()?);
        }
        let (mut sender, connection) =
            http1::handshake(TokioIo::new(self.connect(&url).await?)).await?;
        let exchange = async move {
            let response = sender.send_request(request).await?;
            match response.status() {
                StatusCode::OK => {}
                StatusCode::NOT_FOUND => return Ok(None),
                status => {
                    let location = response.headers().get(LOCATION);
                    let advice = location.map(|to| {
                        format!("; redirects are not followed, and this one leads to {to:?}")
                    });
                    return Err(
                        format!("the status is {status}{}", advice.unwrap_or_default()).into(),
                    );
                }
            }
            let body = to_bytes(Body::new(response.into_body()), self.bytes_max).await;
            body.map(Some).map_err(|_| {
                format!(
                    "the response is incomplete, or has more than {} bytes",
                    self.bytes_max
                )
                .into()
            })
        };
        // The connection ends once the exchange has dropped its sender, and passes its errors to the exchange.
        tokio::join!(exchange, connection).0
    }

    async fn connect(&self, url: &Uri) -> Result<Socket, HttpFailure> {
        let (host, ca) = (
            url.host().unwrap_or_default().trim_matches(['[', ']']),
            self.ca.clone(),
        );
        if url.scheme_str() != Some("https") {
            return Ok(Socket::plain(
                TcpStream::connect((host, url.port_u16().unwrap_or(80))).await?,
            ));
        }
        let dialer =
            tokio::task::spawn_blocking(move || HttpsDialer::load(ca.as_deref())).await??;
        let secured = dialer
            .handshake(
                host,
                TcpStream::connect((host, url.port_u16().unwrap_or(443))).await?,
            )
            .await;
        secured.map_err(|error| {
            format!(
                "the TLS handshake failed: {error}; check `{}`",
                self.ca_setting
            )
            .into()
        })
    }
}
