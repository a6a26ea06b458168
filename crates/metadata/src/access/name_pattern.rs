//! The regular expressions of RabbitMQ's permissions, matched in linear time.
//!
//! RabbitMQ uses PCRE. What `regex` lacks, or would read in another way, is refused. Replicas store any text, so that
//! they need not agree on that; a pattern that a broker cannot compile matches nothing there.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use regex::bytes::{Regex, RegexBuilder};
use regex_syntax::ast::{self, AssertionKind, Ast, ClassSetItem, Flag, FlagsItemKind};

use crate::limits::PATTERN_BYTES_MAX;

/// Bounds a compiled pattern.
const COMPILED_BYTES_MAX: usize = 256 << 10;

/// A cluster may have 80,000 patterns, and a compiled one takes from some KiB to over a MiB. Sessions remember their
/// verdicts, so few are needed at a time.
const CACHED_MAX: usize = 128;

/// Recently used patterns by their text; `None` for one that does not compile. A full cache starts over.
static COMPILED: Mutex<BTreeMap<String, Option<Arc<Regex>>>> = Mutex::new(BTreeMap::new());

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
        compile(text).map(|_| Self::stored(text.to_owned()))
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
            text => compiled(text).is_some_and(|regex| regex.is_match(name.as_bytes())),
        }
    }
}

/// Compiles outside the lock, so that a large pattern delays no other.
fn compiled(text: &str) -> Option<Arc<Regex>> {
    let lock = || COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = lock().get(text) {
        return known.clone();
    }
    let regex = compile(text).ok().map(Arc::new);
    let mut cache = lock();
    if cache.len() >= CACHED_MAX {
        cache.clear();
    }
    cache.insert(text.to_owned(), regex.clone());
    regex
}

fn compile(text: &str) -> Result<Regex, String> {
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
        .size_limit(COMPILED_BYTES_MAX)
        .dfa_size_limit(COMPILED_BYTES_MAX);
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_many_used_patterns_few_stay_compiled_and_all_still_match() {
        let pattern = |number| NamePattern::stored(format!("^app-{number}$"));
        let patterns: Vec<_> = (0..3 * CACHED_MAX).map(pattern).collect();
        let first = Arc::downgrade(&compiled("^app-0$").unwrap());
        for _ in 0..2 {
            for (number, pattern) in patterns.iter().enumerate() {
                assert!(pattern.matches(&format!("app-{number}")) && !pattern.matches("app-"));
            }
        }
        assert!(COMPILED.lock().unwrap().len() <= CACHED_MAX);
        assert_eq!(first.strong_count(), 0);
    }
}
