//! Where transforms copy a topic's records to, so that the erasure of a key can follow them.

use std::time::Duration;

use boxed::boxed;
use model::{Offset, PartitionIndex, TopicName};
use rpc::v1;
use tokio::time::{sleep, timeout};

use crate::TransformService;
use crate::definition::StoredTransform;
use crate::guard::sources_in;

const PROGRESS_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// What one transform writes the records of its source to.
#[derive(Clone, Debug)]
pub struct TransformCopies {
    /// The transform's name; empty if it is deleted, and only its error topic is known.
    pub transform: String,
    /// The names of its error topic and its destinations. They may not exist.
    pub places: Vec<(String, CopyKind)>,
}

/// How a topic or queue holds the records of a transform's source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyKind {
    /// The error topic, with records as they were.
    Errors,
    /// A topic with the source's keys, which no other transform writes to.
    SameKeys,
    /// A topic whose keys the program may have changed.
    OtherKeys,
    /// A topic in which the same key may stand for another transform's record.
    Shared,
    /// A queue or a stream.
    Queue,
}

impl TransformService {
    /// The transforms that read a topic. The catalog must be current.
    pub fn copies_of(&self, source: &TopicName) -> Result<Vec<TransformCopies>, v1::Error> {
        let state = self.registry.catalog.state();
        let all = StoredTransform::all(&state)?;
        let readers = all.iter().filter(|it| it.source.name == source.as_str());
        let copies = readers.map(|transform| {
            let spec = &transform.spec;
            let kind_of = |topic: &String| {
                if all.iter().filter(|it| it.written.contains(topic)).count() > 1 {
                    CopyKind::Shared
                } else if keeps_keys(&spec.program) {
                    CopyKind::SameKeys
                } else {
                    CopyKind::OtherKeys
                }
            };
            // Also with `--on-error pause`, since an earlier version may have kept its errors.
            let mut places = vec![(transform.errors.name.clone(), CopyKind::Errors)];
            places.extend(spec.topics.iter().map(|it| (it.clone(), kind_of(it))));
            places.extend(spec.queues.iter().map(|it| (it.clone(), CopyKind::Queue)));
            TransformCopies {
                transform: spec.name.clone(),
                places,
            }
        });
        let mut former = sources_in(&state);
        former.retain(|errors, of| {
            let is_listed =
                |it: &StoredTransform| it.errors.name == *errors && it.source.name == *of;
            of == source.as_str() && !all.iter().any(is_listed)
        });
        let former = former.into_keys().map(|errors| TransformCopies {
            transform: String::new(),
            places: vec![(errors, CopyKind::Errors)],
        });
        Ok(copies.chain(former).collect())
    }

    /// Waits until a transform can write no more of the source's records below `ends`, nor of its errors: it has passed
    /// them, or does not run. False if that takes longer than `wait_max`.
    #[boxed]
    pub async fn await_passed(
        &self,
        name: &str,
        ends: &[(PartitionIndex, Offset)],
        wait_max: Duration,
    ) -> bool {
        let passing = async {
            while !self.has_passed(name, ends).await {
                sleep(PROGRESS_CHECK_INTERVAL).await;
            }
        };
        timeout(wait_max, passing).await.is_ok()
    }

    async fn has_passed(&self, name: &str, ends: &[(PartitionIndex, Offset)]) -> bool {
        let found = StoredTransform::find(&self.registry.catalog.state(), name);
        let Ok(mut transform) = found else {
            return true;
        };
        if transform.is_paused || transform.failure.is_some() {
            return true;
        }
        let has_errors = self.follow_error_topic(&mut transform).is_ok();
        let sources = ends.iter().map(|(partition, _)| Some(partition.get()));
        let keys: Vec<_> = sources.chain(has_errors.then_some(None)).collect();
        let Ok(positions) = transform.positions(&self.broker, &keys).await else {
            return false;
        };
        let ends = ends.iter().map(|(_, end)| *end);
        let ends = ends.chain([Offset::new(transform.retry_end)]);
        positions.iter().zip(ends).all(|(it, end)| it.next >= end)
    }
}

/// Whether it is evident that a program leaves keys alone: each `emit` has a literal object with only `to` and `headers`.
/// It reads the text, because only workers parse programs.
fn keeps_keys(program: &str) -> bool {
    program.match_indices("emit").all(|(at, name)| {
        let (before, rest) = (&program[..at], &program[at + name.len()..]);
        let is_other_word =
            before.ends_with(char::is_alphabetic) || rest.starts_with(char::is_alphabetic);
        is_other_word || sets_no_key(rest).is_some()
    })
}

/// `None` unless the text begins with such an argument.
fn sets_no_key(call: &str) -> Option<()> {
    let mut rest = call
        .trim_start()
        .strip_prefix('(')?
        .trim_start()
        .strip_prefix('{')?;
    loop {
        let (name, value) = rest.split_once(':')?;
        if !matches!(
            name.trim().trim_matches('"'),
            "to" | "headers" | "tombstone"
        ) {
            return None;
        }
        let end = end_of_value(value)?;
        rest = &value[end + 1..];
        if value[end..].starts_with('}') {
            return rest.trim_start().starts_with(')').then_some(());
        }
    }
}

/// The position of the comma or brace after an object's value. `None` at a comment or an escape, which may hide brackets.
fn end_of_value(text: &str) -> Option<usize> {
    let (mut depth, mut is_in_string) = (0_u32, false);
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'\\' => return None,
            b'"' => is_in_string = !is_in_string,
            _ if is_in_string => {}
            b'#' => return None,
            b',' | b'}' if depth == 0 => return Some(at),
            b'(' | b'[' | b'{' => depth += 1,
            b')' | b']' | b'}' => depth = depth.checked_sub(1)?,
            _ => {}
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::keeps_keys;

    #[test]
    fn only_a_program_that_evidently_sets_no_key_keeps_them() {
        for program in [
            "del(.remittance)",
            r#"emit({to: (if .eu then "eu" else "a,}" end), headers: {key: 1}})"#,
        ] {
            assert!(keeps_keys(program), "{program}");
        }
        for program in [
            "emit({key: ($key | hash)})",
            r#"emit({to: "a", key})"#,
            r#"emit({to: "a"} + .options)"#,
            r#"emit({to: "a"}), emit(.options)"#,
            r#"emit({("k" + "ey"): 1})"#,
        ] {
            assert!(!keeps_keys(program), "{program}");
        }
    }
}
