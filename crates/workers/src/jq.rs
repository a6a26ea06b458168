//! jq programs, run by jaq. They are pure: nothing reads the clock, the environment or a file, or writes a log.
//!
//! Where jaq differs from jq in common programs, `prelude.jq` and `rewrite.rs` restore jq's meaning.

mod fields;
mod functions;
mod keys;
mod paths;
mod patterns;
mod rewrite;
mod times;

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
const IMPURE: &str = "env $ENV now input inputs input_filename input_line_number localtime strflocaltime halt halt_error debug stderr";
/// jaq's definitions that need what it has only with its own regular expressions, time zones and mathematics.
const UNAVAILABLE: &str = "logb significand drem nexttoward gamma capture_of_match test scan_ scan match capture split splits sub gsub todate @html @htmld";

type JqData = JustLut<Val>;
type JqFunction = jaq_core::native::Filter<jaq_core::RunPtr<JqData>>;

pub(crate) struct JqProgram {
    filter: Filter<JqData>,
    pub(crate) emits: bool,
    pub(crate) reads_key: bool,
    pub(crate) may_replace_key: bool,
    /// Whether it may replace keys, or choose records by them.
    pub(crate) may_hide_key: bool,
    reads_headers: bool,
    /// The only fields of its input that it reads or changes, if that is evident.
    pub(crate) fields: Option<Vec<String>>,
}

impl JqProgram {
    /// An error begins with its line and column.
    pub(crate) fn compile(text: &str) -> Result<Self, Misfit> {
        let (mut body, mut names) = (parse(text)?, Vec::new());
        if let Err(name) = rewrite::emits(&mut body, true, &mut vec!["emit"]) {
            let reason =
                format!("`{name}` must be the last step, since nothing can change what is emitted");
            return Err(first(text, [(name, reason)]));
        }
        let fields = fields::used_by(&body);
        let may_replace_key = keys::may_replace(&mut body);
        let may_hide_key = may_replace_key || keys::may_choose_by(&mut body);
        rewrite::as_in_jq(&mut body, &mut names);
        let own = [
            functions::all(),
            paths::all(),
            patterns::all(),
            times::all(),
        ]
        .concat();
        let is_kept = |name: &str| !lists(IMPURE, name) && own.iter().all(|(own, ..)| *own != name);
        let definitions = jaq_core::defs()
            .chain(jaq_std::defs())
            .chain(jaq_json::defs())
            .filter(|it| is_kept(it.name) && !lists(UNAVAILABLE, it.name));
        let mut definitions: Vec<Def<&str>> = definitions.collect();
        definitions.extend(
            jaq_core::load::parse(include_str!("jq/prelude.jq"), |parser| parser.defs())
                .unwrap_or_default(),
        );
        definitions.push(Def {
            name: "_program",
            args: Vec::new(),
            body,
        });
        let natives = jaq_core::funs::<JqData>()
            .chain(jaq_std::base_funs())
            .chain(jaq_json::funs())
            .filter(|(name, ..)| is_kept(name));
        let natives = natives
            .chain(own.iter().cloned().map(jaq_core::native::run::<JqData>))
            .chain([paths::or_object()]);
        let arena = Arena::default();
        let main = File {
            code: "_program",
            path: (),
        };
        let modules = Loader::new(definitions)
            .load(&arena, main)
            .map_err(|_| Misfit::new("the program does not load"))?;
        let filter = Compiler::default()
            .with_funs(natives)
            .with_global_vars(VARIABLES)
            .compile(modules)
            .map_err(|errors| {
                let all = errors.into_iter().flat_map(|(_, errors)| errors);
                first(text, all.map(|(name, kind)| (name, undefined(name, &kind))))
            })?;
        Ok(Self {
            filter,
            emits: names.contains(&"emit"),
            reads_key: names.contains(&"$key"),
            may_replace_key,
            may_hide_key,
            reads_headers: names.contains(&"$headers"),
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
        outputs.map(|output| {
            output.map_err(
                |exception| match exception.get_err().map(jaq_json::Error::into_val) {
                    Ok(Val::TStr(text)) => Misfit::new(String::from_utf8_lossy(&text)),
                    Ok(other) => Misfit::new(other),
                    Err(_) => Misfit::new("`break` outside its label"),
                },
            )
        })
    }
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
    matches!(name, b"amqp" | b"amqp-key")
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
