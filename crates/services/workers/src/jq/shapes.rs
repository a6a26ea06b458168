//! Runs a program on the shape of its input instead of a value, to find the shape of its outputs.
//!
//! It follows paths, assignments, conditions and the functions whose result has one type. Any other term has an unknown shape.
//! Derived schemas are stored, so a known shape must stay as it is in later releases.

use std::cell::Cell;
use std::rc::Rc;

use formats::Misfit;
use formats::shape::ShapeKind::{
    self, Boolean, Decimal, Integer, List, Nothing, Null, Number, Object, Text, Unknown,
};
use formats::shape::{ObjectShape, SchemaOutline, ShapeOrigin, ValueShape};
use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Def, Pattern, Term};
use jaq_core::ops::Math;
use jaq_core::path::{Opt, Part, Path};

use super::lists;

/// The terms that are followed. Definitions can make a short program long, or endless.
const STEPS_MAX: u32 = 20_000;
const DEPTH_MAX: u32 = 200;

const FILTERS: &str = "select values scalars objects arrays strings numbers booleans";
const TEXT_FUNCTIONS: &str = "hash mask tostring tojson type ascii_downcase ascii_upcase sub gsub ltrimstr rtrimstr trimstr \
    trim ltrim rtrim join implode todate todateiso8601 strftime";
const BOOLEAN_FUNCTIONS: &str =
    "true false not test startswith endswith contains inside has in IN any all isempty toboolean";
const INTEGER_FUNCTIONS: &str =
    "length utf8bytelength floor ceil round trunc fromdate fromdateiso8601 mktime";
const NUMBER_FUNCTIONS: &str = "tonumber sqrt pow log log2 log10 exp";

type ParsedTerm<'a> = Term<&'a str>;
type PathStep<'a> = (Part<ParsedTerm<'a>>, Opt);
type ShapeChange<'a> = &'a dyn Fn(&ValueShape) -> ValueShape;

/// A `null` between two steps of the program is not followed, so a field of `.after | {id}` is as required as its column.
pub(crate) fn output_shape(
    program: &str,
    outline: &SchemaOutline,
    input: &ValueShape,
) -> Result<ValueShape, Misfit> {
    let run = ShapeRun {
        outline,
        steps: &Cell::new(0),
        depth: &Cell::new(0),
        binding: None,
    };
    let program = super::syntax::for_jaq(program);
    Ok(run.shape(&super::parse(&program)?, input))
}

#[derive(Clone, Copy)]
struct ShapeRun<'a> {
    outline: &'a SchemaOutline,
    steps: &'a Cell<u32>,
    depth: &'a Cell<u32>,
    /// The innermost, with the run around it.
    binding: Option<(&'a ShapeBinding<'a>, &'a ShapeRun<'a>)>,
}

