//! Chooses the schema of a changed Avro or Protobuf value: the input's if the program's outputs may fit it, else a derived one.
//!
//! The choice depends only on the program and the input's schema, so every lane makes the same.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::rc::Rc;

use formats::shape::{ShapeKind, ValueShape};
use formats::{CompiledSchema, InputSchema, Misfit, SchemaSource, Val};

use super::record::RecordFailure;
use crate::context::{FramingSchema, JobContext};
use crate::{
    DerivedLookup, DerivedSchema, DerivedVersions, FailureStage, TransformObstacle, TransformPlan,
    jq,
};

/// The versions on either side of a record's own whose derived schemas give it its place in the destination's subject.
const NEIGHBOURS_MAX: usize = 16;
const REMEDY: &str = "use --output json, or --output subject:NAME";

/// What follows from a program and one schema of its inputs.
pub(crate) enum Derivation {
    /// The outputs have the input's schema.
    Same { is_shape_known: bool },
    Derived {
        schema: Result<DerivedSchema, Misfit>,
        /// An output without any of these is made from a row that is `null`.
        certain_fields: Vec<Val>,
        shape: ValueShape,
    },
}

pub(super) enum OutputSchema {
    Input,
    Derived(FramingSchema),
    /// The output stands for a deleted row.
    Tombstone,
}

/// The derivations that a job has needed.
pub(super) struct DerivedOutputs<'a> {
    plan: &'a TransformPlan,
    /// By the id of the input's schema.
    inputs: BTreeMap<u32, Vec<DerivedInput>>,
}

struct DerivedInput {
    /// Of a Protobuf message.
    indexes: Vec<usize>,
    derivation: Rc<Derivation>,
    /// By destination.
    registered: BTreeMap<usize, Result<FramingSchema, Misfit>>,
}

impl Derivation {
    pub(crate) fn new(
        program: &str,
        input: &CompiledSchema,
        indexes: &[usize],
    ) -> Result<Self, Misfit> {
        let Some(input) = InputSchema::of(input, indexes) else {
            return Ok(Self::Same {
                is_shape_known: true,
            });
        };
        let shape = jq::shapes::output_shape(program, &input.outline, &input.root)?;
        if input.outline.may_fit(&shape, &input.root) {
            let is_shape_known = shape.kind != ShapeKind::Unknown;
            return Ok(Self::Same { is_shape_known });
        }
        let schema = input.derive(&shape).and_then(|source| {
            let forms = CompiledSchema::new(&source)?.forms(&source.text)?;
            let (text, normalized) = (forms.text.into(), forms.normalized);
            Ok(DerivedSchema {
                source: SchemaSource { text, ..source },
                normalized,
            })
        });
        let certain_fields = input.outline.certain_fields(&shape).into_iter();
        Ok(Self::Derived {
            schema: schema.map_err(|it| Misfit {
                reason: format!(
                    "no schema follows from the input's: {}; or {REMEDY}",
                    it.reason
                ),
                ..it
            }),
            certain_fields: certain_fields.map(Val::utf8_str).collect(),
            shape,
        })
    }

    /// The size of what it keeps.
    pub(crate) fn bytes(&self) -> usize {
        self.schema().map_or(0, |it| it.normalized.len())
    }

    fn schema(&self) -> Option<&DerivedSchema> {
        match self {
            Self::Derived { schema, .. } => schema.as_ref().ok(),
            Self::Same { .. } => None,
        }
    }
}

impl<'a> DerivedOutputs<'a> {
    pub(super) fn new(plan: &'a TransformPlan) -> Self {
        Self {
            plan,
            inputs: BTreeMap::new(),
        }
    }

