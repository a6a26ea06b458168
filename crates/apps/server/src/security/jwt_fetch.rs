//! Fetches the identity provider's public keys: periodically, and for logins that the known ones do not verify. After a
//! failure, the last keys stay in force.

use std::time::Duration;

use bytes::Bytes;
use credentials::JwtVerifier;
use serde::Deserialize;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until, timeout};

use super::provider_url::{ProviderFailure, ProviderUrl};
use crate::settings::JwtProvider;

/// For all requests of one fetch. A login may wait that long, and clients allow it about 10 s.
const FETCH_TIME_MAX: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(crate) struct JwtKeyFetcher {
    provider: JwtProvider,
    url: ProviderUrl,
    /// Whether `url` is that of the OpenID configuration, and not of the keys.
    is_discovery: bool,
    time_max: Duration,
    /// The keys in force.
    content: Option<Bytes>,
    /// The error of the last fetch, which has been logged.
    last_error: Option<String>,
}

/// OpenID Connect Discovery 1.0 §3.
#[derive(Deserialize)]
struct OpenIdConfiguration {
    issuer: String,
    jwks_uri: String,
}

impl JwtKeyFetcher {
    pub(super) fn new(provider: &JwtProvider, url: &ProviderUrl, is_discovery: bool) -> Self {
        Self {
            provider: provider.clone(),
            url: url.clone(),
            is_discovery,
            time_max: FETCH_TIME_MAX,
            content: None,
            last_error: None,
        }
    }

    /// Passes changed keys to `install`, until dropped. Any client can send `requests`, so they cause one fetch in
    /// `pause` at most; the others are answered at once.
    pub(super) async fn follow(
        mut self,
        mut requests: mpsc::Receiver<oneshot::Sender<()>>,
        pause: Duration,
        install: impl Fn(JwtVerifier),
    ) {
        let (mut due, mut requests_from) = (Instant::now(), Instant::now());
        loop {
            let request = tokio::select! {
                biased;
                () = sleep_until(due) => None,
                Some(request) = requests.recv() => Some(request),
            };
            if request.is_some() && Instant::now() < requests_from {
                continue;
            }
            let is_changed = self.refresh().await.map(&install).is_some();
            let (now, has_failed) = (Instant::now(), self.last_error.is_some());
            due = match has_failed {
                true => now + pause.min(self.provider.refresh_interval),
                false => now + self.provider.refresh_interval,
            };
            if request.is_some() || has_failed {
                requests_from = now + pause;
            }
            // The logins that have waited for this fetch need no other.
            while is_changed && requests.try_recv().is_ok() {}
        }
    }

    /// Returns the keys if they have changed. Logs an error unless the previous fetch had the same.
    async fn refresh(&mut self) -> Option<JwtVerifier> {
        let time_max = self.time_max;
        let fetched = timeout(time_max, self.fetch()).await;
        let fetched = fetched
            .unwrap_or_else(|_| Err(format!("{}: no answer within {time_max:?}", self.url).into()));
        let error = fetched.as_ref().err().map(ToString::to_string);
        metrics::gauge!("strandline_jwt_keys_stale").set(f64::from(u8::from(error.is_some())));
        if error.is_some() && error != self.last_error {
            let has_keys = self.content.is_some();
            tracing::error!(
                error = error.as_deref(),
                has_keys,
                "cannot fetch the JWT keys, retrying; any previous ones stay in force"
            );
        }
        let had_failed = std::mem::replace(&mut self.last_error, error).is_some();
        let (content, verifier) = fetched.ok()?;
        let is_changed = self.content.replace(content.clone()) != Some(content);
        if is_changed || had_failed {
            tracing::info!(url = %self.url, is_changed, "fetched the JWT keys");
        }
        is_changed.then_some(verifier)
    }

    async fn fetch(&self) -> Result<(Bytes, JwtVerifier), ProviderFailure> {
        let url = match self.is_discovery {
            true => self.discover().await?,
            false => self.url.clone(),
        };
        let content = url.get(self.provider.ca.clone()).await?;
        let verifier = JwtVerifier::new(&content, self.provider.claims.clone());
        Ok((
            content,
            verifier.map_err(|error| format!("{url}: {error}"))?,
        ))
    }

    /// The URL of the keys.
    async fn discover(&self) -> Result<ProviderUrl, ProviderFailure> {
        let content = self.url.get(self.provider.ca.clone()).await?;
        let problem = match serde_json::from_slice(&content) {
            Err(_) => "it is no OpenID configuration with `issuer` and `jwks_uri`; set `jwt_keys`"
                .to_owned(),
            Ok(OpenIdConfiguration { issuer, .. }) if issuer != self.provider.claims.issuer => {
                format!(
                    "its issuer is \"{:.200}\"; set `jwt_issuer` to exactly that",
                    issuer.escape_debug().to_string()
                )
            }
            Ok(OpenIdConfiguration { jwks_uri, .. }) => match ProviderUrl::parse(&jwks_uri) {
                Some(url) if url.is_https() || !self.url.is_https() => return Ok(url),
                _ => "its `jwks_uri` is no https URL; set `jwt_keys`".to_owned(),
            },
        };
        Err(format!("{}: {problem}", self.url).into())
    }
}

#[cfg(test)]
mod tests;
