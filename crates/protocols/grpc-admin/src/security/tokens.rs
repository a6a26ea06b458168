//! Cluster tokens, and the sessions among them.

use broker::{AccessChange, AccessChangeError, TokenRecord};
use grpc_api::access::GrpcCaller;
use model::Timestamp;
use model::access::{Principal, Secret};
use rpc::{InvalidField, Reason, v1};

use super::{SecurityService, check_private, lifetime, not_changed, user_name};

impl SecurityService {
    pub(super) async fn issue_token(
        &self,
        caller: &GrpcCaller,
        request: v1::CreateTokenRequest,
    ) -> Result<v1::CreateTokenResponse, v1::Error> {
        check_private(caller)?;
        let user = user_name("user", &request.user)?;
        let lifetime = lifetime(request.lifetime_ms)?;
        let created = self
            .broker
            .create_token(&caller.identity, user, lifetime)
            .await;
        let (record, secret) = created.map_err(not_changed)?;
        self.broker.spread_access().await;
        Ok(v1::CreateTokenResponse {
            token: Some(token(&record, false)),
            secret: secret.expose().to_owned(),
        })
    }

    pub(super) async fn revoke_token(
        &self,
        caller: &GrpcCaller,
        request: v1::DeleteTokenRequest,
    ) -> Result<v1::DeleteTokenResponse, v1::Error> {
        // The text is not quoted: it may be the secret, sent by mistake.
        let invalid = |_| InvalidField::new("id", "no token id", "16 hexadecimal digits");
        let id = request.id.parse().map_err(invalid)?;
        let (_, pending_brokers) = self.change(caller, AccessChange::DeleteToken(id)).await?;
        Ok(v1::DeleteTokenResponse { pending_brokers })
    }

    pub(super) async fn tokens(
        &self,
        _: &GrpcCaller,
        request: v1::ListTokensRequest,
    ) -> Result<v1::ListTokensResponse, v1::Error> {
        let user = (!request.user.is_empty()).then(|| user_name("user", &request.user));
        let tokens = self.broker.tokens(user.transpose()?.as_ref());
        Ok(v1::ListTokensResponse {
            tokens: (tokens.iter())
                .map(|listed| token(&listed.record, listed.is_session))
                .collect(),
        })
    }

    pub(super) async fn start_session(
        &self,
        caller: &GrpcCaller,
        _: v1::CreateSessionRequest,
    ) -> Result<v1::CreateSessionResponse, v1::Error> {
        let who = &caller.identity;
        let created = if let Some(login) = who.password_login() {
            check_private(caller)?;
            self.broker.create_session(who, login).await
        } else {
            let login = who.token_login().ok_or_else(|| no_secret(caller))?;
            check_private(caller)?;
            self.broker.create_session_by_token(who, login).await
        };
        let (record, secret) = created.map_err(|error| match error {
            // The password or the user has changed since the login.
            AccessChangeError::Refused(why) => v1::Error::new(Reason::NotProven, why.to_string()),
            other => not_changed(other),
        })?;
        self.broker.spread_access().await;
        Ok(v1::CreateSessionResponse {
            token: Some(token(&record, true)),
            secret: secret.expose().to_owned(),
        })
    }

    pub(super) async fn end_session(
        &self,
        caller: &GrpcCaller,
        request: v1::DeleteSessionRequest,
    ) -> Result<v1::DeleteSessionResponse, v1::Error> {
        let secret = Secret::new(request.secret);
        let deleted = self.broker.delete_session(&caller.identity, &secret).await;
        if deleted.map_err(not_changed)? {
            self.broker.spread_access().await;
        }
        Ok(v1::DeleteSessionResponse {})
    }
}

fn no_secret(caller: &GrpcCaller) -> v1::Error {
    match caller.identity.principal() {
        // An open cluster also serves a wrong password as anonymous.
        Principal::Anonymous => {
            let message = "a session needs a login; send a user's name and password over TLS";
            v1::Error::new(Reason::NotProven, message)
        }
        principal => {
            let message = "a session needs a login by password, token or JWT, since it would outlive a certificate or \
                           another session; log in with one of them, or keep using these credentials";
            v1::Error::new(Reason::NotAllowed, message).with("principal", principal)
        }
    }
}

fn token(record: &TokenRecord, is_session: bool) -> v1::Token {
    v1::Token {
        id: record.id().to_string(),
        user: record.user.to_string(),
        created_ms: record.created.as_millis(),
        expires_ms: record.expires.map(Timestamp::as_millis),
        is_session,
    }
}
