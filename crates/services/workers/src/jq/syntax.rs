//! Spells what jq parses and jaq does not in a way that jaq parses. No edit changes the number of a line.

use std::ops::Range;

use jaq_core::load::Lexer;
use jaq_core::load::lex::{Expect, StrPart, Tok, Token};

/// `a ?// b` becomes the pattern `{(_alternative): a, (_alternative): b}`.
pub(super) const ALTERNATIVE: &str = "_alternative";

type JqToken<'a> = Token<&'a str>;

/// What it cannot mend stays, for the parser to report.
pub(super) fn for_jaq(text: &str) -> String {
    let mut text = text.to_owned();
    loop {
        let mut respelling = Respelling {
            text: &text,
            edits: Vec::new(),
        };
        let is_lexed = match Lexer::new(&text).lex() {
            Ok(tokens) => {
                respelling.sequence(&tokens, false);
                true
            }
            Err(errors) => {
                for (expected, rest) in errors {
                    respelling.literal(&expected, rest);
                }
                false
            }
        };
        let mut edits = respelling.edits;
        let is_done = is_lexed || edits.is_empty();
        edits.sort_by_key(|it| (it.range.start, it.range.end));
        edits.dedup_by(|later, first| later.range.start < first.range.end);
        for edit in edits.into_iter().rev() {
            text.replace_range(edit.range, &edit.new);
        }
        if is_done {
            return text;
        }
    }
}

struct Respelling<'a> {
    text: &'a str,
    edits: Vec<TextEdit>,
}

struct TextEdit {
    range: Range<usize>,
    new: String,
}

impl Respelling<'_> {
    /// Mends `1.` and a surrogate pair, at which the lexer fails before `rest`.
    fn literal(&mut self, expected: &Expect<&str>, rest: &str) {
        let at = self.text.len() - rest.len();
        let unit = |digits: Option<&str>| u16::from_str_radix(digits?, 16).ok();
        match expected {
            Expect::Digit if self.text[..at].ends_with('.') => self.edit(at - 1..at, ""),
            Expect::Unicode
                if self.text[..at].ends_with("\\u") && rest.get(4..6) == Some("\\u") =>
            {
                if let (Some(high), Some(low)) = (unit(rest.get(..4)), unit(rest.get(6..10)))
                    && let Ok(character) = String::from_utf16(&[high, low])
                {
                    self.edit(at - 2..at + 10, character);
                }
            }
            _ => {}
        }
    }

    fn sequence(&mut self, tokens: &[JqToken<'_>], is_object: bool) {
        for (at, token) in tokens.iter().enumerate() {
            let (range, after) = (self.range(token), &tokens[at + 1..]);
            let before = tokens[..at].last().map_or(",", |it| it.0);
            match (token, after) {
                (Token(block, Tok::Block(inner)), _) => {
                    self.sequence(inner, block.starts_with('{'))
                }
                (Token(_, Tok::Str(parts)), _) => {
                    for part in parts {
                        if let StrPart::Term(term) = part {
                            self.sequence(std::slice::from_ref(term), false);
                        }
                    }
                }
                (Token(".", _), [digits @ Token(_, Tok::Num), ..])
                    if self.range(digits).start == range.end =>
                {
                    self.edit(range, " 0.");
                }
                (Token("$__loc__", _), _) => {
                    let line = self.text[..range.start].split('\n').count();
                    let is_field = is_object && before == ",";
                    let name = if is_field { "__loc__: " } else { "" };
                    let place = format!(r#"{name}{{file: "<top-level>", line: {line}}}"#);
                    self.edit(range, place);
                }
                (Token("as", _), [_, ..]) => self.alternatives(after),
                (Token("reduce" | "foreach", _), _) => self.source(after),
                _ => {}
            }
        }
    }

    /// `tokens` begin with a pattern, which `?//` and others may follow.
    fn alternatives(&mut self, tokens: &[JqToken<'_>]) {
        let (mut pattern, mut rest) = (&tokens[0], &tokens[1..]);
        let start = self.range(pattern).start;
        self.pattern(pattern);
        while let [
            mark @ Token("?", _),
            slashes @ Token("//", _),
            next,
            more @ ..,
        ] = rest
        {
            self.edit(self.range(mark), ",");
            self.edit(self.range(slashes), format!("({ALTERNATIVE}):"));
            self.pattern(next);
            (pattern, rest) = (next, more);
        }
        if rest.len() + 1 < tokens.len() {
            let end = self.range(pattern).end;
            self.edit(start..start, format!("{{({ALTERNATIVE}):"));
            self.edit(end..end, "}");
        }
    }

    /// `{$name: pattern}` binds the field and also destructures it.
    fn pattern(&mut self, pattern: &JqToken<'_>) {
        let Token(block, Tok::Block(tokens)) = pattern else {
            return;
        };
        if block.starts_with('(') {
            return;
        }
        for pair in tokens.windows(2) {
            if let [variable @ Token(name, Tok::Var), Token(":", _)] = pair {
                self.edit(self.range(variable), format!("{name}, {}", &name[1..]));
            }
            self.pattern(&pair[0]);
        }
    }

    /// jaq needs parentheses around the source of `reduce .a + .b as $x`.
    fn source(&mut self, tokens: &[JqToken<'_>]) {
        let ends = |it: &JqToken<'_>| {
            matches!(
                it.0,
                "as" | "reduce" | "foreach" | "if" | "def" | "label" | ":"
            )
        };
        let is_operator = |it: &JqToken<'_>| {
            matches!(it, Token("and" | "or", _))
                || matches!(it, Token(sign, Tok::Sym) if sign.starts_with(|it| "+-*/%<>=!".contains(it)))
        };
        if let Some(end) = tokens.iter().position(ends)
            && tokens[end].0 == "as"
            && tokens[..end].iter().any(is_operator)
        {
            let (start, end) = (self.range(&tokens[0]).start, self.range(&tokens[end]).start);
            self.edit(start..start, "(");
            self.edit(end..end, ")");
        }
    }

    fn range(&self, token: &JqToken<'_>) -> Range<usize> {
        let start = token.0.as_ptr().addr() - self.text.as_ptr().addr();
        start..start + token.0.len()
    }

    fn edit(&mut self, range: Range<usize>, new: impl Into<String>) {
        let new = new.into();
        self.edits.push(TextEdit { range, new });
    }
}
