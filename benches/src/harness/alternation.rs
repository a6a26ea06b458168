//! Alternates passes (A B, B A, A B …), so that drift in the machine's speed affects all subjects equally.

use anyhow::{Context, Result};

use super::metric::Metric;
use super::statistics::Spread;
use super::{Figure, Pass};

/// A median latency above this can only come from queueing.
const QUEUED_MICROSECONDS: f64 = 100_000.0;

/// One of the things being compared. Each turn yields one pass, or one per load.
pub(crate) struct Subject<'a, T = Pass> {
    name: &'static str,
    pass: Box<dyn FnMut() -> Result<T> + 'a>,
}

impl<'a, T> Subject<'a, T> {
    pub(crate) fn new(name: &'static str, pass: impl FnMut() -> Result<T> + 'a) -> Self {
        Self {
            name,
            pass: Box::new(pass),
        }
    }
}

/// The index of the subject that others are compared with, and its description.
pub(crate) type Floor = (usize, &'static str);

/// Passes indexed by subject, in the order given, and then by round.
pub(crate) struct Rounds(Vec<Vec<Pass>>);

/// Runs `rounds` rounds of one pass per subject, reversing the order each round. An additional first round warms files
/// and caches and is discarded.
pub(crate) fn alternate(rounds: usize, subjects: Vec<Subject<'_>>) -> Result<Rounds> {
    let mut passes = take_turns(rounds + 1, subjects, Pass::summary)?;
    for its in &mut passes {
        its.remove(0);
    }
    Ok(Rounds(passes))
}

/// Like `alternate` without the discarded round, for subjects that warm themselves up. Returns the results by subject.
pub(crate) fn take_turns<T>(
    rounds: usize,
    mut subjects: Vec<Subject<'_, T>>,
    summary: impl Fn(&T) -> String,
) -> Result<Vec<Vec<T>>> {
    let mut taken: Vec<Vec<T>> = subjects.iter().map(|_| Vec::new()).collect();
    for round in 0..rounds {
        for turn in order(subjects.len(), round) {
            let subject = &mut subjects[turn];
            let pass = (subject.pass)().with_context(|| format!("measuring {}", subject.name))?;
            eprintln!("  round {round}: {:<40} {}", subject.name, summary(&pass));
            taken[turn].push(pass);
        }
    }
    Ok(taken)
}

/// The order of the subjects' turns in one round.
fn order(subjects: usize, round: usize) -> Vec<usize> {
    if round.is_multiple_of(2) {
        (0..subjects).rev().collect()
    } else {
        (0..subjects).collect()
    }
}

impl Rounds {
    /// Wraps passes indexed by subject and then by round.
    pub(crate) fn new(passes: Vec<Vec<Pass>>) -> Self {
        Self(passes)
    }

    /// A subject's figure, without a floor.
    pub(crate) fn alone(
        &self,
        target: &'static str,
        what: impl Into<String>,
        metric: Metric,
        subject: usize,
    ) -> Figure {
        Figure::plain(target, what, self.values(subject, metric.of), metric.unit)
    }

    /// A subject's figure, and its ratio to a floor.
    pub(crate) fn compared(
        &self,
        target: &'static str,
        what: impl Into<String>,
        metric: Metric,
        subject: usize,
        (floor, floor_is): Floor,
    ) -> Figure {
        let ratio = self.ratio(subject, floor, metric.of);
        let figure = self.alone(target, what, metric, subject);
        figure.over(floor_is, self.values(floor, metric.of), ratio)
    }

    /// A subject's value in every round.
    pub(crate) fn values(&self, subject: usize, figure: impl Fn(&Pass) -> f64) -> Spread {
        Spread::of(self.0[subject].iter().map(figure).collect())
    }

    /// `a` divided by `b`, round by round.
    pub(crate) fn ratio(&self, a: usize, b: usize, figure: impl Fn(&Pass) -> f64) -> Spread {
        self.paired(a, b, |a, b| figure(a) / figure(b))
    }

    /// `a` minus `b`, round by round.
    pub(crate) fn difference(&self, a: usize, b: usize, figure: impl Fn(&Pass) -> f64) -> Spread {
        self.paired(a, b, |a, b| figure(a) - figure(b))
    }

    /// Whether a subject fell behind a fixed rate. Its latencies then reflect a growing queue and are no basis for
    /// comparison.
    pub(crate) fn fell_behind(&self, subject: usize) -> bool {
        self.values(subject, Pass::p50).median > QUEUED_MICROSECONDS
    }

    fn paired(&self, a: usize, b: usize, of: impl Fn(&Pass, &Pass) -> f64) -> Spread {
        let pairs = self.0[a].iter().zip(&self.0[b]);
        Spread::of(pairs.map(|(a, b)| of(a, b)).collect())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    #[test]
    fn rounds_alternate_and_the_first_one_is_thrown_away() {
        let turns = RefCell::new(String::new());
        let subject = |name: &'static str, seconds: f64| {
            let turns = &turns;
            Subject::new(name, move || {
                turns.borrow_mut().push_str(name);
                Ok(Pass {
                    seconds,
                    ..Pass::default()
                })
            })
        };
        let rounds = alternate(2, vec![subject("a", 3.0), subject("b", 2.0)]).unwrap();
        assert_eq!(*turns.borrow(), "baabba");
        assert_eq!(rounds.0[0].len(), 2);
        assert_eq!(rounds.ratio(0, 1, |pass| pass.seconds).median, 1.5);
        assert_eq!(rounds.difference(0, 1, |pass| pass.seconds).median, 1.0);
    }

    #[test]
    fn a_failing_pass_names_its_subject() {
        let fails = Subject::<Pass>::new("the subject", || anyhow::bail!("no"));
        let error = alternate(1, vec![fails]).err().unwrap();
        assert_eq!(error.to_string(), "measuring the subject");
    }
}
