use formats::{Val, json};

use crate::PlainRecord;
use crate::jq::JqProgram;

/// The outputs for each of the inputs, which commas separate. An error is `error:` and its text.
pub(in crate::jq) fn outputs(program: &str, inputs: &str) -> String {
    let (program, record) = (JqProgram::compile(program).unwrap(), PlainRecord::default());
    let Ok(Val::Arr(inputs)) = json::parse(&format!("[{inputs}]").into()) else {
        panic!("{inputs} is no JSON");
    };
    let all = inputs
        .iter()
        .flat_map(|it| program.run(it.clone(), &record, None));
    let texts = all.map(|output| match output {
        Ok(value) => json::to_text(&value).unwrap(),
        Err(error) => format!("error: {error}"),
    });
    Vec::from_iter(texts).join(" ")
}

pub(in crate::jq) fn check(cases: &[(&str, &str, &str)]) {
    for (program, inputs, expected) in cases {
        assert_eq!(outputs(program, inputs), *expected, "{program} on {inputs}");
    }
}

#[test]
fn formats_are_those_of_jq() {
    check(&[
        ("@html", r#""'\u0000""#, r#""&apos;\\0""#),
        (
            "[1e-5 * 1, nan, null, .] | @csv, @sh",
            r#""'""#,
            r#""1e-05,,,\"'\"" "1e-05 null null ''\\'''""#,
        ),
        (r#"(@csv)? // "no""#, r#"{"a":1}, [[1]]"#, r#""no" "no""#),
        ("@base64d", r#""YR=x", "/2E=""#, "\"a\" \"\u{fffd}a\""),
        ("decode_base64 | @base64", r#""/2E=""#, r#""/2E=""#),
        (
            r#"(@urid)? // "no""#,
            r#""%C3%A9", "%e", "%ff""#,
            r#""é" "no" "no""#,
        ),
        (r#"format("json")"#, r#""\u007f""#, r#""\"\\u007f\"""#),
        (
            r#"join("-")? // "no""#,
            r#"{"a":1,"b":null}, [[1]]"#,
            r#""1-" "no""#,
        ),
        ("implode", "[97.5, -1]", "\"a\u{fffd}\""),
    ]);
}

#[test]
fn text_is_read_as_jq_reads_it() {
    check(&[
        (
            r#"tonumber? // "no""#,
            r#""+01.50", ".5", " 1", "1e""#,
            r#"1.50 0.5 "no" "no""#,
        ),
        (
            "tonumber",
            r#""12345678901234567890.10""#,
            "12345678901234567890.10",
        ),
        (
            "fromjson | tojson",
            r#""{\"a\": [NaN, 007]}""#,
            r#""{\"a\":[null,7]}""#,
        ),
        (
            r#"fromjson? // "no""#,
            r#""[01,]", "01 2", "{1:01}""#,
            r#""no" "no" "no""#,
        ),
        (r#""[" * 100000 | fromjson? // "no""#, "null", r#""no""#),
        (
            r#"try toboolean catch "no""#,
            r#""false", " true""#,
            r#"false "no""#,
        ),
        (r#"trimstr("a")? // "no""#, r#""aba", 1"#, r#""b" "no""#),
    ]);
}

#[test]
fn collections_and_mathematics_are_those_of_jq() {
    check(&[
        ("IN(.a[]; .b)", r#"{"a":[1,2],"b":2}"#, "true"),
        ("JOIN({a: 1}; .)", r#"["a"]"#, r#"[["a",1]]"#),
        ("flatten, flatten(1)", r#"{"a":[[1]]}"#, "[1] [[1]]"),
        ("reverse, index(1)", "null", "[] null"),
        ("bsearch(1)", "[1,1,1,1,1]", "2"),
        (r#"try contains(1) catch "no""#, r#""1""#, r#""no""#),
        ("pow(2, 3; 1, 2)", "null", "2 3 4 9"),
        (
            "frexp, significand, logb, ldexp(.; 2), drem(.; 5)",
            "8",
            "[0.5,4] 1 3 32 -2",
        ),
    ]);
}

#[test]
fn times_are_written_and_read_as_in_c() {
    check(&[
        (
            r#"strftime("%c|%Z|%^a|%_5d|%Q")"#,
            "0",
            r#""Thu Jan  1 00:00:00 1970|GMT|THU|    1|%Q""#,
        ),
        (
            "todate",
            "[2020, 14, 0], 1769846400123456",
            r#""2021-02-28T00:00:00Z" "56086169-10-08T18:17:36Z""#,
        ),
        (
            r#"strptime("%Y-%m")"#,
            r#""2026-02""#,
            "[2026,1,0,0,0,0,6,30]",
        ),
        (
            r#"strptime("%I %p")"#,
            r#""1 pm x""#,
            r#"[1900,0,0,13,0,0,8,367," x"]"#,
        ),
        (
            r#"strptime("%FT%T%z") | mktime"#,
            r#""1970-01-01T01:00:00+01:00""#,
            "3600",
        ),
    ]);
}

#[test]
fn mktime_fails_only_beyond_the_years_of_c() {
    check(&[(
        r#"mktime? // "no""#,
        "[1969,11,31,23,59,58], [1e10,1e10,1], [-1e10,-3,1]",
        r#"-2 "no" "no""#,
    )]);
}

#[test]
fn fractions_and_offsets_of_times_work_though_jq_lacks_them() {
    let time = r#""1970-01-01T01:00:02.250+01:00""#;
    check(&[
        ("fromdate", time, "2.25"),
        (
            r#"strptime("%FT%T%.f%:z"), strptime("%+") | .[3:6]"#,
            time,
            "[0,0,2.25] [0,0,2.25]",
        ),
        (
            r#"strftime("%T%.3f%:z")"#,
            "1769846400.123",
            r#""08:00:00.123+00:00""#,
        ),
        (r#"strftime("%T%.3f")"#, "-2.5", r#""23:59:57.500""#),
    ]);
}
