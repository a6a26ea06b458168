//! Users in RabbitMQ's terms: password hashes, tags and permissions.

use broker::{
    AccessChange, AmqpAccount, AmqpUserChange, NamePattern, UserExpectation, VhostPatterns,
};
use grpc_api::access::GrpcCaller;
use grpc_api::amqp_fields;
use model::access::{ImportedPassword, Secret, UserName};
use rpc::v1::update_amqp_user_request::Login;
use rpc::{InvalidField, Reason, v1};

use super::{SecurityService, check_private, not_changed, user_name};

/// As many as there can be vhosts.
const PERMISSIONS_MAX: usize = 1_000;

impl SecurityService {
    pub(super) async fn change_amqp_user(
        &self,
        caller: &GrpcCaller,
        request: v1::UpdateAmqpUserRequest,
    ) -> Result<v1::UpdateAmqpUserResponse, v1::Error> {
        let name = user_name("name", &request.name)?;
        let count = request
            .set_permissions
            .len()
            .max(request.clear_permissions.len());
        if count > PERMISSIONS_MAX {
            return Err(InvalidField::new(
                "permissions",
                count,
                format!("at most {PERMISSIONS_MAX}"),
            )
            .into());
        }
        if !request.set_tags && !request.tags.is_empty() {
            return Err(InvalidField::new("set_tags", false, "true, or no `tags`").into());
        }
        let mut change = AmqpUserChange::new(name.clone(), UserExpectation::Existing);
        change.tags = request.set_tags.then_some(request.tags);
        for vhost in &request.clear_permissions {
            change
                .permissions
                .insert(amqp_fields::vhost(vhost)?.to_string(), None);
        }
        for given in &request.set_permissions {
            let vhost = amqp_fields::vhost(&given.vhost)?.to_string();
            change
                .permissions
                .insert(vhost, Some(read_patterns(given)?));
            // Compiling a pattern takes long.
            tokio::task::yield_now().await;
        }
        if let Some(login) = request.login.clone() {
            change.password = self.imported(caller, name.clone(), login).await?;
            (change.sets_password, change.expect) = (true, UserExpectation::Either);
        }
        let created = self.broker.user(&name).is_none();
        let (changed, pending_brokers) = if request.validate_only {
            (
                self.broker
                    .rehearse_amqp_user(&change)
                    .map_err(not_changed)?,
                Vec::new(),
            )
        } else {
            let stored = change.password.clone();
            let (counts, pending) = self
                .change(caller, AccessChange::PutAmqpUser(change))
                .await?;
            if let (Some(stored), Some(Login::Password(password))) = (stored, request.login) {
                self.broker
                    .complete_password(name, &stored, Secret::new(password))
                    .await;
            }
            (counts.added > 0, pending)
        };
        Ok(v1::UpdateAmqpUserResponse {
            created,
            changed,
            pending_brokers,
        })
    }

    async fn imported(
        &self,
        caller: &GrpcCaller,
        name: UserName,
        login: Login,
    ) -> Result<Option<ImportedPassword>, v1::Error> {
        check_private(caller)?;
        let derived = match login {
            Login::PasswordHash(hash) if hash.is_empty() => return Ok(None),
            Login::PasswordHash(hash) => self.broker.import_hash(name, hash.into()).await,
            Login::Password(password) => {
                self.broker
                    .import_password(name, Secret::new(password))
                    .await
            }
        };
        derived.map(Some).map_err(not_changed)
    }
}

fn read_patterns(given: &v1::VhostPermission) -> Result<VhostPatterns, v1::Error> {
    let read = |field: &str, text: &str| {
        NamePattern::new(text).map_err(|fault| {
            let message = format!("the pattern for {field} is refused: {fault}; rewrite it, or use a deny rule for the exceptions");
            v1::Error::new(Reason::InvalidField, message).with("field", field)
        })
    };
    Ok(VhostPatterns {
        configure: read("configure", &given.configure)?,
        write: read("write", &given.write)?,
        read: read("read", &given.read)?,
    })
}

pub(super) fn show_permissions(account: &AmqpAccount) -> Vec<v1::VhostPermission> {
    let show = |(vhost, patterns): (&String, &VhostPatterns)| {
        let [configure, write, read] = patterns.all().map(|it| it.as_str().to_owned());
        v1::VhostPermission {
            vhost: vhost.clone(),
            configure,
            write,
            read,
        }
    };
    account.permissions.iter().map(show).collect()
}
