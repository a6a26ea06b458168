//! Cluster tokens.

use broker::{AccessChange, Caller, TokenRecord};
use model::Timestamp;
use rpc::{InvalidField, v1};

use super::{SecurityService, check_private, lifetime, not_changed, user_name};

impl SecurityService {
    pub(super) async fn issue_token(
        &self,
        caller: &Caller,
        request: v1::CreateTokenRequest,
    ) -> Result<v1::CreateTokenResponse, v1::Error> {
        check_private(caller)?;
        let user = user_name("user", &request.user)?;
        let lifetime = lifetime(request.lifetime_ms)?;
        let created = self.broker.create_token(caller, user, lifetime).await;
        let (record, secret) = created.map_err(not_changed)?;
        self.spread().await;
        Ok(v1::CreateTokenResponse {
            token: Some(token(&record)),
            secret: secret.expose().to_owned(),
        })
    }

    pub(super) async fn revoke_token(
        &self,
        caller: &Caller,
        request: v1::DeleteTokenRequest,
    ) -> Result<v1::DeleteTokenResponse, v1::Error> {
        // The text is not quoted: it may be the secret, sent by mistake.
        let invalid = |_| InvalidField::new("id", "no token id", "16 hexadecimal digits");
        let id = request.id.parse().map_err(invalid)?;
        self.change(caller, AccessChange::DeleteToken(id)).await?;
        Ok(v1::DeleteTokenResponse {})
    }

    pub(super) async fn tokens(
        &self,
        _: &Caller,
        request: v1::ListTokensRequest,
    ) -> Result<v1::ListTokensResponse, v1::Error> {
        let user = (!request.user.is_empty()).then(|| user_name("user", &request.user));
        let tokens = self.broker.tokens(user.transpose()?.as_ref());
        Ok(v1::ListTokensResponse {
            tokens: tokens.iter().map(token).collect(),
        })
    }
}

fn token(record: &TokenRecord) -> v1::Token {
    v1::Token {
        id: record.id().to_string(),
        user: record.user.to_string(),
        created_ms: record.created.as_millis(),
        expires_ms: record.expires.map(Timestamp::as_millis),
    }
}