enum ShapeBinding<'a> {
    Variable(&'a str, ValueShape),
    Functions(&'a [Def<&'a str, ParsedTerm<'a>>]),
}

impl ShapeRun<'_> {
    fn shape(&self, term: &ParsedTerm<'_>, input: &ValueShape) -> ValueShape {
        match input.kind {
            Nothing => input.clone(),
            _ => self.step(|| self.evaluate(term, input)),
        }
    }

    fn step(&self, work: impl FnOnce() -> ValueShape) -> ValueShape {
        if self.steps.get() == STEPS_MAX || self.depth.get() == DEPTH_MAX {
            return ValueShape::of(Unknown);
        }
        self.steps.set(self.steps.get() + 1);
        self.depth.set(self.depth.get() + 1);
        let shape = work();
        self.depth.set(self.depth.get() - 1);
        shape
    }

    fn evaluate(&self, term: &ParsedTerm<'_>, input: &ValueShape) -> ValueShape {
        match term {
            Term::Id => input.clone(),
            Term::Num(digits) if digits.bytes().all(|it| it.is_ascii_digit()) => {
                ValueShape::of(Integer)
            }
            Term::Num(_) => ValueShape::of(Number),
            Term::Str(..) => ValueShape::of(Text),
            Term::Neg(number) => self.computed(
                Math::Sub,
                &ValueShape::of(Integer),
                &self.shape(number, input),
            ),
            Term::Arr(None) => list_of(ValueShape::of(Nothing)),
            Term::Arr(Some(items)) => list_of(self.shape(items, input)),
            Term::Obj(entries) => self
                .constructed(entries, input)
                .unwrap_or(ValueShape::of(Unknown)),
            Term::Path(start, Path(steps)) => {
                let start = self.shape(start, input);
                steps
                    .iter()
                    .fold(start, |parent, (part, _)| self.part_of(&parent, part))
            }
            Term::BinOp(left, operator, right) => self.combined(left, operator, right, input),
            Term::IfThenElse(cases, otherwise) => {
                let last = otherwise
                    .as_ref()
                    .map_or(input.clone(), |it| self.shape(it, input));
                let branches = cases.iter().rev().map(|(_, then)| self.shape(then, input));
                branches.fold(last, |rest, branch| self.outline.either(&branch, &rest))
            }
            Term::TryCatch(body, handler) => {
                let handled = handler
                    .as_ref()
                    .map(|it| self.shape(it, &ValueShape::of(Unknown)));
                (self.outline).either(
                    &self.shape(body, input),
                    &handled.unwrap_or(ValueShape::of(Nothing)),
                )
            }
            Term::Def(functions, body) => self
                .within(&ShapeBinding::Functions(functions))
                .shape(body, input),
            Term::Var(name) => self.variable(name),
            Term::Call(name, arguments) => (self.own_call(name, arguments.len(), input))
                .unwrap_or_else(|| self.call(name, arguments, input)),
            _ => ValueShape::of(Unknown),
        }
    }

    fn combined(
        &self,
        left: &ParsedTerm<'_>,
        operator: &BinaryOp<&str>,
        right: &ParsedTerm<'_>,
        input: &ValueShape,
    ) -> ValueShape {
        let of = |term| self.shape(term, input);
        match operator {
            BinaryOp::Pipe(None) => {
                let between = of(left);
                let mut shape = self.shape(right, &without_null(&between));
                shape.may_be_absent |= between.may_be_absent;
                shape.or_null(between.is_nullable)
            }
            BinaryOp::Pipe(Some(Pattern::Var(name))) => self
                .within(&ShapeBinding::Variable(name, of(left)))
                .shape(right, input),
            BinaryOp::Pipe(Some(_)) => ValueShape::of(Unknown),
            BinaryOp::Comma => self.outline.either(&of(left), &of(right)),
            BinaryOp::Alt => self.alternative(&of(left), &of(right)),
            BinaryOp::Or | BinaryOp::And | BinaryOp::Cmp(_) => ValueShape::of(Boolean),
            BinaryOp::Math(operator) => self.computed(*operator, &of(left), &of(right)),
            BinaryOp::Update => self.updated(left, input, &|old| self.shape(right, old)),
            BinaryOp::Assign => {
                let new = present(of(right));
                // The encoders read text such as "1970-01-01" or "NaN" into fields of other types.
                let is_spelled = literal(right).is_some_and(|text| {
                    text.starts_with(|it: char| it.is_ascii_digit() || it == '-')
                        || lists("NaN Infinity", &text)
                });
                self.updated(left, input, &|old| match old.kind {
                    Text | Null => new.clone(),
                    _ if is_spelled => ValueShape::of(Unknown),
                    _ => new.clone(),
                })
            }
            BinaryOp::UpdateMath(operator) => {
                let operand = of(right);
                self.updated(left, input, &|old| self.computed(*operator, old, &operand))
            }
            BinaryOp::UpdateAlt => {
                let other = present(of(right));
                self.updated(left, input, &|old| self.alternative(old, &other))
            }
        }
    }

    fn call(&self, name: &str, arguments: &[ParsedTerm<'_>], input: &ValueShape) -> ValueShape {
        let of_input = |kind| ValueShape::of(kind).or_null(input.is_nullable);
        match (name, arguments) {
            ("empty" | "error", _) => ValueShape::of(Nothing),
            ("emit", [options]) if asks_for_tombstone(options) => ValueShape::of(Nothing),
            ("emit" | "keep_unknown" | "drop_unknown", _) => input.clone(),
            ("null", _) => ValueShape::of(Null),
            ("del", [target]) => self.updated(target, input, &|_| ValueShape::of(Nothing)),
            ("pick", [target]) => self.picked(target, input, self.emptied(input)),
            ("map", [each]) => {
                list_of(self.shape(each, &self.part_of(input, &Part::Range(None, None))))
            }
            ("split", _) => list_of(ValueShape::of(Text)),
            _ if lists(FILTERS, name) => self.outline.either(input, &ValueShape::of(Nothing)),
            _ if lists(TEXT_FUNCTIONS, name) || name.starts_with('@') => of_input(Text),
            _ if lists(BOOLEAN_FUNCTIONS, name) => ValueShape::of(Boolean),
            _ if lists(INTEGER_FUNCTIONS, name) => ValueShape::of(Integer),
            _ if lists(NUMBER_FUNCTIONS, name) && input.kind != Decimal => ValueShape::of(Number),
            _ => ValueShape::of(Unknown),
        }
    }

    fn within<'b>(&'b self, binding: &'b ShapeBinding<'b>) -> ShapeRun<'b> {
        ShapeRun {
            binding: Some((binding, self)),
            ..*self
        }
    }

    fn variable(&self, name: &str) -> ValueShape {
        match self.binding {
            Some((ShapeBinding::Variable(known, shape), _)) if *known == name => shape.clone(),
            Some((_, outer)) => outer.variable(name),
            None if lists("$timestamp $partition $offset", name) => ValueShape::of(Integer),
            None => ValueShape::of(Unknown),
        }
    }

    /// `None` unless the program defines the function. Only one without parameters is followed.
    fn own_call(&self, name: &str, arity: usize, input: &ValueShape) -> Option<ValueShape> {
        let (binding, outer) = self.binding?;
        let is_called = |it: &Def<&str, _>| it.name == name && it.args.len() == arity;
        if let ShapeBinding::Functions(functions) = binding
            && let Some(index) = functions.iter().rposition(is_called)
        {
            let visible = ShapeBinding::Functions(&functions[..=index]);
            return Some(match arity {
                0 => outer.within(&visible).shape(&functions[index].body, input),
                _ => ValueShape::of(Unknown),
            });
        }
        outer.own_call(name, arity, input)
    }

    /// `None` if a field's name is computed.
    fn constructed(
        &self,
        entries: &[(ParsedTerm<'_>, Option<ParsedTerm<'_>>)],
        input: &ValueShape,
    ) -> Option<ValueShape> {
        let mut object = self.emptied(input);
        for (key, value) in entries {
            let (name, shape) = match (key, value) {
                (Term::Var(name), None) => (name.get(1..)?.to_owned(), self.variable(name)),
                (_, None) => (literal(key)?, self.field_of(input, &literal(key)?)),
                (_, Some(value)) => (literal(key)?, self.shape(value, input)),
            };
            object.set(&name, present(shape));
        }
        Some(ValueShape::of(Object(object.into())))
    }

    /// Adds the fields that `target` names to `object`. Only the input's own fields are followed.
    fn picked(
        &self,
        target: &ParsedTerm<'_>,
        input: &ValueShape,
        mut object: ObjectShape,
    ) -> ValueShape {
        match target {
            Term::BinOp(left, BinaryOp::Comma, right) => {
                let some = self.step(|| self.picked(left, input, object));
                let both = self
                    .outline
                    .object(&some)
                    .map(|it| self.step(|| self.picked(right, input, it)));
                both.unwrap_or(some)
            }
            Term::Path(start, Path(steps))
                if let (Term::Id, [(Part::Index(key), _)]) = (&**start, &steps[..])
                    && let Some(name) = literal(key) =>
            {
                object.set(&name, present(self.field_of(input, &name)));
                ValueShape::of(Object(object.into()))
            }
            _ => ValueShape::of(Unknown),
        }
    }

    /// An object without fields that is made from the same record.
    fn emptied(&self, shape: &ValueShape) -> ObjectShape {
        ObjectShape {
            record: self.outline.object(shape).and_then(|it| it.record),
            fields: Vec::new(),
        }
    }

    fn field_of(&self, parent: &ValueShape, name: &str) -> ValueShape {
        match self.outline.object(parent).map(|it| it.get(name).cloned()) {
            Some(Some(field)) => {
                let is_nullable = parent.is_nullable || field.may_be_absent;
                present(field).or_null(is_nullable)
            }
            Some(None) => ValueShape::of(Null),
            None if matches!(parent.kind, Nothing | Null) => ValueShape::of(parent.kind.clone()),
            None => ValueShape::of(Unknown),
        }
    }

    fn part_of(&self, parent: &ValueShape, part: &Part<ParsedTerm<'_>>) -> ValueShape {
        match (part, &parent.kind) {
            (Part::Index(key), _) if let Some(name) = literal(key) => self.field_of(parent, &name),
            (Part::Range(None, None), List(element)) => (**element).clone(),
            (Part::Range(None, None), Null) | (_, Nothing) => ValueShape::of(Nothing),
            (Part::Index(_), List(element)) => (**element).clone().or_null(true),
            (Part::Range(..), kind @ (Text | List(_))) => {
                ValueShape::of(kind.clone()).or_null(parent.is_nullable)
            }
            _ => ValueShape::of(Unknown),
        }
    }

    /// The input after `target |= change`.
    fn updated(
        &self,
        target: &ParsedTerm<'_>,
        input: &ValueShape,
        change: ShapeChange<'_>,
    ) -> ValueShape {
        self.step(|| match target {
            Term::Id => change(input),
            Term::Path(start, Path(steps)) => {
                self.updated(start, input, &|it| self.updated_below(steps, it, change))
            }
            Term::TryCatch(target, None) => self.updated(target, input, change),
            Term::BinOp(left, BinaryOp::Pipe(None), right) => {
                self.updated(left, input, &|it| self.updated(right, it, change))
            }
            Term::BinOp(left, BinaryOp::Comma, right) => {
                self.updated(right, &self.updated(left, input, change), change)
            }
            Term::Call(name, _) if lists(FILTERS, name) => {
                let mut changed = change(input);
                if *name != "values" || changed.kind == Nothing {
                    return self.outline.either(input, &changed);
                }
                // Only `null` stays as it was.
                changed.may_be_absent |= input.may_be_absent;
                changed.or_null(input.is_nullable)
            }
            _ => ValueShape::of(Unknown),
        })
    }

    fn updated_below(
        &self,
        steps: &[PathStep<'_>],
        parent: &ValueShape,
        change: ShapeChange<'_>,
    ) -> ValueShape {
        let Some(((part, _), rest)) = steps.split_first() else {
            return change(parent);
        };
        let below =
            |old: &ValueShape| typed_like(self.step(|| self.updated_below(rest, old, change)), old);
        let kind = match (part, &parent.kind) {
            (Part::Index(key), _) if let Some(name) = literal(key) => {
                let object = self.outline.object(parent);
                let Some(mut object) = object.or((parent.kind == Null).then(ObjectShape::default))
                else {
                    return ValueShape::of(Unknown);
                };
                let absent = self
                    .outline
                    .either(&ValueShape::of(Null), &ValueShape::of(Nothing));
                let old = object.get(&name).cloned().unwrap_or(absent.clone());
                // A field that is deleted reads as `null`.
                let is_absent = old.may_be_absent;
                let old = old.or_null(is_absent);
                let new = below(&old);
                if new == old || (old == absent && new.kind == Nothing) {
                    return parent.clone();
                }
                object.set(&name, new);
                Object(object.into())
            }
            (Part::Range(None, None), List(element)) => List(present(below(element)).into()),
            (Part::Index(_), List(element)) => {
                List(present(self.outline.either(element, &below(element))).into())
            }
            (Part::Range(None, None), Null) => return parent.clone(),
            _ => return ValueShape::of(Unknown),
        };
        ValueShape {
            kind,
            origin: ShapeOrigin::Computed,
            ..*parent
        }
    }

    fn alternative(&self, first: &ValueShape, second: &ValueShape) -> ValueShape {
        ValueShape {
            is_nullable: second.is_nullable,
            may_be_absent: second.may_be_absent,
            ..self.outline.either(first, second)
        }
    }

    /// Arithmetic with a decimal has that decimal's type, so that it is exact or fails.
    fn computed(&self, operator: Math, left: &ValueShape, right: &ValueShape) -> ValueShape {
        let either = || self.outline.either(left, right);
        let shape = match (operator, &left.kind, &right.kind) {
            (Math::Add, Text, _) | (Math::Add, _, Text) => ValueShape::of(Text),
            (Math::Add, Null, _) | (Math::Add, _, Null) | (Math::Add, List(_), List(_)) => either(),
            (_, one, other) if one.is_numeric() && other.is_numeric() => match either().kind {
                Decimal => ValueShape {
                    origin: either().origin.changed(),
                    ..ValueShape::of(Decimal)
                },
                _ if matches!(operator, Math::Div) => ValueShape::of(Number),
                kind => ValueShape::of(kind),
            },
            (Math::Add, ..) => self
                .sum_of_objects(left, right)
                .unwrap_or(ValueShape::of(Unknown)),
            _ => ValueShape::of(Unknown),
        };
        shape.or_null(left.is_nullable && right.is_nullable)
    }

    /// Either may be `null`, which adds no field. But `.after + {op}` is taken as `.after | . + {op}`, whose row is there.
    fn sum_of_objects(&self, left: &ValueShape, right: &ValueShape) -> Option<ValueShape> {
        let (mut sum, added) = (self.outline.object(left)?, self.outline.object(right)?);
        for (_, field) in &mut sum.fields {
            *field = field.clone().or_null(left.is_nullable && right.is_nullable);
        }
        for (name, new) in added.fields {
            let field = match sum.get(&name) {
                Some(old) if right.is_nullable || new.may_be_absent => ValueShape {
                    may_be_absent: old.may_be_absent,
                    ..self.outline.either(old, &new)
                },
                _ => new.or_null(right.is_nullable),
            };
            sum.set(&name, field);
        }
        sum.record = sum.record.or(added.record);
        Some(ValueShape::of(Object(sum.into())))
    }
}

