use super::*;
use crate::BrokerId;

fn rule(pattern: PatternType, name: &str) -> AccessRule {
    AccessRule {
        grantee: "User:app".parse().unwrap(),
        resource_type: ResourceType::Topic,
        pattern,
        name: name.to_owned(),
        host: None,
        operation: Operation::Read,
        permission: Permission::Allow,
    }
}

#[test]
fn principals_and_grantees_read_back_as_they_are_written() {
    let user = UserName::new("a:b c").unwrap();
    let broker = Principal::Broker(BrokerId::new(2));
    let all = [
        Principal::Admin,
        broker,
        Principal::User(user),
        Principal::Anonymous,
    ];
    for principal in all {
        assert_eq!(principal.to_string().parse(), Ok(principal));
    }
    for text in ["User:*", "User:ANONYMOUS", "User:Admin", "Role:readers"] {
        assert_eq!(text.parse::<Grantee>().unwrap().to_string(), text);
    }
    for text in ["app", "Group:x", "User:", "Role:*", "Admin", "User:a\nb"] {
        assert!(text.parse::<Grantee>().is_err(), "{text}");
    }
}

#[test]
fn names_are_read_in_kafkas_spellings_too() {
    for text in ["DescribeConfigs", "DESCRIBE_CONFIGS", "describe-configs"] {
        assert_eq!(text.parse(), Ok(Operation::DescribeConfigs));
    }
    let error = "peek".parse::<Operation>().unwrap_err().to_string();
    assert!(error.contains("all, read, write"), "{error}");
}

#[test]
fn a_filter_selects_by_exact_name_or_by_what_covers_it() {
    let rules = [
        rule(PatternType::Literal, "orders"),
        rule(PatternType::Prefixed, "orders"),
        rule(PatternType::Prefixed, "or"),
        rule(PatternType::Literal, WILDCARD),
        rule(PatternType::Literal, "or"),
    ];
    let selected = |pattern| {
        let filter = RuleFilter {
            pattern,
            name: Some("orders".to_owned()),
            ..RuleFilter::default()
        };
        rules.each_ref().map(|rule| filter.matches(rule))
    };
    let prefixed = PatternFilter::Only(PatternType::Prefixed);
    assert_eq!(
        selected(PatternFilter::Any),
        [true, true, false, false, false]
    );
    assert_eq!(
        selected(PatternFilter::Match),
        [true, true, true, true, false]
    );
    assert_eq!(selected(prefixed), [false, true, false, false, false]);
}

#[test]
fn a_secret_does_not_show_in_debug_output() {
    assert!(!format!("{:?}", Secret::new("hunter2")).contains("hunter2"));
}
