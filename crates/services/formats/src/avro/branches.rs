//! Chooses the branch of a union for a value. The first of these that fits is written:
//!
//! 1. the branch in which the value was read, also if it is an object that a program has changed;
//! 2. the branch that its field had, if that holds the new value;
//! 3. the first of the branches that change the value least;
//! 4. the branch that the value names, as in `{"long": 7}`.

use apache_avro::Schema;
use apache_avro::schema::UnionSchema;
use jaq_json::{Num, Val};

use super::normalize::split_name;
use super::type_name;
use super::write::{AvroChange, AvroSpelling, AvroWriter};
use crate::json::as_str;
use crate::marks::BranchName;
use crate::{Misfit, scalar};

/// A branch that holds the value, though another may hold it better.
struct FittingBranch<'a> {
    rank: BranchRank,
    name: &'a str,
    bytes: Vec<u8>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct BranchRank {
    change: AvroChange,
    /// Whether an integer would become a float, or `2.0` an integer.
    converts_number: bool,
}

const BEST_RANK: BranchRank = BranchRank {
    change: AvroChange::Unchanged,
    converts_number: false,
};

/// Whether a union has two branches besides null.
pub(super) fn has_choice(union: &UnionSchema) -> bool {
    !matches!(
        union.variants(),
        [] | [_] | [Schema::Null, _] | [_, Schema::Null]
    )
}

/// As Avro's JSON encoding names it.
pub(super) fn branch_name(branch: &Schema) -> &str {
    branch.name().map_or(type_name(branch), AsRef::as_ref)
}

impl AvroWriter<'_> {
    pub(super) fn union(
        &mut self,
        union: &UnionSchema,
        value: &Val,
        former: Option<&BranchName>,
    ) -> Result<AvroChange, Misfit> {
        let wrapped = wrapped(union, value).filter(|_| self.spelling != AvroSpelling::Default);
        let write_wrapped = |writer: &mut Self, (index, inner)| {
            let written = writer.branch(union, index, inner);
            written.map(|_| AvroChange::Respelled)
        };
        if let (AvroSpelling::Standard, Some(wrapped)) = (self.spelling, wrapped) {
            return write_wrapped(self, wrapped);
        }
        let only = (union.variants().iter()).position(|it| may_hold(it, value));
        let written = match only.filter(|_| !has_choice(union)) {
            Some(index) => self.branch(union, index, value),
            None => self.best_branch(union, value, former),
        };
        match (written, wrapped) {
            (Err(_), Some(wrapped)) => write_wrapped(self, wrapped),
            (written, _) => written,
        }
    }

    fn best_branch(
        &mut self,
        union: &UnionSchema,
        value: &Val,
        former: Option<&BranchName>,
    ) -> Result<AvroChange, Misfit> {
        let branches = union.variants();
        let index_of =
            |name: &BranchName| branches.iter().position(|it| branch_name(it) == &**name);
        let own = self.marks.and_then(|it| index_of(it.branch_of(value)?));
        let former = former.and_then(index_of).filter(|it| Some(*it) != own);
        let others = (0..branches.len()).filter(|it| ![own, former].contains(&Some(*it)));
        // A program may have built this object from one whose branch is not the first that fits.
        let object_branches = (self.marks.map(|it| &it.object_branches))
            .filter(|it| !it.is_empty() && matches!(value, Val::Obj(_)));
        let (start, mut fitting, mut misfits) = (self.out.len(), Vec::new(), Vec::new());
        let all = own.into_iter().chain(former).chain(others);
        for index in all.filter(|it| may_hold(&branches[*it], value)) {
            let is_kept = own == Some(index) || self.spelling == AvroSpelling::Default;
            let was_comparing = self.is_comparing;
            self.is_comparing |= !is_kept;
            let written = self.branch(union, index, value);
            self.is_comparing = was_comparing;
            let Ok(change) = written.map_err(|it| misfits.push(it)) else {
                continue;
            };
            let rank = BranchRank {
                change,
                converts_number: converts_number(&branches[index], value),
            };
            if is_kept
                || (former == Some(index) && change <= AvroChange::Narrowed)
                || (rank == BEST_RANK && object_branches.is_none())
            {
                return Ok(change);
            }
            fitting.push(FittingBranch {
                rank,
                name: branch_name(&branches[index]),
                bytes: self.out.split_off(start),
            });
        }
        fitting.sort_by_key(|it| it.rank);
        let is_amount = matches!(value, Val::Num(_))
            && (branches.iter()).any(|it| matches!(self.schema.resolved(it), Schema::Decimal(_)));
        fitting.retain(|it| !is_amount || it.rank.change < AvroChange::Rounded);
        let Some((best, others)) = fitting.split_first() else {
            return Err(self.closest(union, value, misfits));
        };
        let mut rivals = others.iter().filter(|it| it.rank == best.rank);
        if let Some(rival) =
            rivals.find(|it| object_branches.is_some_and(|all| all.contains(it.name)))
        {
            return Err(Misfit::new(format!(
                "the new object fits the union's branches `{0}` and `{1}`; change the input's object instead, or name the branch, as in {{\"{1}\": {{…}}}}",
                best.name, rival.name
            )));
        }
        self.out.extend(&best.bytes);
        Ok(best.rank.change)
    }

    /// Writes nothing if it fails.
    fn branch(
        &mut self,
        union: &UnionSchema,
        index: usize,
        value: &Val,
    ) -> Result<AvroChange, Misfit> {
        let start = self.out.len();
        self.long(index as i64);
        let written = self.value(&union.variants()[index], value, None);
        written.inspect_err(|_| self.out.truncate(start))
    }

    /// The misfit of the branch that was probably meant.
    fn closest(&self, union: &UnionSchema, value: &Val, misfits: Vec<Misfit>) -> Misfit {
        let is_alone = misfits.len() == 1;
        let closest = (misfits.into_iter()).find(|it| is_alone || !it.path.is_empty());
        closest.unwrap_or_else(|| {
            let branches = union.variants().iter().map(|it| self.schema.resolved(it));
            let names: Vec<_> = branches.map(type_name).collect();
            scalar::expected(&names.join(" or "), value)
        })
    }
}

fn may_hold(branch: &Schema, value: &Val) -> bool {
    matches!(branch, Schema::Null) == matches!(value, Val::Null)
}

fn converts_number(branch: &Schema, value: &Val) -> bool {
    match value {
        Val::Num(Num::Int(_) | Num::BigInt(_)) => matches!(branch, Schema::Float | Schema::Double),
        Val::Num(_) => matches!(type_name(branch), "int" | "long"),
        _ => false,
    }
}

/// The index of the branch that an object's only field names, and that field's value.
fn wrapped<'a>(union: &UnionSchema, value: &'a Val) -> Option<(usize, &'a Val)> {
    let Val::Obj(fields) = value else {
        return None;
    };
    let (name, inner) = fields.first().filter(|_| fields.len() == 1)?;
    let (name, branches) = (as_str(name).ok()?, union.variants());
    let by_short_name = || {
        let mut names = branches.iter().map(Schema::name);
        names.position(|it| it.is_some_and(|it| split_name(it.as_ref()).1 == name))
    };
    let index = branches.iter().position(|it| branch_name(it) == name);
    Some((index.or_else(by_short_name)?, inner))
}
