use crate::jq::JqProgram;
use crate::jq::functions::tests::{check, outputs};

#[test]
fn an_anchor_at_the_end_passes_a_final_newline() {
    let mask = r#"sub("\\d+$"; "****")"#;
    check(&[
        (mask, r#""pin 1234""#, r#""pin ****""#),
        (mask, r#""pin 1234\n""#, r#""pin ****\n""#),
        (mask, r#""a 12\npin 1234\n""#, r#""a 12\npin ****\n""#),
        (mask, r#""pin 1234\n\n""#, r#""pin 1234\n\n""#),
        (
            r#"gsub("(?m)^"; ">")"#,
            r#""a\n", "a\nb\n""#,
            r#"">a\n" ">a\n>b\n""#,
        ),
    ]);
}

#[test]
fn escapes_and_classes_are_those_of_oniguruma() {
    check(&[
        (r#"gsub("\\<.*?\\>"; "")"#, r#""<b>hi</b>""#, r#""hi""#),
        (r#"scan("[[:alpha:]]+")"#, r#""Straße 1""#, r#""Straße""#),
        (r#"scan("[a&&b~~-]+")"#, r#""a&b~-c""#, r#""a&b~-""#),
        (r#"scan("[[a]]")"#, r#""a a] []""#, r#""a]" "[]""#),
        (
            r#"scan("\\Qa.\\E+\\h{,2}")"#,
            r#""a..h{,2}""#,
            r#""a..h{,2}""#,
        ),
        (r#"scan("\\xc3\\xa9\\101\\cI")"#, r#""éA\t""#, r#""éA\t""#),
        (
            r#"scan("\\b\\w+\\b")"#,
            r#""5m² a\u200db""#,
            r#""5m²" "a" "b""#,
        ),
        (
            r#"test("strasse"; "i"), test("ẞ"; "i")"#,
            r#""Straße""#,
            "true true",
        ),
        (r#"gsub("[äß]"; "_"; "i")"#, r#""ÄSS""#, r#""__""#),
    ]);
}

#[test]
#[ignore = "long"]
fn a_negated_set_in_a_class_gains_the_other_cases() {
    check(&[
        (r#"gsub("[\\P{Lu}]"; "*"; "i")"#, r#""aA1""#, r#""***""#),
        (r#"gsub("[^[:^upper:]]"; "*"; "i")"#, r#""aA1""#, r#""aA1""#),
        (r#"gsub("[[:^ascii:]]"; "*"; "i")"#, r#""aké""#, r#""a**""#),
        (r#"gsub("[^a\\W]"; "*"; "i")"#, r#""Ab-""#, r#""A*-""#),
    ]);
}

#[test]
fn a_set_in_a_class_matches_what_its_members_fold_into() {
    check(&[
        (
            r#"match("[\\w.]{4}$"; "i").string"#,
            r#""class""#,
            r#""class""#,
        ),
        (
            r#"match("[[:alpha:]](?=!)"; "i").string"#,
            r#""puFF!""#,
            r#""FF""#,
        ),
        (r#"match("[^\\d]$"; "i").string"#, r#""class""#, r#""s""#),
        (r#""s" * 100 | test("[\\w.]+(?=@)"; "i")"#, "null", "false"),
    ]);
}

#[test]
fn a_dotless_i_matches_itself_when_case_is_ignored() {
    check(&[(
        r#"gsub("fırat"; "*"; "i")"#,
        r#""Fırat firat""#,
        r#""* firat""#,
    )]);
}

#[test]
fn a_count_on_an_empty_group_works_if_that_is_its_last_choice() {
    check(&[
        (
            r#"match("(ss|\\s?){1,2}$").captures[0].string"#,
            r#""ss""#,
            r#""""#,
        ),
        (r#"match("([^,]*(,|$)){3}").string"#, r#""a,b""#, r#""a,b""#),
        (
            r#"match("(\\b\\w* ?){1,2}").string"#,
            r#""a b c""#,
            r#""a b ""#,
        ),
        (
            r#"match("(^| )(\\w)\\2{2}").string"#,
            r#""ab ccc""#,
            r#"" ccc""#,
        ),
    ]);
}

#[test]
fn groups_and_look_arounds_work_as_in_jq() {
    check(&[
        (
            r#"gsub("\\d(?=\\d{4})"; "*")"#,
            r#""41112222""#,
            r#""****2222""#,
        ),
        (r#"scan("(?<=id=)\\d+")"#, r#""n=1 id=2""#, r#""2""#),
        (
            r#"capture("(?<q>['\"])(?<t>.*?)\\k<q>").t"#,
            r#""'a\"b'""#,
            r#""a\"b""#,
        ),
        (
            r#"test("^(?<n>\\d+)(\\.\\g<n>){3}$")"#,
            r#""10.0.0.1""#,
            "true",
        ),
        (r#"match("(a*)+").captures[0].string"#, r#""aab""#, r#""""#),
        (r#"match("(b?)+c").captures[0].offset"#, r#""ébbc""#, "3"),
    ]);
}

#[test]
fn usual_forms_that_jq_lacks_keep_their_meaning() {
    check(&[
        (r#"capture("(?P<n>a)")"#, r#""a""#, r#"{"n":"a"}"#),
        (
            r#"gsub("\\pN|[\\u00e0-\\u{ff}\\v]"; "*")"#,
            r#""1aé\u000bv""#,
            r#""*a**v""#,
        ),
    ]);
}

#[test]
#[ignore = "long"]
fn a_count_that_is_too_large_for_an_automaton_works() {
    check(&[(r#"test("^\\w{2,5000}$")"#, r#""a", "ab""#, "false true")]);
}

#[test]
fn flags_and_empty_matches_work_as_in_jq() {
    check(&[
        (r#"gsub("a*"; "-")"#, r#""baac""#, r#""-b--c-""#),
        (r#"[scan("a*?"; "n")]"#, r#""aab""#, r#"["a","a"]"#),
        (r#"test("^"; "n")"#, r#""a""#, "false"),
        (
            r#"match("b|\\w+"; "l").string"#,
            r#""a bbb cc""#,
            r#""bbb""#,
        ),
        (
            r#"test("a.b"; "s", "m", "p")"#,
            r#""a\nb""#,
            "false true true",
        ),
        (r#"test(["a [ ] b # c", "xi"])"#, r#""A b""#, "true"),
        (r#"gsub("a"; "1", "2")"#, r#""aba""#, r#""1b1" "2b2""#),
        (
            r#"sub("a"; empty), sub("(?<a>a)"; .a | sub("a"; "c"))"#,
            r#""ab""#,
            r#""ab" "cb""#,
        ),
        // jq would repeat the match for each byte of a character.
        (r#"gsub(""; "-")"#, r#""é€""#, r#""-é-€-""#),
    ]);
}

#[test]
fn a_pattern_that_only_jq_can_match_is_refused() {
    for pattern in [
        r"\\X",
        r"(a\\g<1>?)",
        "(?~a)",
        r"\\p{InGreek}",
        "(*SKIP)",
        "(?(a)b)",
        r"(\\s?|ss){1,2}",
        "(a*?){2,}",
        "(a|^){2}",
        r"(|a)\\g<1>{2}",
    ] {
        let refusal = JqProgram::compile(&format!(".a |\n gsub(\"{pattern}\"; \"\")")).err();
        let refusal = refusal.unwrap().to_string();
        assert!(
            refusal.starts_with("line 2, column 2: the pattern"),
            "{refusal}"
        );
        let computed = outputs(r#"test(. + "")"#, &format!("\"{pattern}\""));
        assert!(computed.contains("not supported"), "{computed}");
    }
    check(&[
        (r#"test("a # \\X"; "x")"#, r#""a""#, "true"),
        (r#"try test("(") catch "caught""#, r#""a""#, r#""caught""#),
    ]);
}

#[test]
fn a_pattern_that_backtracks_without_end_fails_only_its_text() {
    let found = outputs(
        r#"test("^(a|aa)+\\1$")"#,
        &format!(r#""{}!", "aa""#, "a".repeat(60)),
    );
    assert!(
        found.contains("backtracks more than 400000 times"),
        "{found}"
    );
    assert!(found.ends_with(" true"), "{found}");
}

#[test]
fn a_long_text_may_backtrack_more() {
    check(&[(r#""a" * 500000 + "=1" | scan("(?<==)1")"#, "null", r#""1""#)]);
}

#[test]
fn neighbouring_repetitions_keep_their_groups() {
    let program = r#"match("(b)+-?(b)+$").captures[1].string"#;
    check(&[(program, r#""bb", "a\nbb\n""#, r#""b" "b""#)]);
}

#[test]
fn an_ordinary_pattern_does_not_backtrack() {
    let program = r#"test("^(\\w+\\s?)*$"), (sub("^(a|aa)+$|\\b[ab]+@"; "") | length)"#;
    let text = "a".repeat(2000);
    check(&[
        (program, &format!(r#""{text}!""#), "false 2001"),
        (program, &format!(r#""{text}!\n""#), "false 2002"),
        (
            r#"match("^(\\w+\\s?)*$") // 0"#,
            &format!(r#""{text}!\nb\n""#),
            "0",
        ),
    ]);
}

#[test]
fn the_usual_pattern_for_an_address_compiles() {
    check(&[(
        r#"test("^[\\w.+-]{1,64}@[\\w.-]{1,255}$")"#,
        r#""a@b.c""#,
        "true",
    )]);
}
