//! Changes a parsed program so that jaq runs it as jq would.
//!
//! A construct whose meaning differs becomes a call of one of our functions, and stays as it is where the difference
//! cannot show. The functions and variables that this adds have names that no program can write.

use std::mem::take;

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Def, Term};
use jaq_core::path::{Opt, Part, Path};

use super::terms::{
    JqTerm, bind, call, children, contains, is_keyword_value, is_single, is_text, pipe, string,
};
use super::{bindings, index, operators, paths, streams};

const OPERAND: &str = "$!operand";
const TO_TEXT: &str = "!text";

/// Comes before all other definitions. Interpolation calls it, since jaq's own writes `2.0` for `sqrt` of 4.
pub(super) fn to_text<'a>() -> Def<&'a str> {
    Def {
        name: TO_TEXT,
        args: Vec::new(),
        body: call("tostring", []),
    }
}

pub(super) fn as_in_jq(definition: &mut Def<&str>) {
    let breaks = contains(&mut definition.body, &|it| matches!(it, Term::Break(_)));
    bindings::parameters(definition);
    rewrite(&mut definition.body, breaks);
}

/// It goes from the outside in, so that each rule sees its operands as they were written.
fn rewrite(term: &mut JqTerm<'_>, breaks: bool) {
    use BinaryOp::{Assign, Update, UpdateAlt, UpdateMath};
    match term {
        Term::BinOp(target, Assign | Update | UpdateMath(_) | UpdateAlt, _) => as_target(target),
        Term::Call("del" | "path" | "pick", targets) => targets.iter_mut().for_each(as_target),
        _ => {}
    }
    *term = match take(term) {
        Term::BinOp(left, operator, right) => binary(*left, operator, *right),
        Term::Neg(number) if !matches!(*number, Term::Num(digits) if !digits.starts_with('0')) => {
            pipe(*number, call(operators::NEGATE, []))
        }
        Term::Path(start, Path(parts)) => path(*start, parts),
        Term::Obj(fields) => object(fields),
        Term::Str(format, parts) => interpolation(format.unwrap_or(TO_TEXT), parts),
        Term::Fold(kind, source, pattern, steps) => bindings::fold(kind, source, pattern, steps),
        Term::TryCatch(body, handler) if breaks => {
            Term::TryCatch(call(streams::BREAK_AS_ERROR, [*body]).into(), handler)
        }
        Term::Def(mut definitions, body) => {
            definitions.iter_mut().for_each(bindings::parameters);
            Term::Def(definitions, body)
        }
        other => other,
    };
    for child in children(term) {
        rewrite(child, breaks);
    }
}

/// jaq takes no variable at the start of a path, as in `. as $order | $order.total = 0`.
fn as_target(target: &mut JqTerm<'_>) {
    match target {
        Term::Var(_) => *target = call(index::VARIABLE, [take(target)]),
        Term::Path(start, _) | Term::BinOp(start, BinaryOp::Pipe(None), _) => as_target(start),
        Term::BinOp(left, BinaryOp::Comma, right) => {
            as_target(left);
            as_target(right);
        }
        _ => {}
    }
}

fn binary<'a>(left: JqTerm<'a>, operator: BinaryOp<&'a str>, right: JqTerm<'a>) -> JqTerm<'a> {
    let with_operand = |target, operator, operand| {
        let update = Term::BinOp(Term::Id.into(), operator, Term::Var(OPERAND).into());
        bind(operand, OPERAND, call(paths::REPLACE, [target, update]))
    };
    let is_no_number = |term: &JqTerm<'_>| {
        is_text(term)
            || is_keyword_value(term)
            || matches!(term, Term::Arr(None))
            || matches!(term, Term::Obj(fields) if fields.is_empty())
    };
    match operator {
        BinaryOp::Math(math) => call(math.as_str(), [right, left]),
        BinaryOp::Cmp(test) if !is_no_number(&left) && !is_no_number(&right) => {
            call(test.as_str(), [right, left])
        }
        BinaryOp::Assign => call(paths::ASSIGN, [right, left]),
        BinaryOp::Update if is_single(&right) => call(paths::REPLACE, [left, right]),
        BinaryOp::Update => call(paths::UPDATE, [left, right]),
        BinaryOp::UpdateMath(math) => with_operand(left, BinaryOp::Math(math), right),
        BinaryOp::UpdateAlt => with_operand(left, BinaryOp::Alt, right),
        // If one of the left side's values is true, jaq takes the paths of all.
        BinaryOp::Alt if !is_single(&left) => {
            let if_true = call(streams::IF_TRUE, []);
            Term::BinOp(pipe(left, if_true).into(), operator, right.into())
        }
        BinaryOp::Pipe(Some(pattern)) => bindings::destructure(left, pattern, right),
        _ => Term::BinOp(left.into(), operator, right.into()),
    }
}

