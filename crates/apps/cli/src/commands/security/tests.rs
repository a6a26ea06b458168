//! Tests of the security commands as a user types them.

use clap::Parser;

use crate::arguments::Cli;

fn parses(words: &str) -> bool {
    let words = ["strand", "security"].into_iter().chain(words.split(' '));
    Cli::try_parse_from(words).is_ok()
}

#[test]
fn every_command_parses() {
    for words in [
        "key --to cluster.pem",
        "ca --json",
        "whoami --profile app.toml",
        "close --yes --server ./data/admin.sock",
        "open -y",
        "report",
        "user add app --role a --role b --admin --profile-to a.toml --kafka-to c.properties",
        "user add app --password-file - --librdkafka-to kcat.conf --ca-file ca.pem",
        "user add app --no-password",
        "user password app --ask-password --kafkajs-to kafka.json",
        "user password app --remove",
        "user delete app --yes",
        "user list",
        "allow app read,write topic orders events-* --host ::1",
        "deny role:readers all cluster",
        "revoke everyone describe group g --deny",
        "allow app read --queue a --queue b-* --exchange x --vhost eu",
        "revoke app write --exchange x --deny",
        "check app read --queue mail",
        "rules",
        "rules anonymous",
        "check app write topic orders",
        "role assign readers a b",
        "role unassign readers a",
        "role list",
        "token create app --expires-in 30d --profile-to a.toml",
        "token revoke 00112233aabbccdd",
        "token list app",
        "cert app --expires-in 365d --to app",
        "quota set --user app --each-client-id --produce 10MiB --request-time 50",
        "quota remove --each-user --fetch",
        "quota list",
    ] {
        assert!(parses(words), "{words}");
    }
}

#[test]
fn contradictions_and_secrets_on_the_command_line_are_refused() {
    for words in [
        "user add app --password hunter2",
        "user add app --no-password --ask-password",
        "user add app --no-password --profile-to a.toml",
        "user add app --ask-password --password-file f",
        "user password app --remove --kafka-to f",
        "user add ANONYMOUS",
        "allow app peek topic orders",
        "allow app read",
        "allow app read --vhost eu",
        "allow app read topic orders --host example.com",
        "role assign readers",
        "token create app --expires-in 30",
        "token create app --expires-in 0",
        "quota set --user app",
        "quota set --produce 1MiB",
        "quota set --user app --each-user --produce 1MiB",
        "quota set --user app --produce 0",
    ] {
        assert!(!parses(words), "{words}");
    }
}
