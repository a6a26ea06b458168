//! Charts and bars as SVG. Their sizes are attributes, because the pages allow no inline style.

use std::collections::BTreeMap;

use maud::{Markup, html};
use readable::{byte_rate, clock_time, count, format_millis, moment, rate, span};
use rpc::v1::{self, HistorySpan};

use super::finding::Tone;
use super::list::chosen;
use crate::reply::PageError;
use crate::visit::Visit;

/// The plot's own coordinates; the style sheet stretches it.
const WIDTH: f64 = 600.0;
const HEIGHT: f64 = 160.0;
/// The most intervals between grid lines.
const ROWS_MAX: f64 = 4.0;
const MINUTE_MS: i64 = 60_000;
/// The lengths of the time axis in minutes. Their quarters, where the labels are, are whole minutes.
const HOUR_WINDOWS: [i64; 6] = [4, 8, 12, 20, 40, 60];
const DAY_WINDOWS: [i64; 6] = [40, 120, 240, 480, 720, 1440];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChartUnit {
    ByteRate,
    Seconds,
    Count,
    Rate,
}

pub(crate) struct ChartLine<'a> {
    pub(crate) label: &'a str,
    /// Milliseconds since 1970 and the value, oldest first.
    pub(crate) points: Vec<(i64, f64)>,
}

/// One or two values over the last hour or day.
pub(crate) struct TimeChart<'a> {
    pub(crate) title: &'a str,
    pub(crate) unit: ChartUnit,
    pub(crate) span: v1::HistorySpan,
    pub(crate) lines: Vec<ChartLine<'a>>,
    /// A time to mark, with its label.
    pub(crate) mark: Option<(i64, String)>,
}

/// Maps times and values to the plot.
struct ChartScale {
    start: i64,
    length: i64,
    /// The time between two points.
    interval: i64,
    top: f64,
}

/// The span that the query's `span` selects.
pub(crate) fn chosen_span(visit: &Visit) -> Result<v1::HistorySpan, PageError> {
    let choices = [("hour", HistorySpan::Hour), ("day", HistorySpan::Day)];
    Ok(chosen(visit, "span", &choices)?.1)
}

