//! TLS and SASL: the settings, and the callbacks that supply a token and report a failed login.

use std::error::Error;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rdkafka::client::OAuthToken;
use rdkafka::consumer::ConsumerContext;
use rdkafka::error::KafkaError;
use rdkafka::types::RDKafkaErrorCode;
use rdkafka::{ClientConfig, ClientContext};
use serde::Deserialize;

/// When librdkafka should ask for a token again. The broker goes by the token's own expiry.
const TOKEN_LIFETIME: Duration = Duration::from_secs(3_600);

#[derive(Deserialize)]
pub struct Security {
    ca: String,
    certificate: Option<String>,
    key: Option<String>,
    mechanism: Option<String>,
    user: Option<String>,
    secret: Option<String>,
}

impl Security {
    pub fn apply(self, config: &mut ClientConfig) {
        let protocol = match self.mechanism {
            Some(_) => "sasl_ssl",
            None => "ssl",
        };
        let secret_name = match self.mechanism.as_deref() {
            // `Callbacks` gets this value as its argument.
            Some("OAUTHBEARER") => "sasl.oauthbearer.config",
            _ => "sasl.password",
        };
        let settings = [
            ("security.protocol", Some(protocol.to_owned())),
            ("ssl.ca.location", Some(self.ca)),
            ("ssl.certificate.location", self.certificate),
            ("ssl.key.location", self.key),
            ("sasl.mechanism", self.mechanism),
            ("sasl.username", self.user),
            (secret_name, self.secret),
        ];
        for (name, value) in settings {
            if let Some(value) = value {
                config.set(name, value);
            }
        }
    }
}

#[derive(Clone, Default)]
pub struct Callbacks {
    failed_login: Arc<OnceLock<(KafkaError, String)>>,
}

impl Callbacks {
    /// Fails once a login or handshake has failed. librdkafka itself retries until the records time out.
    pub fn check_login(&self) -> anyhow::Result<()> {
        match self.failed_login.get() {
            Some((error, reason)) => Err(anyhow::Error::new(error.clone()).context(reason.clone())),
            None => Ok(()),
        }
    }
}

impl ClientContext for Callbacks {
    const ENABLE_REFRESH_OAUTH_TOKEN: bool = true;

    fn error(&self, error: KafkaError, reason: &str) {
        eprintln!("{error}: {reason}");
        if let Some(RDKafkaErrorCode::Authentication | RDKafkaErrorCode::SSL) =
            error.rdkafka_error_code()
        {
            self.failed_login.get_or_init(|| (error, reason.to_owned()));
        }
    }

    fn generate_oauth_token(&self, token: Option<&str>) -> Result<OAuthToken, Box<dyn Error>> {
        let expiry = SystemTime::now().duration_since(UNIX_EPOCH)? + TOKEN_LIFETIME;
        Ok(OAuthToken {
            token: token.ok_or("no token is set")?.to_owned(),
            principal_name: "unused".to_owned(),
            lifetime_ms: expiry.as_millis().try_into()?,
        })
    }
}

impl ConsumerContext for Callbacks {}
