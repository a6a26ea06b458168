//! Suggests the name that a user may have meant, by Levenshtein distance.

/// Longer names are not compared: the work is bounded whatever a client sends.
const COMPARED_BYTES_MAX: usize = 64;

/// The known name closest to `name`, if any is similar. Ignores case and treats `-`, `_` and `.` as equal.
pub fn closest<'a>(name: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    if name.len() > COMPARED_BYTES_MAX {
        return None;
    }
    let plain = |name: &str| name.trim().to_ascii_lowercase().replace(['-', '.'], "_");
    let wanted = plain(name);
    let tolerated = (wanted.len() / 3).max(2);
    let tolerated = tolerated.min(wanted.len().saturating_sub(1));
    let distances = known.into_iter();
    let distances = distances.map(|known| (distance(&wanted, &plain(known)), known));
    let (distance, known) = distances.min()?;
    (distance <= tolerated).then_some(known)
}

/// The Levenshtein distance in bytes.
pub fn distance(left: &str, right: &str) -> usize {
    let mut previous: Vec<usize> = (0..=right.len()).collect();
    for (row, left_byte) in left.bytes().enumerate() {
        let mut beside = row + 1;
        let mut current = vec![beside];
        let above = previous.iter().zip(previous.iter().skip(1));
        for (right_byte, (diagonal, above)) in right.bytes().zip(above) {
            let replaced = diagonal + usize::from(left_byte != right_byte);
            beside = replaced.min(above + 1).min(beside + 1);
            current.push(beside);
        }
        previous = current;
    }
    previous.last().copied().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typing_error_finds_the_name_meant() {
        let closest = |name| closest(name, ["grpc", "log_level", "retention.ms", "id"]);
        assert_eq!(closest("gprc"), Some("grpc"));
        assert_eq!(closest("Log-Levl"), Some("log_level"));
        assert_eq!(closest("RETENSION_MS"), Some("retention.ms"));
        assert_eq!(["x", "colour"].map(closest), [None, None]);
        assert_eq!(closest(&"x".repeat(1 << 20)), None);
    }

    #[test]
    fn a_distance_counts_single_edits() {
        assert_eq!(distance("", "abc"), 3);
        assert_eq!(distance("kitten", "sitting"), 3);
        assert_eq!(distance("same", "same"), 0);
    }
}
