//! Runs generated programs on generated records, here and in jq 1.8, and compares their outputs.
//!
//! | variable | meaning |
//! |---|---|
//! | `STRAND_JQ` | the jq to run, if it is not the one on the path |
//! | `STRAND_JQ_SEED` | the seed of the first batch of programs; each further batch has the next |
//! | `STRAND_JQ_SECONDS` | for how long to run batches, instead of a few |
//! | `STRAND_JQ_KIND` | the kind of term, in the `.txt` files, from which programs are drawn |
//! | `STRAND_JQ_PROGRAMS` | a file with a program in each line, to run instead of the examples |

#![allow(clippy::expect_used, clippy::unwrap_used)]

mod grammar;
mod reference;

use std::cell::Cell;
use std::time::{Duration, Instant};

use formats::{Val, json};
use jaq_std::ValT;
use rand::SeedableRng;
use rand::rngs::StdRng;

use self::grammar::{Expansion, ProgramGrammar};
use self::reference::ReferenceJq;
use super::{JqProgram, numbers};
use crate::PlainRecord;

const BATCHES: u64 = 10;
const PROGRAMS_PER_BATCH: usize = 200;
/// Compiling the library takes longer than running a program.
const PROGRAMS_PER_COMPILATION: usize = 40;
const RECORDS_PER_BATCH: usize = 5;
const DIFFERENCES_MAX: usize = 15;

thread_local! {
    /// Whether the present run has called [`super::exceeds_jq`].
    pub(super) static EXCEEDS_JQ: Cell<bool> = const { Cell::new(false) };
}

#[test]
#[ignore = "long"]
fn generated_programs_have_the_outputs_of_jq() {
    let Some(jq) = ReferenceJq::find() else {
        return;
    };
    let grammar = ProgramGrammar::read();
    let kind = setting("KIND").unwrap_or_else(|| "any".to_owned());
    let first_seed = setting("SEED").map_or(1, |it| it.parse().unwrap());
    let duration = setting("SECONDS").map(|it| Duration::from_secs(it.parse().unwrap()));
    let (start, mut counts, mut differences) = (Instant::now(), CaseCounts::default(), 0);
    let mut seed: u64 = first_seed;
    while duration.map_or(seed < first_seed + BATCHES, |it| start.elapsed() < it)
        && differences < DIFFERENCES_MAX
    {
        let random = &mut StdRng::seed_from_u64(seed);
        let records = [(); RECORDS_PER_BATCH].map(|()| grammar.expand("json_record", 3, random));
        let records = records.map(|it| it.to_string());
        let programs: Vec<_> = (0..PROGRAMS_PER_BATCH)
            .map(|index| grammar.expand(&kind, 1 + index % 4, random))
            .collect();
        let texts: Vec<_> = programs.iter().map(Expansion::to_string).collect();
        for found in compare(&jq, &texts, &records, &mut counts) {
            let program = programs[found.index].clone();
            println!("seed {seed}: {}", shrink(&jq, &grammar, program, found));
            differences += 1;
        }
        seed += 1;
    }
    println!("seeds {first_seed}..{seed}: {counts:?}");
    assert_eq!(differences, 0);
    assert!(counts.same > 20 * (counts.exceeding_jq + counts.not_run_by_jq));
}

#[test]
fn common_programs_have_the_outputs_of_jq() {
    let Some(jq) = ReferenceJq::find() else {
        return;
    };
    let grammar = ProgramGrammar::read();
    let programs = setting("PROGRAMS").map_or(grammar.texts("example"), |path| {
        let text = std::fs::read_to_string(path).unwrap();
        text.lines().map(str::to_owned).collect()
    });
    let (records, mut counts) = (grammar.texts("example_record"), CaseCounts::default());
    for batch in programs.chunks(PROGRAMS_PER_BATCH) {
        for found in compare(&jq, batch, &records, &mut counts) {
            println!("{found}");
        }
    }
    println!("{counts:?}");
    assert_eq!(counts.same, programs.len() * records.len());
}

/// A case is one program on one record.
#[derive(Debug, Default)]
struct CaseCounts {
    same: usize,
    /// Of the same ones.
    ending_in_an_error: usize,
    /// The outputs differ, and ours come from something that we do better on purpose.
    exceeding_jq: usize,
    /// jq has refused the program, or has crashed.
    not_run_by_jq: usize,
    different: usize,
}

struct CaseResult {
    output: String,
    exceeds_jq: bool,
}

struct JqDifference {
    /// Of the program.
    index: usize,
    program: String,
    record: String,
    ours: String,
    theirs: String,
}

impl std::fmt::Display for JqDifference {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        writeln!(out, "{}\n  on   {}", self.program, self.record)?;
        write!(
            out,
            "  ours {:.300}\n  jq's {:.300}",
            self.ours, self.theirs
        )
    }
}

fn setting(name: &str) -> Option<String> {
    std::env::var(format!("STRAND_JQ_{name}")).ok()
}

