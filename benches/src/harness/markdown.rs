//! Markdown output.

use super::figure::{Bound, Figure, number, range};

/// Prints the method and a table of the figures.
pub(crate) fn print_markdown(figures: &[Figure], method: Option<&str>) {
    if let Some(method) = method {
        println!("\n{method}\n");
    }
    println!("| | Strandline | in the same run | ratio | target |");
    println!("|---|---|---|---|---|");
    for figure in figures {
        println!("{}", row(figure));
    }
}

fn row(figure: &Figure) -> String {
    let Figure { what, unit, .. } = figure;
    let measured = range(figure.measured);
    let floor = figure
        .floor
        .map(|floor| format!("{}: {}", figure.floor_is, range(floor)));
    let compared = range(figure.compared);
    let compared_unit = figure.compared_unit;
    let bound = match figure.bound {
        Bound::AtMost(bound) => format!("≤ {} {compared_unit}", number(bound)),
        Bound::AtLeast(bound) => format!("≥ {} {compared_unit}", number(bound)),
        Bound::None => String::new(),
    };
    let floor = floor.unwrap_or_default();
    format!("| {what}, {unit} | {measured} | {floor} | {compared} {compared_unit} | {bound} |")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::harness::Spread;

    #[test]
    fn a_row_shows_both_figures_their_ratio_and_the_target() {
        let figure = Figure {
            target: "P13",
            what: "bulk produce".to_owned(),
            measured: Spread::of(vec![0.5, 0.7, 0.6]),
            unit: "GB/s",
            floor_is: "Apache Kafka",
            floor: Some(Spread::single(0.2)),
            compared: Spread::single(3.0),
            compared_unit: "x",
            bound: Bound::AtLeast(4.0),
            note: String::new(),
        };
        assert_eq!(
            row(&figure),
            "| bulk produce, GB/s | 0.600 [0.500 .. 0.700] | Apache Kafka: 0.200 | 3.00 x | ≥ 4.00 x |"
        );
    }
}
