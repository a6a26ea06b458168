//! JMS selectors.

use rand::Rng;
use rand::seq::IndexedRandom;
use topology::*;

use crate::fixture::*;

fn bound(selector: &str) -> Result<Topology, TopologyError> {
    let mut topology = with_queues(&["q"]);
    topology.add_exchange("jms", ExchangeKind::JmsTopic, &[]);
    topology.apply(&TopologyChange::Bind(binding(
        "jms",
        "q",
        "k",
        &[("rjms_erlang_selector", selector.into())],
    )))?;
    Ok(topology)
}

/// The value of `expression`, in which `$x` stands for the header `x`. `None` is unknown.
fn truth(expression: &str, headers: Entries) -> Option<bool> {
    let expand = |text: String, name| {
        text.replace(&format!("${name}"), &format!("{{'ident',<<\"{name}\">>}}"))
    };
    let term = "absnftv".chars().fold(expression.to_owned(), expand);
    let accepts =
        |text: String| bound(&text).unwrap().reached(&message("jms", "k", headers)) == "q";
    match (
        accepts(format!("{term}.")),
        accepts(format!("{{'not',{term}}}.")),
    ) {
        (false, false) => None,
        (is_true, is_false) => {
            assert_ne!(is_true, is_false);
            Some(is_true)
        }
    }
}

#[test]
fn selectors_have_three_values() {
    let headers = [
        ("s", "r\"é\\d".into()),
        ("n", FieldValue::I32(7)),
        ("f", FieldValue::F32(2.5)),
        ("b", true.into()),
        ("t", FieldTable::default().into()),
        ("v", FieldValue::Void),
    ];
    let true_ones = [
        "'true'",
        "$b",
        r#"{'=',$s,<<"r\"é\\d">>}"#,
        "{ '=' , $n , 7.0 }",
        "{'<>',$b,'false'}",
        "{'>',{'*',$f,{'-',{'-',3}}},$n}",
        "{'=',{'/',$n,2},3.5}",
        "{'>',{'/',$n,0},1.0E300}",
        "{'>',{'+',9223372036854775807,$n},0}",
        "{'<',9223372036854775806,9223372036854775807}",
        "{'between',$n,7,{'+',7}}",
        "{not_between,$f,{range,-1,2.0e0}}",
        r#"{'not_in',$s,[<<"a">>,<<>>]}"#,
        r#"{'in',<<"">>,[<<"a">>,<<>>]}"#,
        r#"{'like',$s,<<"r__%d">>,'no_escape'}"#,
        r#"{'like',<<"5%">>,<<"_!%">>,<<"!">>}"#,
        r#"{'not_like',<<"50">>,<<"_!%">>,<<"!">>}"#,
        "{'and',{'is_null',$a},{'is_null',$v}}",
        "{'not_null',$t}",
        "{'or',$a,$b}",
    ];
    let false_ones = [
        "{'and',$a,false}",
        "{'=',$s,7}",
        "{'<>',$s,7}",
        "{'>',$s,7}",
        "{'=',$t,$t}",
        "{'<=',$n,6}",
        "{'in',$s,[]}",
    ];
    let unknown_ones = [
        "$a",
        "{'and',$a,$b}",
        "{'or',$a,false}",
        "{'<>',$a,1}",
        "{'>=',{'+',$a,1},0}",
        "{'between',$a,1,2}",
        r#"{'not_in',$a,[<<"a">>]}"#,
        r#"{'not_like',$a,<<"%">>,'no_escape'}"#,
    ];
    for (expressions, value) in [
        (&true_ones[..], Some(true)),
        (&false_ones, Some(false)),
        (&unknown_ones, None),
    ] {
        for expression in expressions {
            assert_eq!(truth(expression, &headers), value, "{expression}");
        }
    }
}

fn naive_like(pattern: &[char], text: &[char]) -> bool {
    match pattern.split_first() {
        None => text.is_empty(),
        Some(('%', rest)) => (0..=text.len()).any(|taken| naive_like(rest, &text[taken..])),
        Some((first, rest)) => {
            !text.is_empty() && [text[0], '_'].contains(first) && naive_like(rest, &text[1..])
        }
    }
}

#[test]
fn random_like_patterns_match_as_a_naive_matcher_says() {
    let mut rng = seeded();
    let mut random = |letters: &[char]| -> Vec<char> {
        (0..rng.random_range(0..7))
            .map(|_| *letters.choose(&mut rng).unwrap())
            .collect()
    };
    for _ in 0..2000 {
        let (pattern, text) = (random(&['a', 'é', '_', '%', '%']), random(&['a', 'é']));
        let expression = format!(
            "{{like,$s,<<\"{}\">>,no_escape}}",
            String::from_iter(&pattern)
        );
        let found = truth(&expression, &[("s", String::from_iter(&text).into())]);
        assert_eq!(
            found,
            Some(naive_like(&pattern, &text)),
            "{pattern:?} {text:?}"
        );
    }
}

#[test]
fn malformed_selectors_are_refused() {
    let nested = |depth| format!("{}true{}.", "{'not',".repeat(depth), "}".repeat(depth));
    assert!(bound(&nested(16)).is_ok());
    let valid = r#"{'in',{'ident',<<"a">>},[<<"b">>,-1.5]}."#;
    assert!(bound(valid).is_ok());
    let mut malformed: Vec<_> = (0..valid.len())
        .map(|length| valid[..length].to_owned())
        .collect();
    malformed.extend([
        nested(17),
        "[".repeat(60_000),
        format!("{{like,1,<<\"{}\">>,no_escape}}.", "%".repeat(1025)),
    ]);
    let others = [
        "true. true.",
        "maybe.",
        "{}.",
        "{1,2}.",
        "[].",
        "{'xor',true,true}.",
        "{'=',1}.",
        "{'not',true,}.",
        "{'=',1,-inf}.",
        "{ident,a}.",
        r#"{like,1,<<"a">>,<<"ab">>}."#,
    ];
    malformed.extend(others.map(str::to_owned));
    for selector in malformed {
        let error = bound(&selector).expect_err(&selector);
        assert!(error.text.starts_with("invalid JMS selector: "), "{error}");
    }
    let without = TopologyChange::Bind(binding("jms", "q", "k", &[]));
    assert_eq!(
        bound("true.").unwrap().refusal(without).0,
        TopologyErrorKind::InvalidArgument
    );
}
