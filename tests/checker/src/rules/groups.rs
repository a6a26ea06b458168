//! Rule 15: a consumer group commits only records that it has read, and its commits persist.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use crate::Anomaly;
use crate::facts::Facts;
use crate::history::{Action, Finish, Member, Operation};

/// A group's operations on one partition, each list in invocation order.
#[derive(Default)]
struct Claim<'a> {
    assigned: Vec<(&'a Operation, &'a Member)>,
    commits: Vec<Commit<'a>>,
    /// The results of successful offset fetches.
    found: Vec<(&'a Operation, Option<u64>)>,
}

/// A commit that was not certainly refused.
struct Commit<'a> {
    operation: &'a Operation,
    /// `None` for an operator.
    member: Option<&'a Member>,
    /// `None` deletes what was committed.
    offset: Option<u64>,
}

pub(crate) fn check(facts: &Facts<'_>) -> Vec<Anomaly> {
    let mut found = Vec::new();
    for ((group, partition), claim) in claims(facts.operations) {
        found.extend(claim.owned_twice(group, partition));
        found.extend(claim.not_the_owners(group, partition));
        found.extend(claim.forgotten(group, partition));
        found.extend(claim.passed_over(group, partition, facts));
    }
    found
}

fn claims(operations: &[Operation]) -> BTreeMap<(&str, u32), Claim<'_>> {
    let mut claims: BTreeMap<(&str, u32), Claim<'_>> = BTreeMap::new();
    for operation in operations {
        match &operation.action {
            Action::Assign {
                group,
                partition,
                member,
            } if operation.finish == Finish::Ok => {
                let claim = claims.entry((group, *partition)).or_default();
                claim.assigned.push((operation, member));
            }
            Action::Commit {
                group,
                partition,
                member,
                offset,
            } if operation.finish != Finish::Fail => {
                let claim = claims.entry((group, *partition)).or_default();
                claim.commits.push(Commit {
                    operation,
                    member: member.as_ref(),
                    offset: *offset,
                });
            }
            Action::Committed {
                group,
                partition,
                offset,
            } if operation.finish == Finish::Ok => {
                let claim = claims.entry((group, *partition)).or_default();
                claim.found.push((operation, *offset));
            }
            _ => {}
        }
    }
    claims
}

impl Claim<'_> {
    /// In one generation a partition has one owner.
    fn owned_twice(&self, group: &str, partition: u32) -> Vec<Anomaly> {
        let mut owners: BTreeMap<u32, BTreeSet<&str>> = BTreeMap::new();
        for (_, member) in &self.assigned {
            let owners = owners.entry(member.generation).or_default();
            owners.insert(&member.name);
        }
        let shared = owners.into_iter().filter(|(_, owners)| owners.len() > 1);
        shared
            .map(|(generation, members)| Anomaly::OwnedTwice {
                group: group.to_owned(),
                partition,
                generation,
                members: members.into_iter().map(str::to_owned).collect(),
            })
            .collect()
    }

    /// Only the current owner of a partition may commit.
    fn not_the_owners(&self, group: &str, partition: u32) -> Vec<Anomaly> {
        let judge = |commit: &Commit<'_>| {
            let (at, member) = (commit.operation, commit.member?);
            let known = self.assigned.iter().filter(|(o, _)| o.ended < at.invoked);
            let owner = known.map(|(_, owner)| *owner).max_by_key(|o| o.generation);
            let group = group.to_owned();
            match owner {
                Some(owner) if owner.generation > member.generation => {
                    Some(Anomaly::OutdatedCommit {
                        group,
                        partition,
                        op: at.op,
                        generation: member.generation,
                        newest: owner.generation,
                    })
                }
                Some(owner) if owner.name == member.name => None,
                owner => Some(Anomaly::CommitOfAnother {
                    group,
                    partition,
                    op: at.op,
                    member: member.name.clone(),
                    owner: owner.map(|owner| owner.name.clone()),
                }),
            }
        };
        self.acked().filter_map(judge).collect()
    }

    /// A fetched offset must come from the last commit or a concurrent one. Commits may lower the offset.
    fn forgotten(&self, group: &str, partition: u32) -> Vec<Anomaly> {
        let is_wrong = |(asked, found): &&(&Operation, Option<u64>)| {
            let was_there = self.commits.iter().any(|commit| {
                let began = commit.operation.invoked < asked.ended;
                commit.offset == *found && began && !self.is_over(commit, asked)
            });
            let is_untouched = found.is_none() && self.acked_before(asked).next().is_none();
            !was_there && !is_untouched
        };
        let wrong = self.found.iter().filter(is_wrong);
        wrong
            .map(|(asked, found)| Anomaly::CommitForgotten {
                group: group.to_owned(),
                partition,
                op: asked.op,
                found: *found,
                committed: self.acked_before(asked).last().and_then(|last| last.offset),
            })
            .collect()
    }

    /// Whether another commit certainly superseded this one before `asked` began. An unanswered commit may apply late,
    /// unless its member's generation has ended.
    fn is_over(&self, commit: &Commit<'_>, asked: &Operation) -> bool {
        let generation = |of: &Commit<'_>| of.member.map(|member| member.generation);
        self.acked_before(asked).any(|later| {
            let is_behind = later.operation.invoked > commit.operation.ended;
            let is_fenced = generation(commit).is_some() && generation(later) > generation(commit);
            (commit.operation.finish == Finish::Ok && is_behind) || is_fenced
        })
    }

    /// Members must have read every record from the log start to a member's commit, except those below an operator's
    /// commit.
    fn passed_over(&self, group: &str, partition: u32, facts: &Facts<'_>) -> Vec<Anomaly> {
        let Some(about) = facts.partitions.get(&partition) else {
            return Vec::new();
        };
        let members: HashSet<u32> = self.assigned.iter().map(|(at, _)| at.process).collect();
        let mut found = Vec::new();
        for commit in self.acked().filter(|commit| commit.member.is_some()) {
            let (at, Some(committed)) = (commit.operation, commit.offset) else {
                continue;
            };
            let set = self
                .commits
                .iter()
                .filter(|other| other.member.is_none() && other.operation.invoked < at.ended);
            let done_with = set.filter_map(|set| set.offset).max().unwrap_or(0);
            let earlier = about.polls.iter().filter(|poll| {
                members.contains(&poll.operation.process) && poll.operation.ended <= at.invoked
            });
            let read: HashSet<u64> = earlier
                .flat_map(|poll| poll.seen.records.iter().map(|(offset, _)| *offset))
                .collect();
            let from = about.log_start.max(done_with).min(committed);
            let mut known = about.versions.range(from..committed);
            let missed = known.find(|(offset, _)| !read.contains(offset));
            found.extend(missed.map(|(offset, _)| Anomaly::PassedOver {
                group: group.to_owned(),
                partition,
                op: at.op,
                offset: *offset,
                committed,
            }));
        }
        found
    }

    fn acked_before(&self, asked: &Operation) -> impl Iterator<Item = &Commit<'_>> {
        let invoked = asked.invoked;
        self.acked().filter(move |it| it.operation.ended < invoked)
    }

    fn acked(&self) -> impl Iterator<Item = &Commit<'_>> {
        let commits = self.commits.iter();
        commits.filter(|commit| commit.operation.finish == Finish::Ok)
    }
}
