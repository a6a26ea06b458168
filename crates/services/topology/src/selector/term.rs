//! Parses the text of an Erlang term.
//!
//! ```text
//! text  term .
//! term  { term, … }   [ term, … ]   <<"bytes">>   <<>>   'atom'   atom   integer   float
//! ```
//! Within quotes, a backslash escapes the next byte. White space may separate any two tokens.

use bytes::Bytes;

/// How deep tuples and lists may nest.
const DEPTH_MAX: usize = 16;

#[derive(Debug)]
pub(super) enum ErlangTerm {
    Tuple(Vec<Self>),
    List(Vec<Self>),
    Binary(Bytes),
    Atom(String),
    Integer(i64),
    Float(f64),
}

impl ErlangTerm {
    pub(super) fn parse(text: &[u8]) -> Result<Self, String> {
        let mut reader = ErlangReader { rest: text };
        let term = reader.whole();
        term.map_err(|fault| format!("{fault} at byte {}", text.len() - reader.rest.len()))
    }
}

struct ErlangReader<'a> {
    rest: &'a [u8],
}

impl ErlangReader<'_> {
    fn whole(&mut self) -> Result<ErlangTerm, String> {
        let term = self.term(0)?;
        self.expect(".")?;
        match self.rest.trim_ascii_start() {
            [] => Ok(term),
            _ => Err("expected the end".to_owned()),
        }
    }

    fn term(&mut self, depth: usize) -> Result<ErlangTerm, String> {
        if self.skip("{") {
            self.items("}", depth + 1).map(ErlangTerm::Tuple)
        } else if self.skip("[") {
            self.items("]", depth + 1).map(ErlangTerm::List)
        } else if self.skip("<<") {
            let text = if self.skip("\"") {
                self.quoted(b'"')?
            } else {
                Vec::new()
            };
            self.expect(">>")?;
            Ok(ErlangTerm::Binary(text.into()))
        } else if self.skip("'") {
            let name = self.quoted(b'\'')?;
            Ok(ErlangTerm::Atom(
                String::from_utf8_lossy(&name).into_owned(),
            ))
        } else {
            self.unquoted().ok_or_else(|| "expected a term".to_owned())
        }
    }

    fn items(&mut self, end: &str, depth: usize) -> Result<Vec<ErlangTerm>, String> {
        if depth > DEPTH_MAX {
            return Err(format!("the nesting exceeds {DEPTH_MAX} levels"));
        }
        let mut items = Vec::new();
        while !self.skip(end) {
            if !items.is_empty() {
                self.expect(",")?;
            }
            items.push(self.term(depth)?);
        }
        Ok(items)
    }

    /// The bytes up to the closing `quote`.
    fn quoted(&mut self, quote: u8) -> Result<Vec<u8>, String> {
        let mut next = || {
            self.rest
                .split_off_first()
                .copied()
                .ok_or("a quote is not closed")
        };
        let mut text = Vec::new();
        loop {
            text.push(match next()? {
                b'\\' => match next()? {
                    b'n' => b'\n',
                    b'r' => b'\r',
                    b't' => b'\t',
                    escaped => escaped,
                },
                byte if byte == quote => return Ok(text),
                byte => byte,
            });
        }
    }

    /// An atom or a number.
    fn unquoted(&mut self) -> Option<ErlangTerm> {
        let is_inside = |byte: &&u8| byte.is_ascii_alphanumeric() || b"_+-.".contains(byte);
        let token = self
            .rest
            .get(..self.rest.iter().take_while(is_inside).count())?;
        // A dot at its end closes the text.
        let token = str::from_utf8(token).ok()?.trim_end_matches('.');
        let term = if token.starts_with(|c: char| c.is_ascii_lowercase()) {
            ErlangTerm::Atom(token.to_owned())
        } else if let Ok(number) = token.parse() {
            ErlangTerm::Integer(number)
        } else {
            ErlangTerm::Float(
                token
                    .parse()
                    .ok()
                    .filter(|number: &f64| number.is_finite())?,
            )
        };
        self.rest = self.rest.get(token.len()..)?;
        Some(term)
    }

    /// Skips white space, and `token` if it is next.
    fn skip(&mut self, token: &str) -> bool {
        self.rest = self.rest.trim_ascii_start();
        let after = self.rest.strip_prefix(token.as_bytes());
        self.rest = after.unwrap_or(self.rest);
        after.is_some()
    }

    fn expect(&mut self, token: &str) -> Result<(), String> {
        self.skip(token)
            .then_some(())
            .ok_or_else(|| format!("expected '{token}'"))
    }
}
