use broker::{AccessChange, AccessChangeError, AccessChanged, LoginError};
use broker_fixture::{Stage, eventually};
use metadata::format::FORMAT_VERSION;
use model::BrokerId;

use crate::security::{certified, change, origin, plain, put_user, user, with_key};

#[tokio::test]
async fn a_user_or_token_created_on_one_broker_logs_in_on_the_others_at_once() {
    let mut stage = Stage::of(3).await;
    for via in 0..3 {
        let here = stage.broker(via);
        let name = format!("user-{via}");
        let [next, last] = [1, 2].map(|step| stage.broker((via + step) % 3));
        put_user(here, &name, Some("right")).await;
        plain(next, &name, "right").await.unwrap();
        let admin = here.admin_caller();
        let (_, secret) = here.create_token(&admin, user(&name), None).await.unwrap();
        plain(last, &name, secret.expose()).await.unwrap();
    }
    for broker in stage.running() {
        stage.stop(broker).await;
    }
}

#[tokio::test]
async fn a_cluster_closes_only_once_every_broker_is_up_and_authenticated() {
    let mut stage = Stage::of(3).await;
    let admin = stage.broker(0).admin_caller();
    let close = AccessChange::SetClosed(true);
    let refused = stage.broker(0).change_access(&admin, close.clone()).await;
    let Err(AccessChangeError::CannotClose { obstacles }) = refused else {
        panic!("{refused:?}");
    };
    assert!(obstacles[0].starts_with("broker 0 has no cluster key"));

    stage.security = with_key(false);
    stage.stop(0).await;
    stage.start(0).await;
    stage.all_ready().await;
    stage.gossip.plain.lock().insert(BrokerId::new(1));
    stage.stop(2).await;
    let obstacles = stage.broker(0).obstacles_to_closing();
    assert!(obstacles[0].starts_with("broker 1 is connected without the cluster key"));
    assert!(obstacles[1].starts_with("broker 2 is down"));

    stage.gossip.plain.lock().clear();
    stage.start(2).await;
    stage.all_ready().await;
    change(stage.broker(0), close).await;
    for broker in stage.running() {
        eventually("it is closed", async || stage.broker(broker).is_closed()).await;
    }
    for broker in stage.running() {
        stage.stop(broker).await;
    }
}

#[tokio::test]
async fn a_broker_that_assumes_closed_serves_only_the_admin_until_it_is_registered() {
    let mut stage = Stage::of(3).await;
    put_user(stage.broker(2), "app", Some("right")).await;
    stage.stop(2).await;
    stage.security = with_key(true);
    stage.lose_proposals(2, true);
    stage.start(2).await;
    let broker = stage.broker(2).clone();
    let clients = [origin(true), certified("app")].map(|from| broker.caller(&from));
    for client in &clients {
        assert_eq!(
            client.for_request("Fetch").unwrap_err(),
            LoginError::NotJoined
        );
        assert!(client.check_admitted().is_err());
    }
    let login = plain(&broker, "app", "right").await;
    assert_eq!(login.unwrap_err(), LoginError::NotJoined);
    broker.admin_caller().for_request("Drain").unwrap();

    stage.lose_proposals(2, false);
    eventually("it is registered", async || broker.is_registered()).await;
    assert!(!broker.is_closed());
    for client in &clients {
        client.for_request("Fetch").unwrap();
    }
    for broker in stage.running() {
        stage.stop(broker).await;
    }
}

#[tokio::test]
async fn a_first_change_that_changes_nothing_keeps_the_metadata_format() {
    let mut stage = Stage::of_last_release(3).await;
    stage.gossip.released.lock().clear();
    let broker = stage.broker(0).clone();
    let version = broker.metadata_version();
    for nothing in [
        AccessChange::SetClosed(false),
        AccessChange::UpdateQuotas(Vec::new()),
    ] {
        assert_eq!(change(&broker, nothing).await, AccessChanged::default());
        assert_eq!(broker.metadata_version(), version);
    }
    put_user(&broker, "app", None).await;
    assert!(version < FORMAT_VERSION);
    assert_eq!(broker.metadata_version(), FORMAT_VERSION);
    for broker in stage.running() {
        stage.stop(broker).await;
    }
}

#[tokio::test]
async fn the_only_broker_of_a_cluster_with_peers_needs_the_key_to_close() {
    let mut stage = Stage::of(1).await;
    let obstacles = stage.broker(0).obstacles_to_closing();
    assert!(obstacles[0].starts_with("broker 0 has no cluster key"));
    stage.stop(0).await;
}

#[tokio::test]
async fn the_first_user_and_session_need_only_a_quorum_and_no_session_outlives_its_password() {
    let mut stage = Stage::of(3).await;
    stage.stop(2).await;
    let broker = stage.broker(0).clone();
    put_user(&broker, "app", Some("right")).await;
    let caller = plain(&broker, "app", "right").await.unwrap();
    let create = || broker.create_session(&caller, caller.password_login().unwrap());
    let (_, secret) = create().await.unwrap();
    let by_session = plain(stage.broker(1), "app", secret.expose())
        .await
        .unwrap();
    assert!(by_session.password_login().is_none());
    assert!(broker.delete_session(&caller, &secret).await.unwrap());
    create().await.unwrap();

    put_user(&broker, "app", Some("newer")).await;
    assert!(matches!(create().await, Err(AccessChangeError::Refused(_))));
    assert_eq!(broker.tokens(None), []);
    for broker in stage.running() {
        stage.stop(broker).await;
    }
}

#[tokio::test]
async fn a_change_is_in_force_on_every_broker_but_those_that_are_named() {
    let mut stage = Stage::calm(3).await;
    for via in 0..3 {
        let name = format!("user-{via}");
        put_user(stage.broker(via), &name, None).await;
        assert_eq!(stage.broker(via).spread_access().await, []);
        assert!((0..3).all(|at| stage.broker(at).user(&user(&name)).is_some()));
    }
    let leader = stage.controller().await;
    let slow = (leader + 1) % 3;
    stage.cut_off(slow);
    change(
        stage.broker(leader),
        AccessChange::DeleteUser(user("user-0")),
    )
    .await;
    assert_eq!(
        stage.broker(leader).spread_access().await,
        [BrokerId::new(slow)]
    );
    stage.network.heal();
    for broker in stage.running() {
        stage.stop(broker).await;
    }
}
