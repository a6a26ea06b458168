//! Altering and describing SCRAM credentials.

use broker::{AccessChange, UserChange, UserExpectation};
use bytes::Bytes;
use kafka_wire::messages::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kafka_wire::messages::describe_user_scram_credentials::{
    DescribeUserScramCredentialsRequest, ScramUserName,
};
use kafka_wire::{ErrorCode, SecretBytes};
use model::access::{Secret, UserName};

use crate::stage::{Client, Stage};
use crate::users::{PASSWORD, add_user, change, log_in_plain, log_in_scram, salted_password};

const SHA_256: i8 = 1;

fn upsertion(name: &str) -> ScramCredentialUpsertion {
    let salt = Bytes::from_static(b"0123456789abcdef");
    ScramCredentialUpsertion {
        name: name.to_owned(),
        mechanism: SHA_256,
        iterations: 4_096,
        salted_password: SecretBytes(salted_password(&salt, 4_096).into()),
        salt,
    }
}

/// The code for each user, sorted by name.
async fn alter(
    client: &mut Client,
    deleted: &[&str],
    upsertions: Vec<ScramCredentialUpsertion>,
) -> Vec<i16> {
    let deletions = deleted.iter().map(|name| ScramCredentialDeletion {
        name: (*name).to_owned(),
        mechanism: SHA_256,
    });
    let request = AlterUserScramCredentialsRequest {
        deletions: deletions.collect(),
        upsertions,
    };
    let results = client.ask(&request, 0).await.results;
    results.iter().map(|result| result.error_code).collect()
}

/// The code and the number of credentials of each user, sorted by name.
async fn describe(client: &mut Client, names: &[&str]) -> Vec<(i16, usize)> {
    let users = names.iter().map(|name| ScramUserName {
        name: (*name).to_owned(),
    });
    let users = Some(users.collect());
    let results = client
        .ask(&DescribeUserScramCredentialsRequest { users }, 0)
        .await
        .results;
    results
        .iter()
        .map(|result| (result.error_code, result.credential_infos.len()))
        .collect()
}

#[tokio::test]
async fn a_credential_creates_its_user_who_stays_but_is_not_listed_once_it_is_deleted() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    assert_eq!(alter(&mut client, &[], vec![upsertion("app")]).await, [0]);
    assert_eq!(
        log_in_scram(&mut stage.client().await, "app", 2)
            .await
            .error_code,
        0
    );
    assert_eq!(describe(&mut client, &[]).await, [(0, 1)]);
    let (twice, missing) = (
        i16::from(ErrorCode::DuplicateResource),
        i16::from(ErrorCode::ResourceNotFound),
    );
    assert_eq!(
        describe(&mut client, &["app", "b", "b", "c"]).await,
        [(0, 1), (twice, 0), (missing, 0)]
    );

    assert_eq!(alter(&mut client, &["app"], Vec::new()).await, [0]);
    assert!(describe(&mut client, &[]).await.is_empty());
    assert_eq!(describe(&mut client, &["app"]).await, [(missing, 0)]);
    assert_eq!(alter(&mut client, &["app"], Vec::new()).await, [missing]);
    assert!(stage.broker.user(&UserName::new("app").unwrap()).is_some());
}

#[tokio::test]
async fn each_user_gets_its_own_error() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let mut upsertions = ["", "a", "b", "c", "d", "d", "e", "g"].map(upsertion);
    upsertions[1].iterations = 100;
    upsertions[2].salted_password = SecretBytes::default();
    upsertions[3].mechanism = 0;
    let codes = [
        ErrorCode::UnacceptableCredential,
        ErrorCode::UnacceptableCredential,
        ErrorCode::UnacceptableCredential,
        ErrorCode::UnsupportedSaslMechanism,
        ErrorCode::DuplicateResource,
        ErrorCode::DuplicateResource,
        ErrorCode::ResourceNotFound,
        ErrorCode::None,
    ];
    assert_eq!(
        alter(&mut client, &["e", "f"], upsertions.to_vec()).await,
        codes.map(i16::from)
    );
    assert_eq!(describe(&mut client, &[]).await, [(0, 1)]);
}

async fn logs_in(stage: &Stage, password: &str) -> bool {
    let done = log_in_plain(&mut stage.client().await, "app", password).await;
    done.error_code == 0
}

/// For SCRAM-SHA-512 and the password `new`.
fn other_upsertion() -> ScramCredentialUpsertion {
    let (first, mut salted) = (upsertion("app"), vec![0; 64]);
    let (algorithm, iterations) = (
        ring::pbkdf2::PBKDF2_HMAC_SHA512,
        4_096_u32.try_into().unwrap(),
    );
    ring::pbkdf2::derive(algorithm, iterations, &first.salt, b"new", &mut salted);
    ScramCredentialUpsertion {
        mechanism: 2,
        salted_password: SecretBytes(salted.into()),
        ..first
    }
}

#[tokio::test]
async fn replacing_one_credential_ends_a_password_that_was_set_for_both() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    let app = add_user(&stage, "app").await;
    assert_eq!(alter(&mut client, &[], vec![other_upsertion()]).await, [0]);
    assert!(logs_in(&stage, "new").await && !logs_in(&stage, PASSWORD).await);
    assert_eq!(describe(&mut client, &["app"]).await, [(0, 1)]);

    let mut reset = UserChange::new(app, UserExpectation::Existing);
    reset.set = stage
        .broker
        .password_credentials(Secret::new("reset"))
        .await
        .unwrap();
    change(&stage, AccessChange::PutUser(reset)).await;
    let unacceptable = i16::from(ErrorCode::UnacceptableCredential);
    assert_eq!(
        alter(&mut client, &["app"], Vec::new()).await,
        [unacceptable]
    );
}

#[tokio::test]
async fn the_credentials_of_kafkas_tools_stay_apart_and_each_logs_in() {
    let stage = Stage::open().await;
    let mut client = stage.client().await;
    for one in [upsertion("app"), other_upsertion(), other_upsertion()] {
        assert_eq!(alter(&mut client, &[], vec![one]).await, [0]);
    }
    assert!(logs_in(&stage, "new").await && logs_in(&stage, PASSWORD).await);
    assert_eq!(alter(&mut client, &["app"], Vec::new()).await, [0]);
    assert!(logs_in(&stage, "new").await && !logs_in(&stage, PASSWORD).await);
}
