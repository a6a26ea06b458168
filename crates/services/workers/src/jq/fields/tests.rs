use bytes::Bytes;
use formats::json;

use crate::PlainRecord;
use crate::jq::{JqProgram, split_emitted};

const INPUTS: [&str; 4] = [
    r#"{"x":[1.50,{"y":"é\n"}],"a":1,"b":{"c":[2,3]},"z":null,"d":"text","e":true}"#,
    r#" { "\u0061" : 5 , "y" : { "k" : [ ] } , "v" : 0 , "w" : "\u00e9\/" } "#,
    "{}",
    "[1]",
];

/// With the fields that they use.
const NARROW: [(&str, &str); 13] = [
    (".", ""),
    ("select(.a > 0) | .d |= mask(2) | del(.b)", "a b d"),
    (".b.c[.a] = .d | .new.deep += 1", "a b d new"),
    ("del(.a, .b.c[0], (.b | .c[] | select(. > 2)))", "a b"),
    (r#"{a, n: .["d"], (.d): [.e, -.a], $offset}, ."#, "a d e"),
    (".a as $a | .b.c[]? | {$a, all: .}", "a b"),
    (r#"if has("e") then .a elif .b then empty end"#, "a b e"),
    (r#"emit({to: "\(.d)"})"#, "d"),
    ("(.z // .) | .a", "a z"),
    (r#"try (.d + 1, error(.a)) catch {why: .}"#, "a d"),
    ("reduce .b.c[] as $n (.a; . + $n)", "a b"),
    ("label $out | (., break $out) | .a //= 2", "a"),
    (r#"{(0): (.d | tobytes)}"#, "d"),
];

const WIDE: [&str; 22] = [
    "keys",
    ".[]",
    "..",
    "[.]",
    "{all: .}",
    ".a = .",
    ".[.d]",
    r#".["\(.d)"]"#,
    r#""\(.)""#,
    ". as $all | $all",
    ". as {x: $x} | $x",
    ". + {}",
    ". == {}",
    ". |= length",
    "(.a, .) | length",
    "select(.) | length",
    "if .a then . else 1 end | length",
    "del(.[])",
    "try del(1) catch .",
    "reduce .a as $n (.; length)",
    "def select(f): length; select(1)",
    ".b[.]",
];

#[test]
fn a_program_has_the_same_outputs_with_only_the_fields_that_it_uses() {
    for (text, names) in NARROW {
        let program = JqProgram::compile(text).unwrap();
        let fields = program.fields.as_deref().expect(text);
        assert_eq!(fields.join(" "), names, "{text}");
        for input in INPUTS.map(Bytes::from) {
            let [whole, part] =
                [json::parse(&input), json::parse_fields(&input, fields)].map(|value| {
                    let record = PlainRecord::default();
                    let outputs = program.run(value.unwrap(), &record, None);
                    Vec::from_iter(outputs.map(|it| json::to_text(&split_emitted(it?).0)))
                });
            assert_eq!(part, whole, "{text} on {input:?}");
        }
    }
}

#[test]
fn a_program_that_may_see_other_fields_gets_all() {
    for text in WIDE {
        assert_eq!(JqProgram::compile(text).unwrap().fields, None, "{text}");
    }
}
