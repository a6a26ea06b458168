//! jq programs, run by jaq. They are pure: nothing reads the clock, the environment or a file, or writes a log.
//!
//! A program means what it means in jq 1.8. Where jaq differs, `syntax` and `rewrite` change the program before jaq
//! compiles it, and `language.jq`, `prelude.jq` and the functions in Rust replace jaq's. `beside_jq` compares the two.

#[cfg(test)]
mod beside_jq;
mod bindings;
mod fields;
mod functions;
mod index;
mod keys;
mod numbers;
mod operators;
mod order;
mod paths;
mod patterns;
mod rewrite;
pub(crate) mod shapes;
mod streams;
mod syntax;
mod terms;
#[cfg(test)]
mod tests;
mod times;

use amqp_wire::{ENVELOPE_HEADER, ROUTING_KEY_HEADER};
use bytes::Bytes;
use formats::framing::RecordPart;
use formats::{Misfit, Val};
use jaq_core::compile::Undefined;
use jaq_core::data::JustLut;
use jaq_core::load::lex::Token;
use jaq_core::load::parse::{Def, Term};
use jaq_core::load::{Arena, File, Lexer, Loader, Parser};
use jaq_core::{Compiler, Ctx, Filter, Vars};
use jaq_json::Num;

pub(crate) use self::functions::{set_hash_key, split_emitted};
use crate::PlainRecord;

const VARIABLES: [&str; 5] = ["$key", "$headers", "$timestamp", "$partition", "$offset"];
const IMPURE: &str = "env $ENV now input inputs input_filename input_line_number localtime strflocaltime halt halt_error debug stderr get_search_list get_jq_origin get_prog_origin modulemeta";
/// jaq's definitions that need what it has only with its own regular expressions, time zones and mathematics.
const UNAVAILABLE: &str = "capture_of_match scan_ scan split splits sub gsub todate @htmld";

type JqData = JustLut<Val>;
type JqFunction = jaq_core::native::Filter<jaq_core::RunPtr<JqData>>;

pub(crate) struct JqProgram {
    filter: Filter<JqData>,
    pub(crate) emits: bool,
    pub(crate) reads_key: bool,
    pub(crate) may_replace_key: bool,
    /// Whether it may replace keys, or choose records by them.
    pub(crate) may_hide_key: bool,
    /// Whether its first step keeps or drops the Protobuf fields that a value's schema lacks.
    pub(crate) handles_unknown: bool,
    reads_headers: bool,
    /// The only fields of its input that it reads or changes, if that is evident.
    pub(crate) fields: Option<Vec<String>>,
}

impl JqProgram {
    /// An error begins with its line and column.
    pub(crate) fn compile(text: &str) -> Result<Self, Misfit> {
        let text = &syntax::for_jaq(text);
        let mut body = parse(text)?;
        if let Err(name) = rewrite::emits(&mut body, true, &mut vec!["emit"]) {
            let reason =
                format!("`{name}` must be the last step, since nothing can change what is emitted");
            return Err(first(text, [(name, reason)]));
        }
        patterns::check(&mut body).map_err(|error| first(text, [error]))?;
        let fields = fields::used_by(&body);
        let may_replace_key = keys::may_replace(&mut body);
        let may_hide_key = may_replace_key || keys::may_choose_by(&mut body);
        let handles_unknown = matches!(
            terms::first_step(&body),
            Term::Call("keep_unknown" | "drop_unknown", _)
        );
        let [emits, reads_key, reads_headers] = ["emit", "$key", "$headers"].map(|wanted| {
            let is_use = |it: &Term<&str>| matches!(it, Term::Call(name, _) | Term::Var(name) if *name == wanted);
            terms::contains(&mut body, &is_use)
        });
        Ok(Self {
            filter: link(text, body)?,
            emits,
            reads_key,
            may_replace_key,
            may_hide_key,
            handles_unknown,
            reads_headers,
            fields,
        })
    }

    /// `framed_key` is the record's key, if a schema has decoded it.
    pub(crate) fn run(
        &self,
        value: Val,
        record: &PlainRecord,
        framed_key: Option<Val>,
    ) -> impl Iterator<Item = Result<Val, Misfit>> {
        let key = framed_key.or_else(|| {
            record
                .key
                .as_ref()
                .filter(|_| self.reads_key)
                .map(text_or_bytes)
        });
        let headers = self.reads_headers.then(|| {
            let all = record.headers.iter();
            let shown = all.filter(|(name, _)| !is_hidden_header(name));
            let fields = shown.map(|(name, value)| {
                let value = value.as_ref().map(text_or_bytes);
                (text_or_bytes(name), value.unwrap_or_default())
            });
            Val::obj(fields.collect())
        });
        let numbers = [
            Num::from_integral(record.timestamp.as_millis()),
            Num::from_integral(record.partition),
            Num::from_integral(record.offset.get()),
        ];
        let variables = [key, headers]
            .map(Option::unwrap_or_default)
            .into_iter()
            .chain(numbers.map(Val::Num));
        let outputs = self.filter.id.run((
            Ctx::<JqData>::new(&self.filter.lut, Vars::new(variables)),
            value,
        ));
        let unmarked = |reason: &str| Misfit::new(reason.replace(formats::decimal::MARK, ""));
        outputs.map(move |output| {
            output.map_err(
                |exception| match exception.get_err().map(jaq_json::Error::into_val) {
                    Ok(Val::TStr(text)) => unmarked(&String::from_utf8_lossy(&text)),
                    Ok(other) => unmarked(&other.to_string()),
                    Err(_) => Misfit::new("`break` outside its label"),
                },
            )
        })
    }
}