impl TimeChart<'_> {
    pub(crate) fn render(self, visit: &Visit) -> Markup {
        self.render_as("chart", visit)
    }

    /// For a page with several charts.
    pub(crate) fn render_as(mut self, id: &str, visit: &Visit) -> Markup {
        let (windows, interval) = match self.span {
            HistorySpan::Hour => (HOUR_WINDOWS, 10_000),
            HistorySpan::Day => (DAY_WINDOWS, 300_000),
        };
        let (start, end) = self.time_axis(windows, visit.now);
        let length = end - start;
        let is_shortened = windows.last().is_some_and(|full| length < full * MINUTE_MS);
        for line in &mut self.lines {
            line.points
                .retain(|(time, value)| *time >= start && value.is_finite());
        }
        let largest = self.points().map(|(_, value)| value).fold(0.0, f64::max);
        let step = self.unit.step(largest / ROWS_MAX);
        let rows = (largest / step).ceil().max(1.0) as u32;
        let scale = ChartScale {
            start,
            length,
            interval,
            top: step * f64::from(rows),
        };
        let levels: Vec<_> = (0..=rows).rev().map(|row| step * f64::from(row)).collect();
        let mark = self
            .mark
            .as_ref()
            .filter(|(time, _)| (start..=end).contains(time));
        let readings = self.readings();
        let first = readings.keys().next().copied();
        let stops = readings
            .iter()
            .map(|(time, text)| format!("{:.1} {} {text}", scale.x(*time), clock_time(*time)));
        let stops = stops.collect::<Vec<_>>().join("\n");
        html! {
            figure.chart id=(id) data-points=(stops) {
                figcaption {
                    h2 { (self.title) }
                    @for (index, line) in self.lines.iter().enumerate() { span.key.is-other[index > 0] { (line.label) } }
                    @if let Some((_, label)) = mark { span.key.is-mark { (label) } }
                    (self.span_links(visit))
                    output aria-live="off" {
                        @if let Some((time, text)) = readings.last_key_value() { (clock_time(*time)) " " (text) }
                    }
                }
                div.y aria-hidden="true" { @for level in &levels { span { (self.unit.show(*level)) } } }
                div.plot tabindex="0" role="img" aria-label={ (self.title) " over time. The arrow keys move through it." } {
                    (self.plot(&scale, &levels, mark.map(|(time, _)| *time)))
                }
                div.x aria-hidden="true" {
                    @for quarter in 0..=4_i64 {
                        @let time = start + length / 4 * quarter;
                        span title=(format_millis(time)) { (clock_time(time)) }
                    }
                }
                p.origin {
                    @if let Some(first) = first {
                        @if is_shortened || first > start + 2 * interval {
                            "The history begins at " (moment(first, visit.now)) ": brokers keep it only in memory. "
                        }
                    } @else {
                        "No history yet: a point is added every " (span(interval as f64 / 1000.0)) ". "
                    }
                    "Times are in UTC."
                }
            }
        }
    }

    /// The start and end of the shortest of `windows` that holds the history, or else of the longest.
    fn time_axis(&self, windows: [i64; 6], now: i64) -> (i64, i64) {
        let times = || self.points().map(|(time, _)| time);
        // Another broker's clock may be ahead.
        let last = times().fold(now, i64::max);
        let end = last.saturating_add(MINUTE_MS - 1) / MINUTE_MS * MINUTE_MS;
        let first = times().fold(now, i64::min);
        let starts = windows.map(|minutes| end.saturating_sub(minutes * MINUTE_MS));
        let [.., earliest] = starts;
        let start = starts.into_iter().find(|start| *start <= first);
        (start.unwrap_or(earliest), end)
    }

    fn points(&self) -> impl Iterator<Item = (i64, f64)> {
        self.lines
            .iter()
            .flat_map(|line| line.points.iter().copied())
    }

    /// What the cursor says at each time.
    fn readings(&self) -> BTreeMap<i64, String> {
        let mut readings = BTreeMap::<i64, String>::new();
        for line in &self.lines {
            let label = line.label.to_lowercase();
            for (time, value) in &line.points {
                let text = readings.entry(*time).or_default();
                let separator = if text.is_empty() { "·" } else { "," };
                text.push_str(&format!("{separator} {label} {}", self.unit.show(*value)));
            }
        }
        readings
    }

    fn span_links(&self, visit: &Visit) -> Markup {
        let links = [
            (HistorySpan::Hour, "Hour", None),
            (HistorySpan::Day, "Day", Some("day")),
        ];
        html! {
            nav.spans aria-label={ "Time span: " (self.title) } {
                @for (one, label, word) in links {
                    a href=(visit.here().with_optional("span", word)) aria-current=[(one == self.span).then_some("true")] { (label) }
                }
            }
        }
    }

    fn plot(&self, scale: &ChartScale, levels: &[f64], mark: Option<i64>) -> Markup {
        html! {
            svg viewBox={ "0 0 " (WIDTH) " " (HEIGHT) } preserveAspectRatio="none" {
                @for level in levels { path.grid d=(format!("M0 {:.1}H{WIDTH}", scale.y(*level))) {} }
                @for (index, line) in self.lines.iter().enumerate().rev() {
                    @let (stroke, area) = scale.paths(&line.points);
                    @if index == 0 { path.area d=(area) {} path.line d=(stroke) {} } @else { path.other d=(stroke) {} }
                }
                @if let Some(time) = mark { path.mark d=(format!("M{:.1} 0V{HEIGHT}", scale.x(time))) {} }
                path.cursor {}
            }
        }
    }
}

impl ChartScale {
    fn x(&self, time: i64) -> f64 {
        (time - self.start) as f64 / self.length as f64 * WIDTH
    }

    fn y(&self, value: f64) -> f64 {
        HEIGHT - value.max(0.0) / self.top * HEIGHT
    }

    /// The line and the area below it. Both break where a point is missing; a lone point is a dot.
    fn paths(&self, points: &[(i64, f64)]) -> (String, String) {
        let (mut stroke, mut area) = (String::new(), String::new());
        for run in points.chunk_by(|one, next| next.0 - one.0 <= self.interval * 3 / 2) {
            let (Some(first), Some(last)) = (run.first(), run.last()) else {
                continue;
            };
            let corners = run
                .iter()
                .map(|(time, value)| format!("{:.1} {:.1}", self.x(*time), self.y(*value)));
            let corners = corners.collect::<Vec<_>>().join(" ");
            stroke.push_str(&format!("M{corners}h0"));
            area.push_str(&format!(
                "M{:.1} {HEIGHT} {corners} {:.1} {HEIGHT}Z",
                self.x(first.0),
                self.x(last.0)
            ));
        }
        (stroke, area)
    }
}

