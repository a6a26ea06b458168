//! Users, their passwords, roles and certificates.

use broker::{AccessChange, AccessRefusal, UserChange, UserExpectation};
use grpc_api::access::GrpcCaller;
use model::access::{RoleName, ScramCredential, ScramMechanism, Secret};
use rpc::{InvalidField, Reason, v1};

use super::amqp_users::show_permissions;
use super::{SecurityService, check_private, invalid_name, lifetime, not_changed, user_name};

impl SecurityService {
    pub(super) async fn add_user(
        &self,
        caller: &GrpcCaller,
        request: v1::CreateUserRequest,
    ) -> Result<v1::CreateUserResponse, v1::Error> {
        let name = user_name("name", &request.name)?;
        let change = UserChange {
            add_roles: roles("roles", &request.roles)?,
            set: self.credentials(caller, request.password).await?,
            ..UserChange::new(name, UserExpectation::Missing)
        };
        self.change(caller, AccessChange::PutUser(change)).await?;
        Ok(v1::CreateUserResponse {})
    }

    pub(super) async fn change_user(
        &self,
        caller: &GrpcCaller,
        request: v1::UpdateUserRequest,
    ) -> Result<v1::UpdateUserResponse, v1::Error> {
        let name = user_name("name", &request.name)?;
        if request.remove_password && request.password.is_some() {
            let expected = "either it or `password`";
            return Err(InvalidField::new("remove_password", true, expected).into());
        }
        let change = UserChange {
            add_roles: roles("add_roles", &request.add_roles)?,
            remove_roles: roles("remove_roles", &request.remove_roles)?,
            set: self.credentials(caller, request.password).await?,
            remove: match request.remove_password {
                true => ScramMechanism::ALL.to_vec(),
                false => Vec::new(),
            },
            ..UserChange::new(name, UserExpectation::Existing)
        };
        let (_, pending_brokers) = self.change(caller, AccessChange::PutUser(change)).await?;
        Ok(v1::UpdateUserResponse { pending_brokers })
    }

    pub(super) async fn remove_user(
        &self,
        caller: &GrpcCaller,
        request: v1::DeleteUserRequest,
    ) -> Result<v1::DeleteUserResponse, v1::Error> {
        let name = user_name("name", &request.name)?;
        let (_, pending_brokers) = self.change(caller, AccessChange::DeleteUser(name)).await?;
        Ok(v1::DeleteUserResponse { pending_brokers })
    }

    pub(super) async fn users(
        &self,
        _: &GrpcCaller,
        _: v1::ListUsersRequest,
    ) -> Result<v1::ListUsersResponse, v1::Error> {
        let users = self.broker.users().into_iter();
        let users = users.map(|(name, user)| v1::User {
            name: name.to_string(),
            roles: user.roles.iter().map(ToString::to_string).collect(),
            mechanisms: (user.scram.iter())
                .map(|credential| credential.mechanism.to_string())
                .chain(user.only_imported_password().map(|_| "PLAIN".to_owned()))
                .collect(),
            tags: user.amqp.tags.clone(),
            permissions: show_permissions(&user.amqp),
            imported: user.amqp.is_imported,
        });
        Ok(v1::ListUsersResponse {
            users: users.collect(),
        })
    }

    pub(super) async fn certify_user(
        &self,
        caller: &GrpcCaller,
        request: v1::CreateCertificateRequest,
    ) -> Result<v1::CreateCertificateResponse, v1::Error> {
        check_private(caller)?;
        let name = user_name("user", &request.user)?;
        let lifetime = lifetime(request.lifetime_ms)?;
        let Some(user) = self.broker.user(&name) else {
            return Err(rpc_errors::access(&AccessRefusal::UnknownUser(name)));
        };
        let signed = (self.tls).user_certificate(&name, user.serial, self.clock.now(), lifetime);
        let (certificate, key) =
            signed.map_err(|error| v1::Error::new(Reason::ClusterKeyNeeded, error.to_string()))?;
        caller
            .identity
            .audit(format_args!("signed a certificate for user `{name}`"));
        Ok(v1::CreateCertificateResponse {
            certificate,
            key: key.expose().to_owned(),
        })
    }

    /// One credential per mechanism, or none without a password.
    async fn credentials(
        &self,
        caller: &GrpcCaller,
        password: Option<String>,
    ) -> Result<Vec<ScramCredential>, v1::Error> {
        let Some(password) = password else {
            return Ok(Vec::new());
        };
        check_private(caller)?;
        let derived = self.broker.password_credentials(Secret::new(password));
        derived.await.map_err(not_changed)
    }
}

fn roles(field: &str, names: &[String]) -> Result<Vec<RoleName>, InvalidField> {
    let role = |name: &String| RoleName::new(name).map_err(|_| invalid_name(field, name));
    names.iter().map(role).collect()
}
