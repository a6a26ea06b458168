//! JSON Schema as its users' tools read it.

use formats::framing::FramedBytes;
use formats::{CompiledSchema, Misfit, SchemaKind, SchemaSource};
use serde_json::json;

use crate::fixture::{assert_refused, compiled, decode, encode, json, source};

#[test]
#[ignore = "long"]
fn patterns_are_those_of_ecmascript() {
    let long = "é".repeat(501);
    // A pattern, a text that it matches, and one that it does not.
    #[rustfmt::skip]
    let cases = [
        (r"^(?!^[-+.]*$)[+-]?0*\d*\.?\d*$", "-1.5", "+."),
        (r"(?<=a)b(?<!cb)", "ab", "cb"),
        (r"^(?<quote>['*]).*\k<quote>$", "'a'", "'a*"),
        (r"^(a)?b\1$", "b", "ab"),
        (r"^[\w-.]+$", "a-b.c", "a,b"),
        (r"^[+-\d]+$", "+-1", ","),
        (r"^(?!x)/{id}/a]$", "/{id}/a]", "/d/a]"),
        (r"^a{,2}$", "a{,2}", "a"),
        (r"^\<\e\é\>\0[\101]$", "<eé>\0A", "eé"),
        (r"^\[[^]*\]$", "[\n]", "[a"),
        (r"^\d\w.$", "1aé", "١a."),
        (r"^.$", "😀", "\r"),
        (r"^a$", "a", "a\n"),
        (r"\bb", "éb", "ab"),
        (r"a\B", "ab", "aé"),
        (r"^\p{L}[\p{L} ]{1,499}$", "Jürgen Müller", &long),
        (r"^x(.|y){1,65535}$", "xé", "x"),
        // Of other dialects, where ECMAScript's strict grammar has no meaning.
        (r"\A(?P<n>\pL)\x{e9}[[:upper:]_]{1, 2}[^]]\Z", "ßéA_x", "ßéa_x"),
        (r"^(?P<n>.)(?P=n)$", "aa", "ab"),
        (r"(?i)^abc\z", "ABC", "ABCD"),
    ];
    for (pattern, matching, other) in cases {
        let [matching, other] = [matching, other].map(|it| json!(it).to_string());
        let of_values = compiled(&json(&json!({"pattern": pattern}).to_string()));
        assert_eq!(validate(&of_values, &matching), Ok(()), "{pattern}");
        assert_refused(validate(&of_values, &other), &format!("`{pattern}`"));
        let of_names = json!({"patternProperties": {pattern: false}});
        let of_names = compiled(&json(&of_names.to_string()));
        let [matching, other] =
            [matching, other].map(|it| validate(&of_names, &format!("{{{it}:1}}")));
        assert!(matching.is_err() && other.is_ok(), "{pattern}");
    }
    for pattern in ["(", "[a", "[z-a]", "a\\", r"\p{Nothing}"] {
        let schema = json(&json!({"pattern": pattern}).to_string());
        assert_refused(
            compiled(&schema).forms(&schema.text),
            "/properties/a/pattern",
        );
    }
}

