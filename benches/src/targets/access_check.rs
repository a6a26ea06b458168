//! The authoriser in this process, without the sessions' caches: 100,000 rules against 10. Also a broker's memory for
//! the rules.

use std::hint::black_box;
use std::net::{IpAddr, Ipv4Addr};
use std::thread;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use metadata::command::FormCluster;
use metadata::limits::RULES_MAX;
use metadata::{
    AccessChange, AccessState, ClusterLimits, ClusterState, Command, UserChange, UserExpectation,
};
use model::ClusterId;
use model::access::{AccessRule, Grantee, Operation, PatternType, Resource, RoleName, UserName};

use super::Setup;
use super::memory::AT_REST;
use crate::closed::{add_rules, start_closed};
use crate::harness::{
    Bound, Figure, Pass, Resident, Rounds, Scratch, SplitMix64, Spread, Subject, alternate,
};
use crate::rules::{numbered_rule, topic_name};

const FEW_RULES: usize = 10;
/// Checks per pass, each of a random name.
const CHECKS: usize = 200_000;

/// For [`Shape::Spread`]: half are the user's own, half belong to one of its two roles.
const RULES_PER_USER: usize = 10;
const USERS_PER_ROLE: usize = 10;

const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let mut figures = Vec::new();
    for (shape, whose) in [
        (Shape::Spread, "10,000 users and 1,000 roles"),
        (Shape::OneUser, "one user"),
    ] {
        let (many, few) = (
            Policy::new(shape, RULES_MAX)?,
            Policy::new(shape, FEW_RULES)?,
        );
        for (is_allowed, outcome) in [(true, "allowed"), (false, "no rule")] {
            let (of_many, of_few) = (
                many.checks(is_allowed, CHECKS)?,
                few.checks(is_allowed, CHECKS)?,
            );
            let subjects = vec![
                Subject::new("100,000 rules", || many.pass(&of_many, is_allowed)),
                Subject::new("10 rules", || few.pass(&of_few, is_allowed)),
            ];
            let what = format!("uncached check, 100,000 rules of {whose}, {outcome}");
            figures.push(time(&alternate(setup.rounds, subjects)?, what));
        }
    }
    figures.push(memory(setup)?);
    Ok(figures)
}

/// Whom the rules name. Half of them are literal, half prefixed.
#[derive(Clone, Copy)]
enum Shape {
    Spread,
    OneUser,
}

impl Shape {
    /// The number of a user whom a rule allows.
    fn user_of(self, rule: usize) -> usize {
        match self {
            Self::Spread => rule / RULES_PER_USER,
            Self::OneUser => 0,
        }
    }

    fn rule(self, number: usize) -> Result<AccessRule> {
        let user = self.user_of(number);
        let grantee = match self {
            Self::Spread if !number.is_multiple_of(2) => {
                Grantee::Role(role(user / USERS_PER_ROLE)?)
            }
            Self::Spread | Self::OneUser => Grantee::User(user_name(user)?),
        };
        Ok(numbered_rule(number, grantee))
    }
}

/// An access state with the rules of the numbers `0..rules`.
struct Policy {
    shape: Shape,
    rules: usize,
    access: AccessState,
}

impl Policy {
    fn new(shape: Shape, rules: usize) -> Result<Self> {
        let mut state = ClusterState::default();
        state.apply(&Command::FormClosedCluster(FormCluster {
            cluster: ClusterId::from_bytes([1; 16]),
            initial_brokers: 1,
            limits: ClusterLimits::default(),
        }))?;
        for user in 0..=shape.user_of(rules - 1) {
            let mut change = UserChange::new(user_name(user)?, UserExpectation::Missing);
            if let Shape::Spread = shape {
                let first = user / USERS_PER_ROLE;
                change.add_roles = vec![role(first)?, role(first ^ 1)?];
            }
            state.apply(&Command::ChangeAccess(AccessChange::PutUser(change)))?;
        }
        let add = (0..rules).map(|number| shape.rule(number));
        state.apply(&Command::ChangeAccess(AccessChange::UpdateRules {
            add: add.collect::<Result<_>>()?,
            remove: Vec::new(),
        }))?;
        let access = state.access().context("no access state")?.clone();
        Ok(Self {
            shape,
            rules,
            access,
        })
    }

    /// Random users and topics: each allowed by a rule, or matched by none.
    fn checks(&self, is_allowed: bool, count: usize) -> Result<Vec<(UserName, String)>> {
        let mut chance = SplitMix64(1);
        let check = |index: usize| -> Result<_> {
            let number = chance.below(self.rules);
            let rule = self.shape.rule(number)?;
            let topic = match rule.pattern {
                _ if !is_allowed => topic_name(self.rules + index),
                PatternType::Literal => rule.name,
                PatternType::Prefixed => format!("{}.events", rule.name),
            };
            Ok((user_name(self.shape.user_of(number))?, topic))
        };
        (0..count).map(check).collect()
    }

    /// The result counts each check as a batch.
    fn pass(&self, checks: &[(UserName, String)], is_allowed: bool) -> Result<Pass> {
        let (start, access) = (Instant::now(), black_box(&self.access));
        for (user, topic) in checks {
            let resource = Resource::topic(topic);
            let decision = access.decide(Some(user), Some(HOST), Operation::Write, resource);
            ensure!(
                decision.is_allowed() == is_allowed,
                "wrong decision for {user} on {topic}"
            );
        }
        Ok(Pass::since(start, checks.len() as u64))
    }
}

fn user_name(number: usize) -> Result<UserName> {
    Ok(UserName::new(&format!("user-{number}"))?)
}

fn role(number: usize) -> Result<RoleName> {
    Ok(RoleName::new(&format!("role-{number}"))?)
}

fn time(rounds: &Rounds, what: String) -> Figure {
    let nanoseconds = |pass: &Pass| 1e9 / pass.batches_per_second();
    let ratio = rounds.ratio(0, 1, nanoseconds).median;
    Figure::plain("ACL", what, rounds.values(0, nanoseconds), "ns")
        .beside("10 rules", rounds.values(1, nanoseconds))
        .with_bound(Bound::AtMost(1_000.0))
        .with_note(format!(
            "{ratio:.2} x the floor, whose rules stay in the processor's cache"
        ))
}

fn memory(setup: &Setup) -> Result<Figure> {
    let scratch = Scratch::new()?;
    let mebibytes = |rules: usize| -> Result<f64> {
        let data = scratch.path().join(format!("data-{rules}"));
        let broker = start_closed(&setup.broker, &data)?;
        add_rules(&broker, rules)?;
        broker.stop()?;
        let broker = start_closed(&setup.broker, &data)?;
        thread::sleep(AT_REST);
        Ok(Resident::of(broker.process_id())?.anonymous)
    };
    let (many, few) = (mebibytes(RULES_MAX)?, mebibytes(FEW_RULES)?);
    let what = "anonymous memory that 100,000 rules add to a broker";
    let mut figure = Figure::once("ACL", what, many, "MiB").beside("10 rules", Spread::single(few));
    figure.compared = Spread::single(many - few);
    Ok(figure.with_note("after a restart; includes what the allocator keeps from loading them"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_generated_checks_have_the_intended_outcome() {
        for shape in [Shape::Spread, Shape::OneUser] {
            let policy = Policy::new(shape, 300).unwrap();
            for is_allowed in [true, false] {
                let checks = policy.checks(is_allowed, 1_000).unwrap();
                policy.pass(&checks, is_allowed).unwrap();
                assert!(policy.pass(&checks, !is_allowed).is_err());
            }
        }
    }
}
