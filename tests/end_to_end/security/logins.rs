//! Every way to log in, through profiles and the Rust client, and credentials that must fail.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use kafka_wire::ErrorCode;
use strandline_client::{Client, Profile};
use strandline_tests::harness::{Login, SecretFiles, SecuredBroker, get_as, kafka};
use tokio::runtime::Runtime;

use super::issuers::{AUDIENCE, Authority, ISSUER, IdentityProvider};

/// A broker that trusts an operator's CA and identity provider. The user `app` may use the topic `orders`.
struct Setup {
    secured: SecuredBroker,
    password: String,
    authority: Authority,
    provider: IdentityProvider,
}

impl Setup {
    fn start() -> Self {
        let (authority, provider) = (Authority::new("users"), IdentityProvider::new());
        let files = SecretFiles::default();
        let client_ca = files.write("users.pem", &authority.pem);
        let jwt_keys = files.write("jwt.pem", &provider.public_key());
        let flags = [
            ["--tls-client-ca", client_ca.as_str()],
            ["--jwt-keys", jwt_keys.as_str()],
            ["--jwt-issuer", ISSUER],
            ["--jwt-audience", AUDIENCE],
        ];
        let secured = SecuredBroker::start_in(files, flags.as_flattened());
        let password = secured.add_user("app");
        secured.admin("topic create orders");
        secured.admin("security allow app read,write topic orders");
        Self {
            secured,
            password,
            authority,
            provider,
        }
    }

    /// Writes a profile whose one credential, `key`, lies in a file beside it.
    fn write_profile(&self, name: &str, key: &str, credential: &str) {
        let SecuredBroker { broker, files } = &self.secured;
        files.write("ca.pem", &self.secured.admin("security ca").text());
        files.write(name, credential);
        let server = broker.grpc();
        let text = format!("server = '{server}'\nca_file = 'ca.pem'\n{key}_file = '{name}'\n");
        files.write(&format!("{name}.toml"), &text);
    }
}

#[test]
fn a_user_logs_in_by_password_token_certificate_operators_certificate_and_jwt() {
    let setup = Setup::start();
    let secured = &setup.secured;
    secured.write_profile("token", "security token create app");
    secured.write_profile("certificate", "security cert app");
    setup.write_profile("operator", "certificate", &setup.authority.for_user("app"));
    setup.write_profile("jwt", "token", &setup.provider.jwt("app", AUDIENCE, 3_600));
    let runtime = Runtime::new().unwrap();
    let mut written = String::new();
    for name in ["app", "token", "certificate", "operator", "jwt"] {
        let line = format!("{name}\n");
        (secured.strand_as(name, "produce orders", line.as_bytes())).ok();
        written += &line;
        let read = secured.strand_as(name, "consume orders --from-beginning --until-end", b"");
        assert_eq!(read.ok().text(), written);

        let profile = Profile::read(secured.profile(name)).unwrap();
        assert_eq!(profile.server, [secured.broker.grpc()], "{name}");
        let status = runtime.block_on(async {
            let client = Client::connect_profile(&profile).unwrap();
            client.admin().who_am_i().await.unwrap()
        });
        assert_eq!(status.principal.to_string(), "User:app", "{name}");
    }
}

#[test]
fn wrong_credentials_and_those_of_no_user_are_refused() {
    let setup = Setup::start();
    let (tls, grpc) = (|| setup.secured.tls(), setup.secured.broker.grpc());
    let (provider, stranger) = (&setup.provider, IdentityProvider::new());
    let refused = [
        tls().basic("app", "wrong"),
        tls().basic("missing", &setup.password),
        tls().bearer(&format!("strand_{}", "A".repeat(43))),
        tls().bearer(&provider.jwt("missing", AUDIENCE, 3_600)),
        tls().bearer(&provider.jwt("app", "another audience", 3_600)),
        tls().bearer(&provider.jwt("app", AUDIENCE, -3_600)),
        tls().bearer(&stranger.jwt("app", AUDIENCE, 3_600)),
        tls().certificate(&setup.authority.for_user("missing")),
    ];
    for (case, login) in refused.iter().enumerate() {
        assert_eq!(
            login.principal_at(grpc),
            Err("NOT_PROVEN".to_owned()),
            "{case}"
        );
    }
    // A CA of the same name has another key.
    let untrusted = tls().certificate(&Authority::new("users").for_user("app"));
    untrusted.principal_at(grpc).unwrap_err();
}

