use model::access::{ImportedPassword, Resource, ScramMechanism};

use super::{add, add_user, change, refusal, rule, user, with_password};
use crate::apply::tests::cluster_of;
use crate::{
    AccessChange, AccessRefusal, AmqpUserChange, ClusterState, NamePattern, UserChange,
    UserExpectation, UserRecord, VhostPatterns,
};

/// The user `app` with a permission in the vhost `/`.
pub(crate) fn imported(salt: u32, tags: &[&str], patterns: [&str; 3]) -> AmqpUserChange {
    let [configure, write, read] = patterns.map(|text| NamePattern::new(text).unwrap());
    AmqpUserChange {
        sets_password: true,
        password: Some(ImportedPassword {
            function: ScramMechanism::Sha256,
            salt,
            stretched: [7; 32],
        }),
        tags: Some(tags.iter().map(|tag| (*tag).to_owned()).collect()),
        permissions: [(
            "/".to_owned(),
            Some(VhostPatterns {
                configure,
                write,
                read,
            }),
        )]
        .into(),
        ..AmqpUserChange::new(user("app"), UserExpectation::Either)
    }
}

fn with(tags: &[&str], patterns: [&str; 3]) -> ClusterState {
    let mut state = cluster_of(1);
    change(
        &mut state,
        AccessChange::PutAmqpUser(imported(1, tags, patterns)),
    );
    state
}

fn app(state: &ClusterState) -> UserRecord {
    state.access().unwrap().user(&user("app")).unwrap().clone()
}

fn allowed(state: &ClusterState, resource: Resource<'_>) -> String {
    let access = state.access().unwrap();
    let operations = resource.kind.operations().iter();
    let allowed = operations.filter(|it| {
        access
            .decide(Some(&user("app")), None, **it, resource)
            .is_allowed()
    });
    allowed.map(|it| it.as_str()).collect::<Vec<_>>().join(" ")
}

#[test]
fn each_pattern_allows_its_operations_in_its_vhost() {
    let state = with(&[], ["^own", "out", "in$"]);
    for (name, expected) in [
        ("/queues/own.1", "create delete describe"),
        ("/queues/not-own", ""),
        ("/exchanges/route", "write describe"),
        ("/queues/route", "describe"),
        ("/queues/main", "read describe"),
        ("/vhosts/other/queues/main", ""),
    ] {
        assert_eq!(allowed(&state, Resource::topic(name)), expected, "{name}");
    }
    assert!(
        app(&state)
            .amqp
            .allows_binding(Resource::topic("/queues/route"))
    );

    let state = with(&[], ["", r"^amq\.default$", ""]);
    assert_eq!(allowed(&state, Resource::topic("/queues/any")), "write");
    assert!(
        !app(&state)
            .amqp
            .allows_binding(Resource::topic("/queues/any"))
    );
}

#[test]
fn no_permission_reaches_topics_or_groups_or_beats_a_deny_rule() {
    let mut state = with(&["management"], [".*"; 3]);
    change(
        &mut state,
        add(vec![rule("deny User:app all /queues/pay*")]),
    );
    let topics = [
        "orders",
        "/metrics",
        "/queues/payroll",
        "/vhosts/%2F/queues/q",
    ]
    .map(Resource::topic);
    for resource in topics
        .into_iter()
        .chain([Resource::group("/queues/q"), Resource::CLUSTER])
    {
        assert_eq!(allowed(&state, resource), "", "{resource}");
    }
}

#[test]
fn tags_give_rights_on_the_cluster_and_a_view_of_queues() {
    let resources = [
        Resource::CLUSTER,
        Resource::topic("/queues/q"),
        Resource::topic("/vhosts/v/queues/q"),
    ];
    for (tag, expected) in [
        ("administrator", ["alter describe", "describe", "describe"]),
        ("monitoring", ["describe"; 3]),
        ("policymaker", ["", "describe", ""]),
        ("management", ["", "describe", ""]),
        ("impersonator", [""; 3]),
        ("Administrator", [""; 3]),
    ] {
        let state = with(&[tag], [""; 3]);
        assert_eq!(resources.map(|it| allowed(&state, it)), expected, "{tag}");
    }
}

#[test]
fn a_first_login_and_a_repeated_import_end_no_session_but_another_password_does() {
    let mut state = with(&[], [""; 3]);
    let password_serial = app(&state).password_serial;
    let set = with_password("app", UserExpectation::Either, 1).set;
    let login = AccessChange::AddScram {
        name: user("app"),
        password_serial,
        set,
    };
    let import = |salt| AccessChange::PutAmqpUser(imported(salt, &[], [""; 3]));
    assert_eq!(change(&mut state, login.clone()), (1, 0));
    assert_eq!(change(&mut state, import(1)), (0, 0));
    assert_eq!(
        (app(&state).password_serial, app(&state).scram.len()),
        (password_serial, 1)
    );

    change(&mut state, import(2));
    assert_eq!(change(&mut state, login), (0, 0));
    assert!(app(&state).password_serial > password_serial && app(&state).scram.is_empty());
}

#[test]
fn setting_or_removing_a_password_ends_the_imported_one() {
    let removal = UserChange {
        remove: ScramMechanism::ALL.to_vec(),
        ..UserChange::new(user("app"), UserExpectation::Existing)
    };
    for put in [removal, with_password("app", UserExpectation::Existing, 1)] {
        let mut state = with(&[], [".*"; 3]);
        let before = app(&state);
        change(&mut state, AccessChange::PutUser(put));
        let after = app(&state);
        assert!(after.amqp.password.is_none() && after.password_serial > before.password_serial);
        assert_eq!(after.amqp.permissions, before.amqp.permissions);
    }
}

#[test]
fn permissions_are_bounded_and_end_with_their_user() {
    let mut state = with(&[], [".*"; 3]);
    let mut large = imported(1, &[], [&*"a".repeat(4000); 3]);
    let patterns = large.permissions["/"].clone();
    large
        .permissions
        .extend((0..200).map(|vhost| (vhost.to_string(), patterns.clone())));
    let refused = refusal(&mut state, AccessChange::PutAmqpUser(large));
    assert!(
        matches!(refused, AccessRefusal::TooMany { .. }),
        "{refused}"
    );
    change(&mut state, AccessChange::DeleteUser(user("app")));
    change(&mut state, add_user("app"));
    assert!(app(&state).amqp.is_empty());
}

#[test]
fn a_pattern_is_refused_if_it_is_unbounded_or_pcre_would_read_it_differently() {
    let long = "a".repeat(4097);
    for text in [
        "^(?!amq)",
        r"(a)\1",
        "(a{1000}){1000}",
        &long,
        "(",
        "^.*+x",
        "a{1, 2}",
        "ä?",
        r"\<a",
        "[a[b]]",
        "[^a&&b]",
        "(?u).",
        "(?x:a b)",
    ] {
        assert!(NamePattern::new(text).is_err(), "{text}");
        assert!(
            !NamePattern::stored(text.to_owned()).matches("aax"),
            "{text}"
        );
    }
    for (text, name) in [
        (r"^(amq\.gen.*|a\-\w+)$", "a-1"),
        ("(?i)^APP[[:digit:]_.-]+?", "app."),
        ("^läden", "läden"),
    ] {
        assert!(NamePattern::new(text).unwrap().matches(name), "{text}");
    }
    // A backtracking matcher would not finish.
    assert!(
        !NamePattern::new("^(a+)+b")
            .unwrap()
            .matches(&"a".repeat(255))
    );
}
