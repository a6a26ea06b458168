//! Counts, sizes and rates.

use std::fmt::Display;

const SIZE_UNITS: [&str; 7] = ["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];

/// Every digit, in groups of three: `8,812,004`.
pub fn count(number: i64) -> String {
    let digits = number.unsigned_abs().to_string();
    let mut shown = String::from(if number < 0 { "-" } else { "" });
    for (index, digit) in digits.char_indices() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            shown.push(',');
        }
        shown.push(digit);
    }
    shown
}

/// A count with its noun: `1 record`, `12,212 records`.
pub fn counted(number: i64, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", count(number))
}

/// At most `shown_max` of `total` items as part of a sentence: `a, b and c`, `a, b and 7 others`.
pub fn listed(items: impl IntoIterator<Item: Display>, total: i64, shown_max: usize) -> String {
    let items = items.into_iter().take(shown_max);
    let mut items: Vec<_> = items.map(|item| item.to_string()).collect();
    let others = total - items.len() as i64;
    if others > 0 {
        items.push(counted(others, "other"));
    }
    match items.pop() {
        Some(last) if !items.is_empty() => format!("{} and {last}", items.join(", ")),
        last => last.unwrap_or_default(),
    }
}

/// Bytes in powers of 1,024: `318 B`, `34.1 GiB`, `212 GiB`.
pub fn size(bytes: i64) -> String {
    let (mut amount, mut unit) = (bytes as f64, 0);
    while amount >= 1023.5 && unit + 1 < SIZE_UNITS.len() {
        (amount, unit) = (amount / 1024.0, unit + 1);
    }
    let shown = format!("{amount:.*}", usize::from(amount < 99.95));
    format!("{} {}", shown.trim_end_matches(".0"), SIZE_UNITS[unit])
}

/// Bytes per second: `14.4 MiB/s`.
pub fn byte_rate(bytes: f64) -> String {
    format!("{}/s", size(bytes.ceil() as i64))
}

/// Events per second, without the unit: `0`, `< 0.1`, `0.4`, `11,204`.
pub fn rate(events: f64) -> String {
    match events {
        ..=0.0 => "0".to_owned(),
        ..0.05 => "< 0.1".to_owned(),
        ..9.95 => format!("{events:.1}").trim_end_matches(".0").to_owned(),
        _ => count(events.round() as i64),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_keeps_every_digit() {
        assert_eq!(count(0), "0");
        assert_eq!(count(-1000), "-1,000");
        assert_eq!(count(i64::MAX), "9,223,372,036,854,775,807");
        assert_eq!(counted(1, "record"), "1 record");
    }

    #[test]
    fn sizes_and_rates_round_without_becoming_zero() {
        let sizes = [0, 100, 1023, 1024, 35_000, 1_048_500, i64::MAX].map(size);
        let expected = [
            "0 B", "100 B", "1023 B", "1 KiB", "34.2 KiB", "1 MiB", "8 EiB",
        ];
        assert_eq!(sizes, expected);
        let rates = [0.0, 0.01, 0.44, 3.0, 11_204.4].map(rate);
        assert_eq!(rates, ["0", "< 0.1", "0.4", "3", "11,204"]);
    }

    #[test]
    fn a_list_counts_what_it_leaves_out() {
        assert_eq!(listed(["a"], 1, 3), "a");
        assert_eq!(listed(["a", "b", "c"], 3, 3), "a, b and c");
        assert_eq!(listed(["a", "b", "c"], 9, 2), "a, b and 7 others");
    }
}
