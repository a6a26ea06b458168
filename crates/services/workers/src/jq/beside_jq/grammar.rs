//! Draws programs and records from the templates of the `.txt` files beside this one.
//!
//! A line is `KIND: TEMPLATE`. A kind between backticks in a template stands for any template of that kind, in
//! parentheses unless the kind begins with `_` or `json_`.

use std::collections::BTreeMap;
use std::fmt;

use rand::Rng;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;

/// The kinds whose terms are programs by themselves.
const WHOLE: [&str; 7] = ["any", "num", "str", "bool", "arr", "obj", "path"];

pub(super) struct ProgramGrammar {
    templates: BTreeMap<String, Vec<String>>,
}

/// A template with a term for each of its holes.
#[derive(Clone)]
pub(super) struct Expansion {
    kind: String,
    template: String,
    holes: Vec<Expansion>,
}

impl ProgramGrammar {
    pub(super) fn read() -> Self {
        let mut templates = BTreeMap::<_, Vec<_>>::new();
        for name in ["language", "library", "examples"] {
            let path = format!("{}/src/jq/beside_jq/{name}.txt", env!("CARGO_MANIFEST_DIR"));
            for line in std::fs::read_to_string(&path).expect(&path).lines() {
                if !line.is_empty() && !line.starts_with('#') {
                    let (kind, template) = line.split_once(':').expect(line);
                    let template = template.strip_prefix(' ').unwrap_or(template);
                    let all = templates.entry(kind.to_owned()).or_default();
                    all.push(template.to_owned());
                }
            }
        }
        Self { templates }
    }

    pub(super) fn texts(&self, kind: &str) -> Vec<String> {
        self.templates[kind].clone()
    }

    /// Below `depth` levels it takes templates without holes, where a kind has any.
    pub(super) fn expand(&self, kind: &str, depth: usize, random: &mut StdRng) -> Expansion {
        let leaves: Vec<_> = self.leaves(kind).collect();
        let template = match leaves.choose(random) {
            Some(leaf) if depth == 0 => leaf,
            _ => self.templates[kind].choose(random).unwrap(),
        };
        let holes = template.split('`').skip(1).step_by(2).map(|kind| {
            let depth = depth.saturating_sub(if random.random_bool(0.3) { 2 } else { 1 });
            self.expand(kind, depth, random)
        });
        Expansion {
            kind: kind.to_owned(),
            holes: holes.collect(),
            template: template.clone(),
        }
    }

    /// The terms in which one part is replaced by a part of it, or by the first leaves of its kind.
    pub(super) fn simpler(&self, term: &Expansion) -> Vec<Expansion> {
        let is_whole = |term: &Expansion| WHOLE.contains(&&*term.kind);
        let fits = |part: &&Expansion| part.kind == term.kind || is_whole(part) && is_whole(term);
        let mut all: Vec<_> = term.holes.iter().filter(fits).cloned().collect();
        all.extend(self.leaves(&term.kind).take(2).map(|leaf| Expansion {
            kind: term.kind.clone(),
            template: leaf.clone(),
            holes: Vec::new(),
        }));
        for (index, hole) in term.holes.iter().enumerate() {
            all.extend(self.simpler(hole).into_iter().map(|simpler| {
                let mut term = term.clone();
                term.holes[index] = simpler;
                term
            }));
        }
        all
    }

    fn leaves(&self, kind: &str) -> impl Iterator<Item = &String> {
        let all = self.templates.get(kind).expect(kind);
        all.iter().filter(|it| !it.contains('`'))
    }
}

impl fmt::Display for Expansion {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut holes = self.holes.iter();
        for text in self.template.split('`').step_by(2) {
            out.write_str(text)?;
            match holes.next() {
                Some(hole) if hole.kind.starts_with('_') || hole.kind.starts_with("json_") => {
                    write!(out, "{hole}")?;
                }
                Some(hole) => write!(out, "({hole})")?,
                None => {}
            }
        }
        Ok(())
    }
}
