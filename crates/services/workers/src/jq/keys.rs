//! Finds out what a program may do with a record's key. No tombstone may reveal a key that it keeps from its destinations,
//! and no erasure can follow a key that it replaces.

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Term};

use super::terms::children;

/// Whether the program can emit another key than the input's.
pub(super) fn may_replace(term: &mut Term<&str>) -> bool {
    matches!(term, Term::Call("emit", options) if !options.iter().all(keeps_key))
        || children(term).into_iter().any(may_replace)
}

/// Whether the program can choose records by their keys.
pub(super) fn may_choose_by(term: &mut Term<&str>) -> bool {
    let chooses = match term {
        Term::Call("select", tests) => tests.iter_mut().any(reads_key),
        Term::IfThenElse(cases, _) => cases.iter_mut().any(|(test, _)| reads_key(test)),
        // A condition may use the key under another name, or as its input.
        Term::BinOp(bound, BinaryOp::Pipe(_), _) => reads_key(bound),
        Term::Def(definitions, _) => definitions.iter_mut().any(|it| reads_key(&mut it.body)),
        _ => false,
    };
    chooses || children(term).into_iter().any(may_choose_by)
}

fn keeps_key(options: &Term<&str>) -> bool {
    let Term::Obj(fields) = options else {
        return false;
    };
    fields.iter().all(|field| match field {
        (Term::Var(name), None) => *name != "$key",
        (Term::Str(None, parts), _) => matches!(parts[..], [StrPart::Str(name)] if name != "key"),
        _ => false,
    })
}

fn reads_key(term: &mut Term<&str>) -> bool {
    matches!(term, Term::Var("$key")) || children(term).into_iter().any(reads_key)
}

#[cfg(test)]
mod tests {
    use crate::jq::JqProgram;

    #[test]
    fn a_key_is_hidden_by_replacing_it_or_by_choosing_by_it() {
        for (program, expected) in [
            ("select(.active) | .id = $key", false),
            (r#"emit({to: "a", headers: {key: 1}})"#, false),
            (".to as $to | emit({$to})", false),
            ("emit({key: ($key | hash)})", true),
            ("emit({key})", true),
            ("emit({$key})", true),
            ("emit({(.name): 1})", true),
            ("def send: emit(.options); send", true),
            (r#"select($key | startswith("public"))"#, true),
            (r#".id = $key | select(.id == "a")"#, true),
            (r#"if $key == "a" then . else empty end"#, true),
            (r#"$key as $id | select($id == "a")"#, true),
        ] {
            let compiled = JqProgram::compile(program).unwrap();
            assert_eq!(compiled.may_hide_key, expected, "{program}");
        }
    }

    #[test]
    fn only_a_program_that_evidently_sets_no_key_keeps_them() {
        for (program, expected) in [
            (r#".emit = "emit" # emit"#, false),
            (r#"select($key == "a") | emit({to: "a"})"#, false),
            (r#"emit({to: "a,}", headers: {key: "\(.a)"}})"#, false),
            (r#"emit({to: "a", key})"#, true),
            (r#"emit({to: "a"} + .options)"#, true),
            (r#"emit({to: "a"}), emit(.options)"#, true),
            (r#"emit({("k" + "ey"): 1})"#, true),
            (r#"emit({"k\u0065y": 1})"#, true),
        ] {
            let compiled = JqProgram::compile(program).unwrap();
            assert_eq!(compiled.may_replace_key, expected, "{program}");
        }
    }
}
