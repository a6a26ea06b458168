//! What is known of a value before it exists: from its schema, or from the program that makes it.
//!
//! A shape only chooses a schema. The encoder still checks each value, so a wrong shape fails a record and alters none.

use std::rc::Rc;

use jaq_json::{Num, Val};

use crate::{Misfit, json, scalar};

/// How far two different records are compared. Either may contain itself.
const COMPARED_DEPTH_MAX: usize = 3;

/// The values that an expression or a field can have.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ValueShape {
    pub kind: ShapeKind,
    pub origin: ShapeOrigin,
    pub is_nullable: bool,
    /// Whether an expression may have no output, or a field may be deleted.
    pub may_be_absent: bool,
}

/// A value's type, apart from `null`.
#[allow(missing_docs)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShapeKind {
    /// There is no value, as after `empty`.
    Nothing,
    Null,
    Boolean,
    Integer,
    Number,
    /// Its digits and its scale are those of its origin.
    Decimal,
    Text,
    List(Rc<ValueShape>),
    /// An unchanged record of the outline, by its index.
    Record(usize),
    Object(Rc<ObjectShape>),
    /// Also a map, bytes, an enum, and a union of several types.
    Unknown,
}

/// Which of the input schema's declarations describes a value, by its index. A declaration is a field, or a list's element.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShapeOrigin {
    /// None does.
    Computed,
    /// The value is the input's own, so all of the declaration holds.
    Kept(usize),
    /// Only its type does. Its default and its description may reveal what the program hides.
    TypeOf(usize),
}

/// An object whose fields are known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectShape {
    /// The record that it is made from, which gives it its name.
    pub record: Option<usize>,
    /// In their order.
    pub fields: Vec<(String, ValueShape)>,
}

/// The shapes in a schema.
#[derive(Default)]
pub struct SchemaOutline {
    pub(crate) records: Vec<Vec<OutlineField>>,
    /// Protobuf takes `null` for every field.
    pub(crate) takes_any_null: bool,
}

pub(crate) struct OutlineField {
    pub(crate) name: String,
    pub(crate) shape: ValueShape,
    /// Whether the encoder refuses an object without it.
    pub(crate) is_required: bool,
}

impl ValueShape {
    /// A computed value.
    pub fn of(kind: ShapeKind) -> Self {
        Self {
            is_nullable: matches!(kind, ShapeKind::Null | ShapeKind::Unknown),
            may_be_absent: kind == ShapeKind::Nothing,
            origin: ShapeOrigin::Computed,
            kind,
        }
    }

    /// The same, and `null` too if `is_nullable`.
    #[must_use]
    pub fn or_null(mut self, is_nullable: bool) -> Self {
        if is_nullable && !self.is_nullable {
            (self.is_nullable, self.origin) = (true, self.origin.changed());
        }
        self
    }

    /// Fails if a computed number has more digits than the double that a derived schema gives it. Encoders would round it.
    pub fn check_exact(&self, value: &Val) -> Result<(), Misfit> {
        match (&self.kind, value) {
            _ if !self.may_be_rounded() => Ok(()),
            (ShapeKind::Number, Val::Num(number)) if !matches!(number, Num::Float(_)) => {
                let rounded = scalar::from_double(scalar::as_double(value)?);
                match scalar::as_decimal(&rounded)? == scalar::as_decimal(value)? {
                    true => Ok(()),
                    false => Err(scalar::expected(
                        "a number that a double holds exactly",
                        value,
                    )),
                }
            }
            (ShapeKind::List(element), Val::Arr(items)) => {
                let mut each = items.iter().enumerate();
                each.try_for_each(|(index, item)| {
                    element.check_exact(item).map_err(|it| it.in_element(index))
                })
            }
            (ShapeKind::Object(object), Val::Obj(fields)) => {
                let mut computed = object.fields.iter().filter(|(_, it)| it.may_be_rounded());
                computed.try_for_each(|(name, shape)| {
                    let checked = fields
                        .get(&json::string(name))
                        .map(|it| shape.check_exact(it));
                    checked.unwrap_or(Ok(())).map_err(|it| it.in_field(name))
                })
            }
            _ => Ok(()),
        }
    }

    fn may_be_rounded(&self) -> bool {
        self.origin == ShapeOrigin::Computed
            && matches!(
                self.kind,
                ShapeKind::Number | ShapeKind::List(_) | ShapeKind::Object(_)
            )
    }

    pub(crate) fn declared(kind: ShapeKind, declaration: usize, is_nullable: bool) -> Self {
        Self {
            kind,
            origin: ShapeOrigin::Kept(declaration),
            is_nullable,
            may_be_absent: false,
        }
    }
}

impl ShapeKind {
    /// Whether it is a number of any type.
    pub fn is_numeric(&self) -> bool {
        matches!(self, Self::Integer | Self::Number | Self::Decimal)
    }
}

impl ShapeOrigin {
    /// The origin of another value of the same type.
    #[must_use]
    pub fn changed(self) -> Self {
        self.declaration().map_or(Self::Computed, Self::TypeOf)
    }

    pub(crate) fn declaration(self) -> Option<usize> {
        match self {
            Self::Computed => None,
            Self::Kept(index) | Self::TypeOf(index) => Some(index),
        }
    }
}

impl ObjectShape {
    /// `None` if it has no such field.
    pub fn get(&self, name: &str) -> Option<&ValueShape> {
        let found = self.fields.iter().find(|(known, _)| known == name);
        found.map(|(_, shape)| shape)
    }