#[test]
fn two_spellings_of_one_pattern_both_hold() {
    let schema = compiled(&json(
        r#"{"patternProperties":{"{":{"minimum":1},"\\{":{"maximum":1}}}"#,
    ));
    let fits = [0, 1, 2].map(|it| validate(&schema, &format!(r#"{{"{{":{it}}}"#)).is_ok());
    assert_eq!(fits, [false, true, false]);
}

#[test]
fn a_pattern_that_backtracks_without_end_fails_its_value_even_within_not() {
    let text = format!(r#""{}!""#, "a".repeat(40));
    let schema = compiled(&json(r#"{"not":{"pattern":"^(a+)+\\1$"}}"#));
    assert_refused(validate(&schema, &text), "limit of backtracking");
}

#[test]
fn reading_does_not_validate() {
    let schema = compiled(&json(r#"{"type":"integer"}"#));
    assert_eq!(decode(&schema, br#"{"a":"x"}"#).unwrap(), r#"{"a":"x"}"#);
    assert_refused(
        validate(&schema, r#""x""#),
        r#".a: the value is not of type "integer""#,
    );
    assert_refused(encode(&schema, r#""x""#), ".a: ");
}

#[test]
fn the_records_of_an_invalid_schema_can_be_read() {
    let invalid = json(r#"{"pattern":"(","definitions":{"unused":{"$ref":"gone.json"}}}"#);
    let schema = compiled(&invalid);
    assert_eq!(decode(&schema, b"1").unwrap(), "1");
    assert_refused(schema.forms(&invalid.text), "/properties/a/pattern");
    assert_refused(validate(&schema, "1"), "/properties/a/pattern");
    assert_ne!(compiled(&json("{}")).cannot_read(&schema), []);
}

#[test]
fn formats_and_contents_assert_nothing() {
    for keywords in [
        r#"{"format":"date-time"}"#,
        r#"{"format":"regex"}"#,
        r#"{"contentEncoding":"base64","contentMediaType":"application/json"}"#,
    ] {
        let schema = compiled(&json(keywords));
        assert_eq!(validate(&schema, r#""2026-01-02T03:04:05 (""#), Ok(()));
        assert_eq!(schema.cannot_read(&compiled(&json("{}"))), []);
    }
}

#[test]
fn multiples_are_exact() {
    let cents = compiled(&json(r#"{"multipleOf":0.01}"#));
    for count in 0..2000 {
        let price = format!("{}.{:02}", count / 100, count % 100);
        assert_eq!(validate(&cents, &price), Ok(()), "{price}");
        assert_refused(validate(&cents, &(price + "5")), "not a multiple of 0.01");
    }
    #[rustfmt::skip]
    let cases = [
        ("0.01", "-12345678901234567890.12", "12345678901234567890.123"),
        ("0.01", "1e400", "1e-99999999999999"),
        ("0.1", "30e-2", "0.30000000000000000001"),
        ("7", "70000000000000000000000000007", "70000000000000000000000000008"),
        ("1.5", "4.50", "4"),
        ("1000", "0.000", "100"),
        ("1024", "1E+10", "1e9"),
        ("1e-8", "1000", "1e-9"),
    ];
    for (divisor, multiple, other) in cases {
        let schema = compiled(&json(&format!(r#"{{"multipleOf":{divisor}}}"#)));
        assert_eq!(validate(&schema, multiple), Ok(()), "{multiple}");
        assert_refused(validate(&schema, other), "not a multiple");
    }
    let tenths = compiled(&json(r#"{"multipleOf":0.1}"#));
    assert_eq!(cents.cannot_read(&tenths), []);
    assert_ne!(tenths.cannot_read(&cents), []);
}

#[test]
fn a_schema_whose_meaning_is_clear_is_taken() {
    // Each takes `{"a":1}` and refuses `{"a":"x"}`.
    for text in [
        r#"{"required":["a","a"],"properties":{"a":{"type":["integer","integer"]}}}"#,
        r#"{"examples":"one","description":["x"],"properties":{"a":{"type":"integer","title":null}}}"#,
        r#"{"$schema":"https://example.com/ours.json","properties":{"a":{"type":"integer"}}}"#,
        r#"{"$schema":"https://json-schema.org/draft-04/schema","required":[],"properties":{"a":{"enum":[1,1]}}}"#,
        r##"{"definitions":{"A <ü> [%]":{"type":"integer"}},"properties":{"a":{"$ref":"#/definitions/A <ü> [%]"}}}"##,
        r#"{"properties":{"a":{"type":"number","default":Infinity}}}"#,
        r##"{"$id":"my order","properties":{"a":{"type":"integer"}}}"##,
        r##"{"parts":{"title":{"type":"integer"}},"properties":{"a":{"$ref":"#/parts/title"}}}"##,
        r##"{"definitions":{"unused":{"$ref":"gone.json#/x"}},"properties":{"a":{"type":"integer"}}}"##,
    ] {
        let schema = compiled(&source(SchemaKind::Json, text));
        schema.forms(text).unwrap();
        assert_eq!(validate(&schema, "1"), Ok(()), "{text}");
        assert_refused(validate(&schema, r#""x""#), ".a: ");
    }
}

#[test]
fn a_meta_schema_of_ones_own_counts_as_its_draft() {
    let text = r#"{"$schema":"ours.json","properties":{"a":{"prefixItems":[false]}}}"#;
    let ours = r#"{"$schema":"https://json-schema.org/draft/2020-12/schema"}"#;
    let plain = source(SchemaKind::Json, text);
    let with_reference = SchemaSource {
        references: vec![("ours.json".into(), ours.into())],
        ..plain.clone()
    };
    assert_eq!(validate(&compiled(&plain), "[1]"), Ok(()));
    assert_refused(validate(&compiled(&with_reference), "[1]"), ".a[0]: ");
}

#[test]
fn a_meta_schema_may_switch_keywords_off() {
    let text =
        r#"{"$schema":"https://example.com/ours","properties":{"a":{"minimum":2,"items":false}}}"#;
    let ours = r#"{"$schema":"https://json-schema.org/draft/2020-12/schema","$vocabulary":{
        "https://json-schema.org/draft/2020-12/vocab/core":true,"https://json-schema.org/draft/2020-12/vocab/applicator":true}}"#;
    let schema = compiled(&SchemaSource {
        references: vec![("https://example.com/ours".into(), ours.into())],
        ..source(SchemaKind::Json, text)
    });
    assert_eq!(validate(&schema, "1"), Ok(()));
    assert_refused(validate(&schema, "[1]"), ".a[0]: ");
}

#[test]
fn an_error_names_the_likeliest_alternative_and_quotes_no_value() {
    let keywords =
        r#"{"anyOf":[{"type":"null"},{"additionalProperties":{"items":{"maxLength":1}}}]}"#;
    let misfit = validate(&compiled(&json(keywords)), r#"{"0":["","secret"]}"#).unwrap_err();
    assert_eq!(
        misfit.to_string(),
        r#".a."0"[1]: the value is longer than 1 character"#
    );
}

/// As a topic with full validation checks a record whose `a` has this value.
fn validate(schema: &CompiledSchema, value: &str) -> Result<(), Misfit> {
    let framed = format!("\0\0\0\0\x07{{\"a\":{value}}}");
    schema.validate(FramedBytes::of(framed.as_bytes(), None).unwrap())
}
