//! What needs no jq to compare with: where we are exact, and the differences that once changed records in silence.

use formats::{Val, decimal, json};

use super::JqProgram;
use crate::PlainRecord;

/// The outputs as JSON, with `error` for an error.
fn outputs(program: &str, input: Val) -> String {
    let (program, record) = (JqProgram::compile(program).unwrap(), PlainRecord::default());
    let texts = program
        .run(input, &record, None)
        .map(|output| output.map_or_else(|_| "error".to_owned(), |it| json::to_text(&it).unwrap()));
    texts.collect::<Vec<_>>().join(" ")
}

fn check(cases: &[(&str, &'static str, &str)]) {
    for (program, input, expected) in cases {
        let input = json::parse(&(*input).into()).unwrap();
        assert_eq!(outputs(program, input), *expected, "{program}");
    }
}

#[test]
fn a_decimal_of_a_schema_is_computed_exactly() {
    for (program, amount, expected) in [
        (". + 0.2", "0.1000", "0.3"),
        (". + 0.2", "12345678901234.5678", "12345678901234.7678"),
        ("[., 0.2, -.] | add", "0.1000", "0.2"),
        (". * 3, . - 20", "19.99", "59.97 -0.01"),
        (". * (1 + 0.14), . * (0.9 - 1)", "100.00", "114 -10"),
        (". / 3 * 3 | floor", "1", "1"),
        (". / 8, . % 3", "19.99", "2.49875 1"),
        (". * 100 | round / 100", "1.005", "1.01"),
        (
            "floor, ceil, round, trunc, abs, fabs",
            "-2.5",
            "-3 -2 -3 -2 2.5 2.5",
        ),
        (
            "(. / 3 * 100 | round) / 100",
            "1234567890123456789.01",
            "411522630041152263",
        ),
        (". / 3 | tostring | length", "1", "43"),
        (". > 1, . == 1", "1.000000000000000001", "true false"),
        (
            r#""\(.)", tojson"#,
            "0.00000010",
            r#""0.00000010" "0.00000010""#,
        ),
        (". / 0", "1.5", "error"),
        (". % 0.99999999999999999999", "1.5", "error"),
    ] {
        let amount = decimal::exact(&amount.parse().unwrap());
        assert_eq!(outputs(program, amount), expected, "{program}");
    }
}

#[test]
fn an_error_quotes_a_decimal_as_it_is_written() {
    let (program, record) = (JqProgram::compile(".a").unwrap(), PlainRecord::default());
    let amount = decimal::exact(&"19.99".parse().unwrap());
    let error = program
        .run(amount, &record, None)
        .next()
        .unwrap()
        .unwrap_err();
    assert!(error.to_string().contains(" 19.99 "), "{error}");
}

#[test]
fn a_number_of_json_is_a_double_unless_that_would_lose_its_digits() {
    check(&[
        (". + 0.2", "0.1", "0.30000000000000004"),
        (". + 0.2", "12345678901234.5678", "12345678901234.7678"),
        (". + 1, . % 10", "9007199254740993", "9007199254740994 3"),
        (". * . / .", "12345678901234567891", "12345678901234567891"),
        (". * -1", "0", "0"),
        (". / 7e18", "10000000000000000000", "1.4285714285714286"),
        (
            "unique",
            "[0.10000000000000000002,0.10000000000000000001]",
            "[0.10000000000000000001,0.10000000000000000002]",
        ),
    ]);
}

#[test]
fn operators_and_assignments_mean_what_they_mean_in_jq() {
    check(&[
        (". / 3600000 % 24", "28800123", "8"),
        (".ok / .total", r#"{"ok":0,"total":0}"#, "error"),
        (".items[]?.card |= mask(4)", "{}", "{}"),
        (".a[1].b = 1", "{}", r#"{"a":[null,{"b":1}]}"#),
        (".a |= empty", r#"{"a":1,"b":2,"c":3}"#, r#"{"b":2,"c":3}"#),
        ("pick(.[].a)", r#"[{"a":1,"b":2}]"#, r#"[{"a":1}]"#),
        ("(.[] // .) = 0", "[1,false]", "[0,false]"),
        (".[:2]", "null", "null"),
        ("(1, 2) + (10, 20)", "null", "11 12 21 22"),
        ("reduce .[] as $n (0; select($n < 2))", "[1,2]", "null"),
        (".[] as [$a] ?// $a | $a", "[[1],2]", "1 2"),
        (". as [$a] | $a", "{}", "error"),
        (
            ". as [$a, $b, $c, $d, $e, $f, $g, $h, $i, $j, $k, $l] | $l",
            "[0,1,2,3,4,5,6,7,8,9,10,11]",
            "11",
        ),
    ]);
}

#[test]
fn some_programs_work_that_fail_in_jq() {
    check(&[
        (r#".[:3] = "*""#, r#""äbcd""#, r#""*d""#),
        (
            "from_entries",
            r#"[{"key":1,"value":2},{"k":"a","v":3}]"#,
            r#"{"1":2,"a":3}"#,
        ),
    ]);
}

#[test]
fn an_error_names_the_first_place_in_the_program() {
    let error = JqProgram::compile(".5\n| one + two").err().unwrap();
    assert!(error.to_string().starts_with("line 2, column 3"), "{error}");
}