/// Compiles the body of the program `text` together with all functions. Each of ours hides jaq's of the same name.
fn link<'a>(text: &'a str, body: Term<&'a str>) -> Result<Filter<JqData>, Misfit> {
    let own = [
        functions::all(),
        index::all(),
        numbers::all(),
        operators::all(),
        order::all(),
        paths::all(),
        patterns::all(),
        streams::all(),
        times::all(),
    ];
    let own = own
        .into_iter()
        .flatten()
        .map(jaq_core::native::run::<JqData>);
    let own: Vec<_> = own
        .chain(index::with_paths())
        .chain(streams::with_paths())
        .collect();
    let is_kept = |name: &str| !lists(IMPURE, name) && own.iter().all(|(own, ..)| *own != name);
    let mut definitions: Vec<Def<&str>> = std::iter::once(rewrite::to_text())
        .chain(jaq_core::defs())
        .chain(jaq_std::defs())
        .chain(jaq_json::defs())
        .filter(|it| is_kept(it.name) && !lists(UNAVAILABLE, it.name))
        .collect();
    for own in [
        include_str!("jq/language.jq"),
        include_str!("jq/prelude.jq"),
    ] {
        let own = jaq_core::load::parse(own, |parser| parser.defs());
        definitions.extend(own.unwrap_or_default());
    }
    definitions.push(Def {
        name: "_program",
        args: Vec::new(),
        body,
    });
    definitions.iter_mut().for_each(rewrite::as_in_jq);
    let natives: Vec<_> = jaq_core::funs::<JqData>()
        .chain(jaq_std::base_funs())
        .chain(jaq_json::funs())
        .filter(|(name, ..)| is_kept(name))
        .collect();
    let arena = Arena::default();
    let main = File {
        code: "_program",
        path: (),
    };
    let modules = Loader::new(definitions)
        .load(&arena, main)
        .map_err(|_| Misfit::new("the program does not load"))?;
    Compiler::default()
        .with_funs(own.into_iter().chain(natives))
        .with_global_vars(VARIABLES)
        .compile(modules)
        .map_err(|errors| {
            let all = errors.into_iter().flat_map(|(_, errors)| errors);
            let mut all: Vec<_> = all
                .map(|(name, kind)| (name, undefined(name, &kind)))
                .collect();
            // Rewriting has changed the order of operands.
            all.sort_by_key(|(name, _)| name.as_ptr());
            first(text, all)
        })
}

/// Marks a step whose result may differ from jq's on purpose, such as exact arithmetic. The comparison with jq counts
/// such runs apart.
fn exceeds_jq() {
    #[cfg(test)]
    beside_jq::EXCEEDS_JQ.set(true);
}

pub(crate) fn text_or_bytes(bytes: &Bytes) -> Val {
    str::from_utf8(bytes).map_or_else(
        |_| Val::byte_str(bytes.clone()),
        |_| Val::utf8_str(bytes.clone()),
    )
}

/// Whether a header frames the record, or is an AMQP message's envelope. Programs neither see nor change those.
pub(crate) fn is_hidden_header(name: &[u8]) -> bool {
    is_envelope(name) || name == RecordPart::Key.header() || name == RecordPart::Value.header()
}

pub(crate) fn is_envelope(name: &[u8]) -> bool {
    name == ENVELOPE_HEADER || name == ROUTING_KEY_HEADER
}

fn lists(names: &str, name: &str) -> bool {
    names.split(' ').any(|it| it == name)
}

fn parse(text: &str) -> Result<Term<&str>, Misfit> {
    let tokens = Lexer::new(text).lex().map_err(|errors| {
        let all = errors.iter();
        first(text, all.map(|(what, rest)| expected(what.as_str(), rest)))
    })?;
    Parser::new(&tokens).parse(Parser::term).map_err(|errors| {
        let all = errors.into_iter();
        let all = all.map(|(what, token)| expected(what.as_str(), Token::opt_as_str(token, text)));
        first(text, all)
    })
}

fn expected<'a>(what: &str, found: &'a str) -> (&'a str, String) {
    match found.split_whitespace().next() {
        Some(word) => (found, format!("expected {what}, found `{word:.20}`")),
        None => (found, format!("expected {what}, found the end")),
    }
}

fn undefined(name: &str, kind: &Undefined) -> String {
    match kind {
        _ if lists(IMPURE, name) => format!(
            "`{name}` is not available, since a program sees only its record; the time of that is $timestamp"
        ),
        Undefined::Filter(arguments) => format!("the function {name}/{arguments} is not defined"),
        Undefined::Var => format!(
            "{name} is not defined; a record has {}",
            VARIABLES.join(", ")
        ),
        other => format!("the {} `{name}` is not defined", other.as_str()),
    }
}

/// The first of the errors, each of which is at a slice of `text`.
fn first<'a>(text: &str, errors: impl IntoIterator<Item = (&'a str, String)>) -> Misfit {
    let (part, reason) = errors.into_iter().next().unwrap_or_default();
    let before = text
        .get(..part.as_ptr().addr().wrapping_sub(text.as_ptr().addr()))
        .unwrap_or(text);
    let line = before.split('\n').count();
    let column = 1 + before.chars().rev().take_while(|it| *it != '\n').count();
    Misfit::new(format!("line {line}, column {column}: {reason}"))
}

/// The text of a string, for a function.
fn text_of(value: &Val) -> Result<&str, jaq_json::Error> {
    formats::json::as_str(value).map_err(jaq_json::Error::str)
}