/// jaq keeps `.name` and `.[]`. Any other step is computed before the term that it indexes.
fn path<'a>(start: JqTerm<'a>, mut parts: Vec<(Part<JqTerm<'a>>, Opt)>) -> JqTerm<'a> {
    let is_computed = |(part, _): &(Part<JqTerm<'_>>, Opt)| match part {
        Part::Index(name) => !is_text(name),
        Part::Range(from, to) => from.is_some() || to.is_some(),
    };
    let follow = |start, parts: Vec<_>| match parts[..] {
        [] => start,
        _ => Term::Path(Box::new(start), Path(parts)),
    };
    let Some(last) = parts.iter().rposition(is_computed) else {
        return Term::Path(start.into(), Path(parts));
    };
    let after = parts.split_off(last + 1);
    let (part, optional) = parts.remove(last);
    let before = follow(start, parts);
    let function = match optional {
        Opt::Essential => index::INDEX,
        Opt::Optional => index::TRY_INDEX,
    };
    let step = match part {
        Part::Index(step) => step,
        Part::Range(from, to) => {
            let bounds = [from, to].map(|it| it.unwrap_or_else(|| call("null", [])));
            call(index::SLICE, bounds)
        }
    };
    let indexed = match (before, step) {
        (before @ Term::Id, step) | (before, step @ (Term::Num(_) | Term::Var(_))) => {
            pipe(before, call(function, [step]))
        }
        (before, step) => {
            let body = pipe(before, call(function, [Term::Var(OPERAND)]));
            bind(step, OPERAND, body)
        }
    };
    follow(indexed, after)
}

/// jaq takes any value as a name, and forgets a field's error if a later field has no output.
fn object<'a>(fields: Vec<(JqTerm<'a>, Option<JqTerm<'a>>)>) -> JqTerm<'a> {
    let is_plain = |field: &(JqTerm<'_>, Option<JqTerm<'_>>)| match field {
        (Term::Var(_), None) => true,
        (name, value) => is_text(name) && value.iter().all(is_single),
    };
    if fields.iter().all(is_plain) {
        return Term::Obj(fields);
    }
    let fields = fields.into_iter();
    fields.fold(Term::Obj(Vec::new()), |object, field| {
        let (name, value) = match field {
            (name, Some(value)) => (name, value),
            (Term::Var(name), None) => (string(&name[1..]), Term::Var(name)),
            (name, None) => {
                let field = Path::from(Part::Index(name.clone()));
                (name, Term::Path(Term::Id.into(), field))
            }
        };
        call(operators::INSERT, [object, name, value])
    })
}

/// jq's outer loop is over the last interpolated term, and jaq's over the first.
fn interpolation<'a>(format: &'a str, parts: Vec<StrPart<&'a str, JqTerm<'a>>>) -> JqTerm<'a> {
    let terms = parts.iter().filter_map(|part| match part {
        StrPart::Term(term) => Some(term),
        _ => None,
    });
    if terms.clone().count() < 2 || terms.clone().all(is_single) {
        let format = terms.clone().next().map(|_| format);
        return Term::Str(format, parts);
    }
    let texts = parts.into_iter();
    let texts = texts.map(|part| Term::Str(Some(format), vec![part]));
    let sum = texts.reduce(|left, right| call("+", [right, left]));
    sum.unwrap_or_default()
}

/// Whether a term calls one of the functions that emit. An error is such a call whose result is no output of the program.
pub(super) fn emits<'a>(
    term: &mut Term<&'a str>,
    is_last: bool,
    emitting: &mut Vec<&'a str>,
) -> Result<bool, &'a str> {
    let mut found = false;
    // Which of its children's outputs are its own.
    let passes: fn(usize, usize) -> bool = match term {
        Term::Call(name, _) if emitting.contains(name) => {
            found = is_last.then_some(true).ok_or(*name)?;
            |_, _| false
        }
        Term::Def(definitions, body) => {
            for definition in definitions {
                if emits(&mut definition.body, true, emitting)? {
                    emitting.push(definition.name);
                    emits(&mut definition.body, true, emitting)?;
                }
            }
            return emits(body, is_last, emitting);
        }
        Term::BinOp(_, BinaryOp::Comma | BinaryOp::Alt, _)
        | Term::TryCatch(..)
        | Term::Label(..) => |_, _| true,
        Term::BinOp(_, BinaryOp::Pipe(_), _) | Term::Call("first" | "limit", _) => {
            |index, last| index == last
        }
        Term::IfThenElse(..) => |index, last| index % 2 == 1 || index == last,
        Term::Fold("foreach", .., steps) if steps.len() == 3 => |index, _| index == 2,
        _ => |_, _| false,
    };
    let children = children(term);
    let last = children.len().saturating_sub(1);
    for (index, child) in children.into_iter().enumerate() {
        found |= emits(child, is_last && passes(index, last), emitting)?;
    }
    Ok(found)
}