#[test]
fn a_password_counts_only_over_tls() {
    let secured = SecuredBroker::with(&[]);
    let (broker, password) = (&secured.broker, secured.add_user("app"));
    let principal = |login: Login| login.basic("app", &password).principal_at(broker.grpc());
    assert_eq!(principal(secured.tls()).unwrap(), "User:app");
    assert_eq!(principal(Login::default()).unwrap_err(), "NOT_PROVEN");

    let plain = |login: Login, password: &str| {
        let mut connection = login.connect(broker.kafka()).unwrap();
        kafka::log_in(&mut connection, "app", password).unwrap()
    };
    assert_eq!(plain(secured.tls(), &password), 0);
    let failed = i16::from(ErrorCode::SaslAuthenticationFailed);
    assert_eq!(plain(secured.tls(), "wrong"), failed);
    let not_offered = i16::from(ErrorCode::UnsupportedSaslMechanism);
    assert_eq!(plain(Login::default(), &password), not_offered);
}

#[test]
fn a_setting_lets_a_password_count_without_tls() {
    let secured = SecuredBroker::with(&["--allow-plaintext-passwords"]);
    let (broker, password) = (&secured.broker, secured.add_user("team:app"));
    secured.admin("security allow User:team:app describe cluster");
    secured.strand_as("team:app", "security rules", b"").ok();
    let login = Login::default().basic("team:app", &password);
    assert_eq!(login.principal_at(broker.grpc()).unwrap(), "User:team:app");
    for path in ["/metrics", "/topics"] {
        assert_eq!(
            get_as(broker.http(), path, &login).unwrap().status,
            200,
            "{path}"
        );
    }
    let mut connection = login.connect(broker.kafka()).unwrap();
    assert_eq!(
        kafka::log_in(&mut connection, "team:app", &password).unwrap(),
        0
    );
}

#[test]
fn a_jwt_of_the_providers_new_key_logs_in_at_once() {
    let providers = [IdentityProvider::new(), IdentityProvider::new()];
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/keys", listener.local_addr().unwrap());
    let keys = providers.each_ref().map(IdentityProvider::public_key);
    // Each fetch gets the next key.
    std::thread::spawn(move || {
        for key in keys {
            let (mut stream, mut head) =
                (BufReader::new(listener.accept().unwrap().0), String::new());
            while stream.read_line(&mut head).unwrap() > 2 {}
            write!(stream.get_mut(), "HTTP/1.1 200 OK\r\n\r\n{key}").unwrap();
        }
    });
    let flags = [
        "--jwt-keys",
        &url,
        "--jwt-issuer",
        ISSUER,
        "--jwt-audience",
        AUDIENCE,
    ];
    let secured = SecuredBroker::with(&flags);
    secured.add_user("app");
    let principal = |provider: &IdentityProvider| {
        let login = secured.tls().bearer(&provider.jwt("app", AUDIENCE, 3_600));
        login.principal_at(secured.broker.grpc())
    };
    for provider in &providers {
        assert_eq!(principal(provider).unwrap(), "User:app");
    }
    assert_eq!(principal(&providers[0]).unwrap_err(), "NOT_PROVEN");
}

#[test]
fn a_client_that_claims_to_forward_for_the_admin_stays_who_it_is() {
    let setup = Setup::start();
    let (secured, grpc) = (&setup.secured, setup.secured.broker.grpc());
    let forged = |login: Login| {
        let login = login.header("strandline-forwarded", "0");
        let login = login.header("strandline-for-bin", &STANDARD_NO_PAD.encode("Admin -"));
        login.principal_at(grpc)
    };
    let of_cluster_key = secured.admin("security cert app").text();
    for user in [
        secured.tls().basic("app", &setup.password),
        secured.tls().certificate(&of_cluster_key),
        (secured.tls()).certificate(&setup.authority.for_user_as_broker("app")),
    ] {
        assert_eq!(forged(user).unwrap(), "User:app");
    }
    for anonymous in [Login::default(), secured.tls()] {
        forged(anonymous).unwrap_err();
    }
}