    /// Replaces a field or appends it. [`ShapeKind::Nothing`] deletes it.
    pub fn set(&mut self, name: &str, shape: ValueShape) {
        match self.fields.iter_mut().find(|(known, _)| known == name) {
            Some((_, old)) => *old = shape,
            None => self.fields.push((name.to_owned(), shape)),
        }
        self.fields.retain(|(_, it)| it.kind != ShapeKind::Nothing);
    }
}

impl SchemaOutline {
    /// The fields of a record or an object.
    pub fn object(&self, shape: &ValueShape) -> Option<ObjectShape> {
        match &shape.kind {
            ShapeKind::Object(object) => Some((**object).clone()),
            ShapeKind::Record(index) => {
                let fields = self.records[*index].iter();
                Some(ObjectShape {
                    record: Some(*index),
                    fields: fields
                        .map(|it| (it.name.clone(), it.shape.clone()))
                        .collect(),
                })
            }
            _ => None,
        }
    }

    /// The shape that covers both.
    pub fn either(&self, one: &ValueShape, other: &ValueShape) -> ValueShape {
        use ShapeKind::{Decimal, List, Nothing, Null, Number, Object, Record, Unknown};
        let changed = |it: &ValueShape| (it.kind.clone(), it.origin.changed());
        let computed = |kind| (kind, ShapeOrigin::Computed);
        let (kind, origin) = match (&one.kind, &other.kind) {
            _ if (&one.kind, one.origin) == (&other.kind, other.origin) => {
                (one.kind.clone(), one.origin)
            }
            _ if changed(one) == changed(other) => changed(one),
            (_, Nothing) => changed(one),
            (Nothing | Null, _) => changed(other),
            (_, Null) => changed(one),
            (Decimal, kind) if kind.is_numeric() => changed(one),
            (kind, Decimal) if kind.is_numeric() => changed(other),
            (left, right) if left == right => computed(left.clone()),
            (left, right) if left.is_numeric() && right.is_numeric() => computed(Number),
            (List(left), List(right)) => computed(List(self.either(left, right).into())),
            (Record(_), Record(_)) => computed(Unknown),
            _ => match (self.object(one), self.object(other)) {
                (Some(left), Some(right)) => computed(Object(self.merged(left, &right).into())),
                _ => computed(Unknown),
            },
        };
        ValueShape {
            kind,
            origin,
            is_nullable: one.is_nullable || other.is_nullable,
            may_be_absent: one.may_be_absent || other.may_be_absent,
        }
    }

    fn merged(&self, one: ObjectShape, other: &ObjectShape) -> ObjectShape {
        let absent = ValueShape::of(ShapeKind::Nothing);
        let added = other.fields.iter().filter(|it| one.get(&it.0).is_none());
        let fields = one.fields.iter().chain(added).map(|(name, _)| {
            let [left, right] = [&one, other].map(|it| it.get(name).unwrap_or(&absent));
            (name.clone(), self.either(left, right))
        });
        ObjectShape {
            record: one.record.or(other.record),
            fields: fields.collect(),
        }
    }

    /// Whether some values of this shape may fit the declared one.
    pub fn may_fit(&self, shape: &ValueShape, declared: &ValueShape) -> bool {
        self.may_fit_at(shape, declared, 0)
    }

    fn may_fit_at(&self, shape: &ValueShape, declared: &ValueShape, depth: usize) -> bool {
        use ShapeKind::{List, Nothing, Null, Record, Unknown};
        match (&shape.kind, &declared.kind) {
            (Nothing | Unknown, _) | (_, Unknown) => true,
            (Null, _) => declared.is_nullable || self.takes_any_null,
            (own, other) if own == other || (own.is_numeric() && other.is_numeric()) => true,
            (List(own), List(other)) => self.may_fit_at(own, other, depth),
            (Record(_), Record(_)) if depth == COMPARED_DEPTH_MAX => true,
            (own, Record(index)) => self.object(shape).is_some_and(|object| {
                let depth = depth + usize::from(matches!(own, Record(_)));
                let fields = &self.records[*index];
                let mut required = fields.iter().filter(|it| it.is_required);
                required.all(|it| object.get(&it.name).is_some())
                    && object.fields.iter().all(|(name, own)| {
                        let declared = fields.iter().find(|it| it.name == *name);
                        own.may_be_absent
                            || declared.is_some_and(|it| self.may_fit_at(own, &it.shape, depth))
                    })
            }),
            _ => false,
        }
    }

    /// Fields of which one has a value in each object of this shape. If it can, it takes only those of the record that the
    /// object is made from, which are all missing if that record was `null`.
    pub fn certain_fields(&self, shape: &ValueShape) -> Vec<String> {
        let ObjectShape { record, mut fields } = self.object(shape).unwrap_or_default();
        fields.retain(|(_, it)| !it.is_nullable && !it.may_be_absent);
        let declared = record.map_or(&[][..], |index| &self.records[index]);
        let is_kept =
            |(_, own): &&(_, ValueShape)| declared.iter().any(|it| it.shape.origin == own.origin);
        let is_named = |(name, _): &&(String, _)| declared.iter().any(|it| it.name == *name);
        let choices: [Vec<_>; 3] = [
            fields.iter().filter(is_kept).collect(),
            fields.iter().filter(is_named).collect(),
            fields.iter().collect(),
        ];
        let chosen = choices.into_iter().find(|it| !it.is_empty());
        chosen
            .into_iter()
            .flatten()
            .map(|(name, _)| name.clone())
            .collect()
    }
}