impl ChartUnit {
    fn show(self, value: f64) -> String {
        match self {
            Self::ByteRate => byte_rate(value),
            Self::Seconds => span(value),
            Self::Count => count(value.round() as i64),
            Self::Rate => format!("{}/s", rate(value)),
        }
    }

    /// The smallest round value of this unit that is not below `least`.
    fn step(self, least: f64) -> f64 {
        const CLOCK_STEPS: [f64; 14] = [
            1.0, 2.0, 5.0, 10.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1800.0, 3600.0, 7200.0, 21_600.0,
            43_200.0,
        ];
        let round_in = |unit: f64| {
            let power = unit * 10_f64.powf((least / unit).max(1.0).log10().floor());
            let mut steps = [1.0, 2.0, 5.0].into_iter().map(|digit| digit * power);
            steps.find(|step| *step >= least).unwrap_or(10.0 * power)
        };
        match self {
            // Above 500 of one unit comes 1 of the next.
            Self::ByteRate => round_in(1024_f64.powf((least / 500.0).log(1024.0).ceil().max(0.0))),
            Self::Count | Self::Rate => round_in(1.0),
            Self::Seconds => CLOCK_STEPS
                .into_iter()
                .find(|step| *step >= least)
                .unwrap_or_else(|| round_in(86_400.0)),
        }
    }
}

/// A small line for a table, scaled from 0 to its largest value; nothing for under two values.
pub(crate) fn sparkline(values: &[f32], tone: Tone) -> Markup {
    if values.len() < 2 {
        return html! {};
    }
    let values: Vec<f32> = values
        .iter()
        .map(|value| {
            if value.is_finite() {
                value.max(0.0)
            } else {
                0.0
            }
        })
        .collect();
    let top = values.iter().copied().fold(f32::MIN_POSITIVE, f32::max);
    let corners = values
        .iter()
        .enumerate()
        .map(|(index, value)| format!("{index} {:.0}", 19.0 - value / top * 18.0));
    let corners = corners.collect::<Vec<_>>().join(" ");
    html! {
        svg.spark.(tone.class()) viewBox={ "0 0 " (values.len() - 1) " 20" } preserveAspectRatio="none" aria-hidden="true" {
            path d={ "M" (corners) } {}
        }
    }
}

/// A bar that is filled to `fraction`, from 0 to 1. `label` says the same in words.
pub(crate) fn bar(fraction: f64, tone: Tone, label: &str) -> Markup {
    let percent = if fraction.is_nan() {
        0.0
    } else {
        fraction.clamp(0.0, 1.0) * 100.0
    };
    html! {
        svg.bar.(tone.class()) viewBox="0 0 100 6" preserveAspectRatio="none" role="img" aria-label=(label) {
            title { (label) }
            rect width=(format!("{percent:.1}")) height="6" {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_axis_is_the_shortest_that_holds_the_history() {
        for (first, start) in [(98, 96), (96, 96), (95, 92), (70, 60), (0, 40)] {
            let chart = TimeChart {
                title: "",
                unit: ChartUnit::Seconds,
                span: HistorySpan::Hour,
                lines: vec![ChartLine {
                    label: "",
                    points: vec![(first * MINUTE_MS, 1.0)],
                }],
                mark: None,
            };
            let axis = chart.time_axis(HOUR_WINDOWS, 99 * MINUTE_MS + 1);
            assert_eq!(axis, (start * MINUTE_MS, 100 * MINUTE_MS), "{first}");
        }
    }

    #[test]
    fn a_missing_point_breaks_the_line() {
        let scale = ChartScale {
            start: 0,
            length: 600,
            interval: 10,
            top: 160.0,
        };
        let (stroke, _) = scale.paths(&[(0, 0.0), (10, 160.0), (30, 60.0)]);
        assert_eq!(stroke, "M0.0 160.0 10.0 0.0h0M30.0 100.0h0");
    }

    #[test]
    fn grid_lines_are_at_round_values_of_the_unit() {
        for (unit, least, step) in [
            (ChartUnit::ByteRate, 51.0, 100.0),
            (ChartUnit::ByteRate, 0.0, 1.0),
            (ChartUnit::ByteRate, 600.0, 1024.0),
            (ChartUnit::ByteRate, 11e6, 20.0 * 1024.0 * 1024.0),
            (ChartUnit::Seconds, 160.0, 300.0),
            (ChartUnit::Seconds, 100_000.0, 172_800.0),
        ] {
            assert_eq!(unit.step(least), step, "{unit:?} {least}");
        }
    }
}
