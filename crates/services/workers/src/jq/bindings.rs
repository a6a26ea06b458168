//! Rewrites the constructs that bind variables: `as`, `?//`, `reduce`, `foreach` and parameters.

use std::mem::take;

use jaq_core::load::parse::{BinaryOp, Def, Pattern, Term};
use jaq_core::ops::Math;

use super::syntax::ALTERNATIVE;
use super::terms::{JqTerm, bind, call, comma, contains, is_single, is_text, pipe};
use super::{index, streams};

const SOURCE: &str = "$!source";
const INPUT: &str = "$!input";

/// `source as pattern | body`
pub(super) fn destructure<'a>(
    source: JqTerm<'a>,
    pattern: Pattern<&'a str>,
    body: JqTerm<'a>,
) -> JqTerm<'a> {
    let attempt = |source: JqTerm<'a>, pattern, body: JqTerm<'a>| {
        Term::BinOp(source.into(), BinaryOp::Pipe(Some(pattern)), body.into())
    };
    let Some(alternatives) = alternatives(&pattern) else {
        return attempt(source, checked(pattern), body);
    };
    // After an error in a pattern or in the body, the next pattern is tried. The variables that it lacks are null.
    let attempts = alternatives.iter().rev();
    let attempts = attempts.map(|(_, it)| attempt(Term::Var(SOURCE), it.clone(), body.clone()));
    let attempts = attempts.reduce(|later, first| {
        Term::TryCatch(first.into(), Some(pipe(Term::Var(INPUT), later).into()))
    });
    let names = variables(&pattern).into_iter();
    let body = names.fold(attempts.unwrap_or_default(), |body, name| {
        bind(call("null", []), name, body)
    });
    bind(source, SOURCE, bind(Term::Id, INPUT, body))
}

/// `reduce` or `foreach`, whose `steps` are the first state, the update and perhaps the extraction.
pub(super) fn fold<'a>(
    kind: &'a str,
    mut source: Box<JqTerm<'a>>,
    mut pattern: Pattern<&'a str>,
    mut steps: Vec<JqTerm<'a>>,
) -> JqTerm<'a> {
    if alternatives(&pattern).is_some() {
        for step in steps.iter_mut().skip(1) {
            let binding = BinaryOp::Pipe(Some(pattern.clone()));
            *step = Term::BinOp(Term::Var(SOURCE).into(), binding, take(step).into());
        }
        pattern = Pattern::Var(SOURCE);
    }
    match (kind, &mut steps[..]) {
        (_, [_, update, ..]) if is_single(update) => {}
        ("reduce", [_, update]) => *update = call(streams::LAST_OR_NULL, [take(update)]),
        ("foreach", [first, update, rest @ ..]) if rest.len() < 2 => {
            let wrapped = pipe(take(first), Term::Arr(Some(Term::Id.into())));
            let extract = rest.first_mut().map(take).unwrap_or_default();
            steps = vec![
                wrapped,
                call(streams::ADVANCE, [take(update)]),
                pipe(call(streams::ADVANCED, []), extract),
            ];
            // jaq reads the source's next value after each output, and would raise an error there before the update's
            // other outputs. So the variables' values come twice, and jaq reads the repetition instead.
            let names = variables(&pattern);
            let values = names.iter().map(|name| Term::Var(*name)).reduce(comma);
            let twice = pipe(Term::Arr(values.map(Box::new)), comma(Term::Id, Term::Id));
            let binding = BinaryOp::Pipe(Some(pattern));
            source = Term::BinOp(source, binding, twice.into()).into();
            pattern = Pattern::Arr(names.into_iter().map(Pattern::Var).collect());
        }
        _ => {}
    }
    Term::Fold(kind, source, checked(pattern), steps)
}

/// In jq, the parameter `$name` is also the function `name`.
pub(super) fn parameters(definition: &mut Def<&str>) {
    let Def { args, body, .. } = definition;
    let is_called = |parameter: &&str| {
        let is_call = |term: &JqTerm<'_>| matches!(term, Term::Call(name, none) if none.is_empty() && parameter.strip_prefix('$') == Some(name));
        contains(body, &is_call)
    };
    if args.iter().any(is_called) {
        for parameter in args.iter_mut().rev() {
            if let Some(name) = parameter.strip_prefix('$') {
                *body = bind(call(name, []), parameter, take(body));
                *parameter = name;
            }
        }
    }
}

/// The patterns of `a ?// b`, which `syntax` has written as the fields of one.
fn alternatives<'p, 'a>(
    pattern: &'p Pattern<&'a str>,
) -> Option<&'p [(JqTerm<'a>, Pattern<&'a str>)]> {
    match pattern {
        Pattern::Obj(fields) if matches!(fields[..], [(Term::Call(ALTERNATIVE, _), _), ..]) => {
            Some(fields)
        }
        _ => None,
    }
}

fn variables<'a>(pattern: &Pattern<&'a str>) -> Vec<&'a str> {
    match pattern {
        Pattern::Var(name) => vec![name],
        Pattern::Arr(items) => items.iter().flat_map(variables).collect(),
        Pattern::Obj(fields) => fields.iter().flat_map(|(_, it)| variables(it)).collect(),
    }
}

/// The pattern, failing where jq's would. For jaq, `[$a]` matches an object.
fn checked(pattern: Pattern<&str>) -> Pattern<&str> {
    let fields = match pattern {
        Pattern::Var(_) => return pattern,
        Pattern::Obj(fields) => fields,
        Pattern::Arr(items) => items
            .into_iter()
            .enumerate()
            .map(|(at, item)| (number(at), item))
            .collect(),
    };
    let fields = fields.into_iter().map(|(step, inner)| match step {
        name if is_text(&name) => (name, checked(inner)),
        step => (call(index::CHECKED_STEP, [step]), checked(inner)),
    });
    Pattern::Obj(fields.collect())
}

/// A term borrows its digits, so a larger number is computed from single ones.
fn number<'a>(value: usize) -> JqTerm<'a> {
    let digit = Term::Num(&"0123456789"[value % 10..][..1]);
    if value < 10 {
        return digit;
    }
    let tens = call(Math::Mul.as_str(), [Term::Num("10"), number(value / 10)]);
    call(Math::Add.as_str(), [digit, tens])
}