/// A new value of which nothing is known is taken to have the type of the old one.
fn typed_like(mut new: ValueShape, old: &ValueShape) -> ValueShape {
    if matches!(new.kind, Null | Unknown) && new.origin == ShapeOrigin::Computed {
        new.origin = old.origin.changed();
    }
    new
}

fn without_null(shape: &ValueShape) -> ValueShape {
    let is_object = matches!(shape.kind, ShapeKind::Record(_) | Object(_));
    ValueShape {
        is_nullable: shape.is_nullable && !is_object,
        ..shape.clone()
    }
}

fn present(shape: ValueShape) -> ValueShape {
    ValueShape {
        may_be_absent: false,
        ..shape
    }
}

fn list_of(element: ValueShape) -> ValueShape {
    ValueShape::of(List(Rc::new(present(element))))
}

fn literal(term: &ParsedTerm<'_>) -> Option<String> {
    let Term::Str(None, parts) = term else {
        return None;
    };
    let pieces = parts.iter().map(|part| match part {
        StrPart::Str(text) => Some((*text).to_owned()),
        StrPart::Char(letter) => Some(letter.to_string()),
        StrPart::Term(_) => None,
    });
    pieces.collect()
}

fn asks_for_tombstone(options: &ParsedTerm<'_>) -> bool {
    let is_asked = |(key, value): &(ParsedTerm<'_>, Option<ParsedTerm<'_>>)| {
        literal(key).as_deref() == Some("tombstone") && matches!(value, Some(Term::Call("true", _)))
    };
    matches!(options, Term::Obj(entries) if entries.iter().any(is_asked))
}
