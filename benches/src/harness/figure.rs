//! A benchmark result, its target and its output formats.

use serde::Serialize;

use super::{Machine, Spread};

/// A target's bound.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Bound {
    /// Smaller is better.
    AtMost(f64),
    /// Larger is better.
    AtLeast(f64),
    /// Shown for comparison; no target.
    None,
}

impl Bound {
    fn is_met(self, value: f64) -> Option<bool> {
        match self {
            Self::AtMost(bound) => Some(value <= bound),
            Self::AtLeast(bound) => Some(value >= bound),
            Self::None => None,
        }
    }
}

/// One measured figure.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Figure {
    /// The target's id, such as `P1`.
    pub(crate) target: &'static str,
    /// Description of the measurement.
    pub(crate) what: String,
    /// The measured value, in `unit`.
    pub(crate) measured: Spread,
    /// The unit of `measured` and `floor`.
    pub(crate) unit: &'static str,
    /// Description of the floor.
    pub(crate) floor_is: &'static str,
    /// The floor, measured in the same rounds.
    pub(crate) floor: Option<Spread>,
    /// The value checked against `bound`: the per-round ratio or difference to the floor, or the measurement itself.
    pub(crate) compared: Spread,
    /// The unit of `compared`; `x` for a ratio.
    pub(crate) compared_unit: &'static str,
    pub(crate) bound: Bound,
    /// The bottleneck, or a hint for interpreting the result.
    pub(crate) note: String,
}

impl Figure {
    /// A figure without a floor or a bound.
    pub(crate) fn plain(
        target: &'static str,
        what: impl Into<String>,
        measured: Spread,
        unit: &'static str,
    ) -> Self {
        Self {
            target,
            what: what.into(),
            measured,
            unit,
            floor_is: "",
            floor: None,
            compared: measured,
            compared_unit: unit,
            bound: Bound::None,
            note: String::new(),
        }
    }

    /// Like `plain`, for a value that is measured once.
    pub(crate) fn once(
        target: &'static str,
        what: impl Into<String>,
        value: f64,
        unit: &'static str,
    ) -> Self {
        Self::plain(target, what, Spread::single(value), unit)
    }

    /// Shows a floor. The bound still applies to the measurement itself.
    pub(crate) fn beside(mut self, floor_is: &'static str, floor: Spread) -> Self {
        (self.floor_is, self.floor) = (floor_is, Some(floor));
        self
    }

    /// Adds a floor, and the ratio to it.
    pub(crate) fn over(mut self, floor_is: &'static str, floor: Spread, ratio: Spread) -> Self {
        (self.compared, self.compared_unit) = (ratio, "x");
        self.beside(floor_is, floor)
    }

    /// Like `over`, for a figure and a floor that are measured once.
    pub(crate) fn over_once(self, floor_is: &'static str, floor: f64) -> Self {
        let ratio = self.measured.median / floor;
        self.over(floor_is, Spread::single(floor), Spread::single(ratio))
    }

    pub(crate) fn with_bound(self, bound: Bound) -> Self {
        Self { bound, ..self }
    }

    pub(crate) fn with_note(mut self, note: impl Into<String>) -> Self {
        self.note = note.into();
        self
    }

    /// Removes the bound if the floor could not sustain the requested rate.
    pub(crate) fn unless_fell_behind(self, floor_fell_behind: bool) -> Self {
        if !floor_fell_behind {
            return self;
        }
        Self {
            bound: Bound::None,
            note: format!("{} fell behind this rate: no comparison", self.floor_is),
            ..self
        }
    }

    fn verdict(&self) -> &'static str {
        match self.bound.is_met(self.compared.median) {
            Some(true) => "met",
            Some(false) => "NOT MET",
            None => "",
        }
    }
}

/// Prints the method and the figures as plain text.
pub(crate) fn print_table(figures: &[Figure], method: Option<&str>) {
    if let Some(method) = method {
        println!("{method}");
    }
    for figure in figures {
        let Figure { target, what, .. } = figure;
        println!("{target:<4} {what}");
        if let Some(floor) = figure.floor {
            let (measured, floor) = (range(figure.measured), range(floor));
            let (unit, is) = (figure.unit, figure.floor_is);
            println!("     {measured} {unit}, floor {floor} {unit} ({is})");
        }
        let (spread, unit) = (figure.compared, figure.compared_unit);
        let bound = match figure.bound {
            Bound::AtMost(bound) => format!("target <= {} {unit}: ", number(bound)),
            Bound::AtLeast(bound) => format!("target >= {} {unit}: ", number(bound)),
            Bound::None => String::new(),
        };
        println!(
            "     {} {unit} [{} .. {}], median's 95 % [{} .. {}]; {bound}{}",
            number(spread.median),
            number(spread.min),
            number(spread.max),
            number(spread.low),
            number(spread.high),
            figure.verdict(),
        );
        if !figure.note.is_empty() {
            println!("     {}", figure.note);
        }
    }
}

/// Prints the figures as one JSON object, with the machine's state before and after.
pub(crate) fn print_json(
    figures: &[Figure],
    methods: &[String],
    before: &Machine,
    after: &Machine,
) {
    let figures: Vec<_> = figures
        .iter()
        .map(|figure| {
            let mut value = serde_json::json!(figure);
            value["met"] = serde_json::json!(figure.bound.is_met(figure.compared.median));
            value
        })
        .collect();
    let report = serde_json::json!({
        "machine": before,
        "load_after": after.load,
        "methods": methods,
        "figures": figures,
    });
    println!("{report:#}");
}

/// Formats the median, followed by minimum and maximum if they differ.
pub(super) fn range(spread: Spread) -> String {
    let [median, min, max] = [spread.median, spread.min, spread.max].map(number);
    if min == max {
        median
    } else {
        format!("{median} [{min} .. {max}]")
    }
}

/// Formats a value with about three significant digits.
pub(super) fn number(value: f64) -> String {
    match value.abs() {
        size if size >= 100.0 => format!("{value:.0}"),
        size if size >= 10.0 => format!("{value:.1}"),
        size if size >= 1.0 => format!("{value:.2}"),
        _ => format!("{value:.3}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bounds_include_their_ends() {
        assert_eq!(Bound::AtMost(1.5).is_met(1.5), Some(true));
        assert_eq!(Bound::AtMost(1.5).is_met(1.51), Some(false));
        assert_eq!(Bound::AtLeast(0.9).is_met(0.9), Some(true));
        assert_eq!(Bound::AtLeast(0.9).is_met(f64::NAN), Some(false));
        assert_eq!(Bound::None.is_met(1.0), None);
    }

    #[test]
    fn numbers_keep_about_three_digits() {
        let shown = [123_456.7, 12.345, 1.2345, 0.1234].map(number);
        assert_eq!(shown, ["123457", "12.3", "1.23", "0.123"]);
    }
}