/// A program with one output, which lists the outputs of `program` and its error. The texts of errors may differ.
fn observed(program: &str) -> String {
    format!(
        r#". as $r | 1 as $x | "a" as $y | def f: .;
        [try (label $out | ({program}) | [.]) catch {{error: (if type == "string" then "" end)}}]"#
    )
}

/// The first difference of each program.
fn compare(
    jq: &ReferenceJq,
    programs: &[String],
    records: &[String],
    counts: &mut CaseCounts,
) -> Vec<JqDifference> {
    let texts: Vec<_> = programs.iter().map(|it| observed(it)).collect();
    let references = jq.run(&texts, records).into_iter().enumerate();
    // jq's limits keep out the programs that would not end here either.
    let references: Vec<_> = references
        .filter_map(|(index, outputs)| Some((index, outputs?)))
        .collect();
    counts.not_run_by_jq += (programs.len() - references.len()) * records.len();
    let texts: Vec<_> = references.iter().map(|(at, _)| &*texts[*at]).collect();
    let results = texts.chunks(PROGRAMS_PER_COMPILATION);
    let results = results.flat_map(|programs| run(programs, records));
    let mut differences = Vec::new();
    for ((index, outputs), results) in references.into_iter().zip(results) {
        for ((record, theirs), result) in records.iter().zip(outputs).zip(results) {
            let ours = result.output;
            if let (Some(ours), Some(wanted)) = (parsed(&ours), parsed(&theirs))
                && is_same(&ours, &wanted)
            {
                counts.same += 1;
                counts.ending_in_an_error += usize::from(theirs.ends_with("}]"));
            } else if result.exceeds_jq {
                counts.exceeding_jq += 1;
            } else {
                counts.different += 1;
                differences.push(JqDifference {
                    index,
                    program: programs[index].clone(),
                    record: record.clone(),
                    ours,
                    theirs,
                });
                break;
            }
        }
    }
    differences
}

/// For each observed program, its result for each record.
fn run(programs: &[&str], records: &[String]) -> Vec<Vec<CaseResult>> {
    let compiled = match JqProgram::compile(&format!("({})", programs.join("), ("))) {
        Ok(compiled) => compiled,
        Err(refusal) if programs.len() == 1 => {
            let refused = |_| CaseResult {
                output: format!("refused: {refusal}"),
                exceeds_jq: false,
            };
            return vec![records.iter().map(refused).collect()];
        }
        Err(_) => return programs.chunks(1).flat_map(|it| run(it, records)).collect(),
    };
    let mut all: Vec<_> = programs.iter().map(|_| Vec::new()).collect();
    for record in records {
        let plain = PlainRecord::default();
        let outputs = compiled.run(parsed(record).expect(record), &plain, None);
        for (output, results) in outputs.zip(&mut all) {
            let text = output.and_then(|it| json::to_text(&numbers::as_printed(it)));
            results.push(CaseResult {
                output: text.unwrap_or_else(|error| format!("failed: {error}")),
                exceeds_jq: EXCEEDS_JQ.take(),
            });
        }
    }
    assert!(all.iter().all(|it| it.len() == records.len()));
    all
}

fn parsed(text: &str) -> Option<Val> {
    json::parse(&text.to_owned().into()).ok()
}

/// The order of fields counts, and the spelling of a number does not: `tojson` in a program shows that.
fn is_same(ours: &Val, theirs: &Val) -> bool {
    match (ours, theirs) {
        (Val::Num(_), Val::Num(_)) => ours.as_f64() == theirs.as_f64(),
        (Val::Arr(ours), Val::Arr(theirs)) => {
            let mut pairs = ours.iter().zip(theirs.iter());
            ours.len() == theirs.len() && pairs.all(|(one, other)| is_same(one, other))
        }
        (Val::Obj(ours), Val::Obj(theirs)) => {
            let mut pairs = ours.values().zip(theirs.values());
            ours.keys().eq(theirs.keys()) && pairs.all(|(one, other)| is_same(one, other))
        }
        _ => ours == theirs,
    }
}

/// Simplifies a program for as long as it differs.
fn shrink(
    jq: &ReferenceJq,
    grammar: &ProgramGrammar,
    mut program: Expansion,
    mut difference: JqDifference,
) -> JqDifference {
    loop {
        let mut simpler = grammar.simpler(&program);
        simpler.sort_by_cached_key(|it| it.to_string().len());
        simpler.retain(|it| it.to_string().len() < difference.program.len());
        simpler.truncate(PROGRAMS_PER_BATCH);
        let texts: Vec<_> = simpler.iter().map(Expansion::to_string).collect();
        let record = std::slice::from_ref(&difference.record);
        let found = compare(jq, &texts, record, &mut CaseCounts::default());
        let Some(found) = found.into_iter().next() else {
            return difference;
        };
        (program, difference) = (simpler.swap_remove(found.index), found);
    }
}
