//! Reads some fields of an object, and carries the others along as text. Building values takes most of a record's time.
//!
//! Each run of unread fields is one entry of the object. Its name is a number, and its value the bytes `"a":1,"b":[2]`.
//! A name that occurs twice there stays twice, as it does in a value that is copied whole.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use bytes::Bytes;
use hifijson::num::Lex as _;
use hifijson::token::Lex;
use hifijson::{Error, Expect, SliceLexer};
use jaq_json::{Map, Num, Val};

use super::{
    DEPTH_MAX, JsonString, field_name, only_value, parse, quoted, shared, value, write_quoted,
};
use crate::Misfit;

/// A run's name is its position among the unread bytes, plus this. It is random, so that no program can make one up.
static FIRST_RUN: LazyLock<isize> = LazyLock::new(|| RandomState::new().hash_one(()) as isize);

/// Like [`parse`], but an object has only the fields with these names. [`write`](super::write) restores the others.
pub fn parse_fields(text: &Bytes, names: &[String]) -> Result<Val, Misfit> {
    if text.trim_ascii_start().first() != Some(&b'{') || u32::try_from(text.len()).is_err() {
        return parse(text);
    }
    only_value(text, |_, lexer| {
        let mut fields =
            Map::with_capacity_and_hasher(2 * names.len().min(16) + 1, Default::default());
        let (mut unread, mut is_in_run) = (Vec::with_capacity(text.len()), false);
        lexer.discarded().seq(b'}', Lex::ws_peek, |next, lexer| {
            let (name, next) = field_name(next, lexer)?;
            if names.iter().any(|it| *it.as_bytes() == *name) {
                fields.insert(shared(name, text), value(next, lexer, text, DEPTH_MAX - 1)?);
                is_in_run = false;
                return Ok(());
            }
            if std::mem::replace(&mut is_in_run, true) {
                unread.push(b',');
            } else {
                let run = FIRST_RUN.wrapping_add_unsigned(unread.len());
                fields.insert(Val::Num(Num::Int(run)), Val::Null);
            }
            write_string(&name, &mut unread);
            unread.push(b':');
            let copy = CompactCopy {
                out: RefCell::new(&mut unread),
                pending: Cell::new(lexer.as_slice()),
            };
            copy.value(next, lexer, DEPTH_MAX - 1)
                .map(|()| copy.omit(lexer.as_slice(), &[]))
        })?;
        let mut unread = Bytes::from(unread);
        for (name, value) in fields.iter_mut().rev() {
            if let Some(start) = start_of_run(name) {
                *value = Val::byte_str(unread.split_off(start as usize));
            }
        }
        Ok(Val::obj(fields))
    })
}

/// The text of an object's entry, if it is a run of unread fields.
pub(super) fn unread<'a>(name: &Val, value: &'a Val) -> Option<&'a [u8]> {
    match value {
        Val::BStr(text) => start_of_run(name).map(|_| &text[..]),
        _ => None,
    }
}

fn start_of_run(name: &Val) -> Option<u32> {
    match name {
        Val::Num(Num::Int(run)) => run.wrapping_sub(*FIRST_RUN).try_into().ok(),
        _ => None,
    }
}

/// Checks a value as [`value`] does, and appends it as [`write`](super::write) would. Only layout and escapes interrupt a copy.
struct CompactCopy<'a, 'o> {
    out: RefCell<&'o mut Vec<u8>>,
    /// The text from its first byte that is not copied yet.
    pending: Cell<&'a [u8]>,
}

impl<'a> CompactCopy<'a, '_> {
    fn value(&self, next: u8, lexer: &mut SliceLexer<'a>, depth: usize) -> Result<(), Error> {
        let peek = |lexer: &mut _| self.peek(lexer);
        match next {
            b'"' => self.string(lexer),
            b'[' | b'{' if depth == 0 => Err(Error::Depth),
            b'[' => lexer
                .discarded()
                .seq(b']', peek, |next, lexer| self.value(next, lexer, depth - 1)),
            b'{' => lexer.discarded().seq(b'}', peek, |next, lexer| {
                (next == b'"')
                    .then(|| self.string(lexer))
                    .ok_or(Expect::String)??;
                lexer.expect(peek, b':').ok_or(Expect::Colon)?;
                self.value(peek(lexer).ok_or(Expect::Value)?, lexer, depth - 1)
            }),
            b'0'..=b'9' | b'-' => Ok(lexer.num_ignore().validate().map(drop)?),
            _ => Ok(lexer.null_or_bool().map(drop).ok_or(Expect::Value)?),
        }
    }

    #[inline(always)]
    fn peek(&self, lexer: &mut SliceLexer<'a>) -> Option<u8> {
        let before = lexer.as_slice();
        match before.first() {
            Some(next @ b'!'..) => Some(*next),
            _ => lexer
                .ws_peek()
                .inspect(|_| self.omit(before, lexer.as_slice())),
        }
    }

    #[inline(always)]
    fn string(&self, lexer: &mut SliceLexer<'a>) -> Result<(), Error> {
        let before = lexer.as_slice();
        if let unescaped @ Cow::Owned(_) = quoted(lexer)? {
            self.omit(before, lexer.as_slice());
            write_string(&unescaped, &mut self.out.borrow_mut());
        }
        Ok(())
    }

    /// Copies what is pending up to `start`, and goes on at `end`. Both are rests of the text.
    fn omit(&self, start: &[u8], end: &'a [u8]) {
        let pending = self.pending.replace(end);
        self.out
            .borrow_mut()
            .extend(&pending[..pending.len() - start.len()]);
    }
}

fn write_string(string: &JsonString<'_>, out: &mut Vec<u8>) {
    match string {
        Cow::Borrowed(plain) => write_quoted(plain, out),
        // Writing to a vector cannot fail.
        Cow::Owned(text) => drop(serde_json::to_writer(out, &String::from_utf8_lossy(text))),
    }
}