    /// How to write `value`, which the program has made from a value of `input`, to the destination `to`.
    pub(super) fn choose(
        &mut self,
        input: &FramingSchema,
        value: &Val,
        to: usize,
        context: &mut JobContext<'_>,
    ) -> Result<OutputSchema, RecordFailure> {
        let (plan, known) = (self.plan, self.inputs.entry(input.id).or_default());
        let index = match known.iter().position(|it| it.indexes == input.indexes) {
            Some(index) => index,
            None => {
                let derivation = context.derivation(&plan.program, input.id, &input.indexes);
                known.push(DerivedInput {
                    indexes: input.indexes.clone(),
                    derivation: derivation.map_err(at_output)?,
                    registered: BTreeMap::new(),
                });
                known.len() - 1
            }
        };
        let DerivedInput {
            derivation,
            registered,
            ..
        } = &mut known[index];
        let Derivation::Derived {
            schema,
            certain_fields,
            shape,
        } = &**derivation
        else {
            return Ok(OutputSchema::Input);
        };
        let schema = schema.as_ref().map_err(|it| at_output(it.clone()))?;
        if plan.destinations[to].is_intake {
            return Err(at_output(Misfit::new(format!(
                "the output does not fit the input's schema, and a queue has no subject for another; {REMEDY}"
            ))));
        } else if is_deleted(value, certain_fields) {
            return Ok(OutputSchema::Tombstone);
        }
        shape.check_exact(value).map_err(at_output)?;
        if let Entry::Vacant(unknown) = registered.entry(to) {
            let framing = match context.directory.find_derived(to, schema) {
                Ok(DerivedLookup::Found(id)) => context.framing(id, ""),
                Ok(DerivedLookup::Missing(ids)) => {
                    let versions = with_neighbours(schema, input, &ids, &plan.program, context);
                    return Err(RecordFailure::Unregistered(TransformObstacle::Underived(
                        to, versions,
                    )));
                }
                Err(reason) => Err(Misfit::new(reason)),
            };
            unknown.insert(framing);
        }
        (registered[&to].clone())
            .map(OutputSchema::Derived)
            .map_err(at_output)
    }

    /// Adds a remedy to the reason why an output does not fit the schema that was chosen for it.
    pub(super) fn explain(&self, input: &FramingSchema, mut misfit: Misfit) -> Misfit {
        let mut known = self.inputs.get(&input.id).into_iter().flatten();
        match known
            .find(|it| it.indexes == input.indexes)
            .map(|it| &*it.derivation)
        {
            Some(Derivation::Same {
                is_shape_known: false,
            }) => {
                misfit.reason += &format!(
                    "; the fields of the outputs do not follow from the program, so they keep the input's schema; name them, or {REMEDY}"
                );
            }
            Some(Derivation::Derived { .. }) => {
                misfit.reason +=
                    "; this is the schema that follows from the program and the input's";
            }
            _ => {}
        }
        misfit
    }
}

/// jq makes an object of `null` if a program assigns a field, as in `.after | .email |= hash`.
fn is_deleted(value: &Val, certain_fields: &[Val]) -> bool {
    match value {
        Val::Null => true,
        Val::Obj(fields) if !certain_fields.is_empty() => {
            (certain_fields.iter()).all(|name| matches!(fields.get(name), None | Some(Val::Null)))
        }
        _ => false,
    }
}

/// `ids` are those of the source's subject. A version from which no schema follows is left out.
fn with_neighbours(
    schema: &DerivedSchema,
    input: &FramingSchema,
    ids: &[u32],
    program: &str,
    context: &mut JobContext<'_>,
) -> DerivedVersions {
    let (earlier, later) = match ids.iter().rposition(|id| *id == input.id) {
        Some(own) => (
            &ids[own.saturating_sub(NEIGHBOURS_MAX)..own],
            &ids[own + 1..],
        ),
        None => Default::default(),
    };
    let mut derive = |id: &u32| {
        context
            .derivation(program, *id, &input.indexes)
            .ok()?
            .schema()
            .cloned()
    };
    let mut schemas: Vec<_> = earlier.iter().filter_map(&mut derive).collect();
    let needed = schemas.len();
    schemas.push(schema.clone());
    schemas.extend(later.iter().take(NEIGHBOURS_MAX).filter_map(derive));
    DerivedVersions { schemas, needed }
}

fn at_output(misfit: Misfit) -> RecordFailure {
    RecordFailure::At(FailureStage::Output, misfit)
}

#[cfg(test)]
mod tests;
