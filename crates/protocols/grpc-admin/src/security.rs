//! The `Security` service. The table in `access` has checked the caller's cluster-wide right before a handler runs.

mod amqp_users;
mod own_access;
mod quotas;
mod report;
mod rules;
mod spread;
mod tokens;
mod users;

use std::sync::Arc;
use std::time::Duration;

use broker::{AccessChange, AccessChangeError, AccessChanged, Broker};
use grpc_api::access::GrpcCaller;
use grpc_api::forward::Forwarder;
use grpc_api::meters::Meter;
use grpc_api::numbers::broker_id;
use grpc_api::served;
use model::Clock;
use model::access::UserName;
use rpc::v1::security_server::Security;
use rpc::{InvalidField, Reason, v1};
use tls::BrokerTls;
use tonic::{Request, Response, Status};

pub(crate) struct SecurityService {
    broker: Arc<Broker>,
    clock: Arc<dyn Clock>,
    forward: Forwarder,
    tls: BrokerTls,
}

impl SecurityService {
    pub(crate) fn new(
        broker: Arc<Broker>,
        clock: Arc<dyn Clock>,
        forward: Forwarder,
        tls: BrokerTls,
    ) -> Self {
        Self {
            broker,
            clock,
            forward,
            tls,
        }
    }

    /// Also returns the brokers that have not confirmed the change.
    async fn change(
        &self,
        caller: &GrpcCaller,
        change: AccessChange,
    ) -> Result<(AccessChanged, Vec<i32>), v1::Error> {
        let changed = self.broker.change_access(&caller.identity, change).await;
        let changed = changed.map_err(not_changed)?;
        let pending = self.broker.spread_access().await;
        Ok((changed, pending.into_iter().map(broker_id).collect()))
    }
}

served! {
    impl Security for SecurityService by call_refreshed {
        // Without catching up: it predicts the checks of this broker, which do not catch up either.
        async fn check_own_access(
            &self,
            request: Request<v1::CheckOwnAccessRequest>,
        ) -> Result<Response<v1::CheckOwnAccessResponse>, Status> {
            let caller = GrpcCaller::of(&request)?.identity;
            let verdicts = async { own_access::verdicts(&caller, request.get_ref()) };
            Meter::of("CheckOwnAccess").call_joined(&self.broker, verdicts).await
        }
    }
    "GetReport" get_report(GetReportRequest) -> GetReportResponse => report;
    "WhoAmI" who_am_i(WhoAmIRequest) -> WhoAmIResponse => describe_caller;
    "SetClosed" set_closed(SetClosedRequest) -> SetClosedResponse => close_or_open;
    "CheckAccess" check_access(CheckAccessRequest) -> CheckAccessResponse => decide;
    "CreateUser" create_user(CreateUserRequest) -> CreateUserResponse => add_user;
    "UpdateUser" update_user(UpdateUserRequest) -> UpdateUserResponse => change_user;
    "UpdateAmqpUser" update_amqp_user(UpdateAmqpUserRequest) -> UpdateAmqpUserResponse => change_amqp_user;
    "DeleteUser" delete_user(DeleteUserRequest) -> DeleteUserResponse => remove_user;
    "ListUsers" list_users(ListUsersRequest) -> ListUsersResponse => users;
    "CreateCertificate" create_certificate(CreateCertificateRequest) -> CreateCertificateResponse => certify_user;
    "CreateToken" create_token(CreateTokenRequest) -> CreateTokenResponse => issue_token;
    "DeleteToken" delete_token(DeleteTokenRequest) -> DeleteTokenResponse => revoke_token;
    "ListTokens" list_tokens(ListTokensRequest) -> ListTokensResponse => tokens;
    "CreateSession" create_session(CreateSessionRequest) -> CreateSessionResponse => start_session;
    "DeleteSession" delete_session(DeleteSessionRequest) -> DeleteSessionResponse => end_session;
    "UpdateRules" update_rules(UpdateRulesRequest) -> UpdateRulesResponse => change_rules;
    "ListRules" list_rules(ListRulesRequest) -> ListRulesResponse => rules;
    "UpdateQuotas" update_quotas(UpdateQuotasRequest) -> UpdateQuotasResponse => change_quotas;
    "ListQuotas" list_quotas(ListQuotasRequest) -> ListQuotasResponse => quotas;
}

pub(crate) fn not_changed(error: AccessChangeError) -> v1::Error {
    match &error {
        AccessChangeError::Refused(refusal) => rpc_errors::access(refusal),
        AccessChangeError::CannotClose { .. } => {
            v1::Error::new(Reason::ClusterKeyNeeded, error.to_string())
        }
        AccessChangeError::Change(error) => rpc_errors::change(error),
    }
}

/// Refuses a call that carries or returns a secret unless the connection is private.
fn check_private(caller: &GrpcCaller) -> Result<(), v1::Error> {
    let message = "this call carries a secret, and the connection is not encrypted; connect with TLS, or run the \
                   command on the broker's machine";
    match caller.identity.is_private() {
        true => Ok(()),
        false => Err(v1::Error::new(Reason::TlsRequired, message)),
    }
}

fn user_name(field: &str, name: &str) -> Result<UserName, InvalidField> {
    UserName::new(name).map_err(|_| invalid_name(field, name))
}

fn invalid_name(field: &str, name: &str) -> InvalidField {
    let expected =
        "a name of 1 to 256 bytes without control characters, other than `*` and `ANONYMOUS`";
    InvalidField::new(field, format!("{name:?}"), expected)
}

fn lifetime(millis: Option<i64>) -> Result<Option<Duration>, InvalidField> {
    let positive = |millis: i64| match u64::try_from(millis) {
        Ok(millis @ 1..) => Ok(Duration::from_millis(millis)),
        _ => Err(InvalidField::new("lifetime_ms", millis, "1 ms or more")),
    };
    millis.map(positive).transpose()
}

/// Validates each element of a repeated field.
fn each<W, M>(
    field: &str,
    elements: &[W],
    read: impl Fn(&W) -> Result<M, InvalidField>,
) -> Result<Vec<M>, InvalidField> {
    let read = |(at, one)| read(one).map_err(|error| error.within(format!("{field}[{at}]")));
    elements.iter().enumerate().map(read).collect()
}
