//! The random choices of one value. They do not depend on the edit, so one seed gives a value before and after it.

use std::rc::Rc;

use formats::SchemaSource;
use rand::prelude::*;

/// Writes a random value of one type.
pub(super) type ValueWriter = Rc<dyn Fn(&mut Sampler) -> Vec<u8>>;

pub(super) struct GeneratedSchema {
    /// `None` for JSON that is not framed.
    pub(super) source: Option<SchemaSource>,
    pub(super) write: ValueWriter,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum ExpectedEdit {
    Nothing,
    FirstNote,
    NoteAtPath,
    AllNotes,
    ReversedList,
    /// The list loses its first element.
    ShortenedList,
}

pub(super) struct Sampler {
    pub(super) random: StdRng,
    /// Whether to spell the value otherwise than our writers do, as its format allows.
    pub(super) is_loose: bool,
    /// As JSON.
    pub(super) note_paths: Vec<String>,
    edit: ExpectedEdit,
    /// The index of the note that [`ExpectedEdit::NoteAtPath`] changes.
    chosen_note: usize,
    path: Vec<String>,
}

/// Floats and doubles whose decimal text is unusual or does not tell all their bits.
#[rustfmt::skip]
pub(super) const FLOAT_BITS: [u32; 9] = [
    0, 0x8000_0000, 1, 0x4000_0000, 0x3dcc_cccd, 0x15ae_43fd, 0xff80_0000, 0xffc0_0000, 0x7fc0_1234,
];
#[rustfmt::skip]
pub(super) const DOUBLE_BITS: [u64; 9] = [
    0, 1 << 63, 1, 1 << 62, 0x3fb9_9999_9999_999a, 0x43b0 << 48, 0x7ff0 << 48, 0xfff8 << 48, 0x7ff8 << 48 | 1,
];
/// Strings that also pass for a symbol, a number or base64.
pub(super) const STRINGS: [&str; 7] = ["", "A", "NaN", "AAAA", "7", "2026-01-31", "é\"\n😀"];

impl Sampler {
    pub(super) fn new(seed: u64, edit: ExpectedEdit, chosen_note: usize) -> Self {
        Self {
            random: StdRng::seed_from_u64(seed),
            is_loose: false,
            note_paths: Vec::new(),
            edit,
            chosen_note,
            path: Vec::new(),
        }
    }

    pub(super) fn pick<T: Clone>(&mut self, all: &[T]) -> T {
        all.choose(&mut self.random).unwrap().clone()
    }

    /// The text of the present record's field `note`.
    pub(super) fn note(&mut self) -> &'static str {
        let is_changed = match self.edit {
            ExpectedEdit::FirstNote => self.note_paths.is_empty(),
            ExpectedEdit::NoteAtPath => self.note_paths.len() == self.chosen_note,
            edit => edit == ExpectedEdit::AllNotes,
        };
        let steps: String = self.path.iter().map(|it| format!("{it},")).collect();
        self.note_paths.push(format!(r#"[{steps}"note"]"#));
        if is_changed { "new" } else { "old" }
    }

    pub(super) fn field(&mut self, name: &str, write: &ValueWriter) -> Vec<u8> {
        self.below(format!("{name:?}"), write)
    }

    /// The elements of an array.
    pub(super) fn elements(&mut self, write: &ValueWriter) -> Vec<Vec<u8>> {
        let is_list = self.path == [r#""list""#];
        let count = self.random.random_range(0..if is_list { 6 } else { 3 });
        let mut items: Vec<_> = (0..count)
            .map(|it| self.below(it.to_string(), write))
            .collect();
        match self.edit {
            ExpectedEdit::ReversedList if is_list => items.reverse(),
            ExpectedEdit::ShortenedList if is_list && count > 0 => drop(items.remove(0)),
            _ => {}
        }
        items
    }

    /// Some of these keys, each with a value.
    pub(super) fn entries(
        &mut self,
        keys: &[&'static str],
        write: &ValueWriter,
    ) -> Vec<(&'static str, Vec<u8>)> {
        let mut keys = keys.to_vec();
        keys.retain(|_| self.random.random());
        keys.into_iter()
            .map(|it| (it, self.field(it, write)))
            .collect()
    }

    fn below(&mut self, step: String, write: &ValueWriter) -> Vec<u8> {
        self.path.push(step);
        let bytes = write(self);
        self.path.pop();
        bytes
    }
}

pub(super) fn varint(mut number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number > 127 {
        bytes.push(number as u8 | 128);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

pub(super) fn zigzag(number: i64) -> Vec<u8> {
    varint(((number << 1) ^ (number >> 63)) as u64)
}

/// A writer of one of these encodings.
pub(super) fn one_of<T: Into<Vec<u8>>>(all: impl IntoIterator<Item = T>) -> ValueWriter {
    let all: Vec<Vec<u8>> = all.into_iter().map(Into::into).collect();
    Rc::new(move |sampler| sampler.pick(&all))
}
