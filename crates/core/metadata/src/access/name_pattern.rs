//! The regular expressions of RabbitMQ's permissions, matched in linear time.
//!
//! RabbitMQ uses PCRE. What `regex` lacks, or would read in another way, is refused. Replicas store any text, so that
//! they need not agree on that; a pattern that a broker cannot compile matches nothing there.

mod cache;

use regex::bytes::{Regex, RegexBuilder};
use regex_syntax::ast::{self, AssertionKind, Ast, ClassSetItem, Flag, FlagsItemKind};

use crate::limits::PATTERN_BYTES_MAX;

/// Bounds a compiled pattern.
const COMPILED_BYTES_MAX: usize = 256 << 10;

/// A pattern that may match anywhere in a name. An empty one matches nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NamePattern {
    text: String,
}

impl NamePattern {
    /// Validates a pattern.
    ///
    /// # Errors
    /// Why it is not supported.
    pub fn new(text: &str) -> Result<Self, String> {
        compile(text, COMPILED_BYTES_MAX).map(|_| Self::stored(text.to_owned()))
    }

    pub(crate) fn stored(text: String) -> Self {
        Self { text }
    }

    /// The pattern as it was given.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Whether it matches somewhere in `name`.
    pub fn matches(&self, name: &str) -> bool {
        match self.as_str() {
            "" => false,
            ".*" => true,
            text => cache::compiled(text).is_some_and(|regex| regex.is_match(name.as_bytes())),
        }
    }
}

fn compile(text: &str, bytes_max: usize) -> Result<Regex, String> {
    if text.len() > PATTERN_BYTES_MAX {
        return Err(format!(
            "it has {} bytes, the limit is {PATTERN_BYTES_MAX}",
            text.len()
        ));
    }
    let parsed = ast::parse::Parser::new().parse(text);
    let parsed = parsed.map_err(|error| error.kind().to_string())?;
    ast::visit(&parsed, PcreAgreement(text)).map_err(|what| format!("{what} is not supported"))?;
    let mut builder = RegexBuilder::new(text);
    builder
        .unicode(false)
        .size_limit(bytes_max)
        .dfa_size_limit(bytes_max);
    // The lines before the last repeat the pattern.
    builder.build().map_err(|error| {
        error
            .to_string()
            .lines()
            .last()
            .unwrap_or_default()
            .to_owned()
    })
}

/// Finds what PCRE reads differently.
struct PcreAgreement<'a>(&'a str);

impl ast::Visitor for PcreAgreement<'_> {
    type Output = ();
    type Err = &'static str;

    fn finish(self) -> Result<(), Self::Err> {
        Ok(())
    }

    fn visit_pre(&mut self, node: &Ast) -> Result<(), Self::Err> {
        use AssertionKind::{
            EndLine, EndText, NotWordBoundary, StartLine, StartText, WordBoundary,
        };
        match node {
            Ast::Repetition(repetition) => {
                let span = repetition.op.span;
                let operator = self
                    .0
                    .get(span.start.offset..span.end.offset)
                    .unwrap_or_default();
                match &*repetition.ast {
                    _ if operator.contains(char::is_whitespace) => Err("a space in a count"),
                    Ast::Repetition(_) => Err("a possessive or doubled quantifier"),
                    Ast::Literal(one) if !one.c.is_ascii() => {
                        Err("a quantifier after a non-ASCII character")
                    }
                    _ => Ok(()),
                }
            }
            Ast::Assertion(assertion) => match assertion.kind {
                StartLine | EndLine | StartText | EndText | WordBoundary | NotWordBoundary => {
                    Ok(())
                }
                _ => Err(r"a boundary such as \< or \>"),
            },
            Ast::Flags(set) => check_flags(&set.flags),
            Ast::Group(group) => group.flags().map_or(Ok(()), check_flags),
            _ => Ok(()),
        }
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), Self::Err> {
        match item {
            ClassSetItem::Bracketed(_) => Err("an unescaped [ in a class"),
            _ => Ok(()),
        }
    }

    fn visit_class_set_binary_op_pre(
        &mut self,
        _: &ast::ClassSetBinaryOp,
    ) -> Result<(), Self::Err> {
        Err("an unescaped &&, -- or ~~ in a class")
    }
}

fn check_flags(flags: &ast::Flags) -> Result<(), &'static str> {
    let differs = |item: &ast::FlagsItem| {
        matches!(
            item.kind,
            FlagsItemKind::Flag(Flag::Unicode | Flag::CRLF | Flag::IgnoreWhitespace)
        )
    };
    match flags.items.iter().any(differs) {
        true => Err("the flag u, R or x"),
        false => Ok(()),
    }
}
