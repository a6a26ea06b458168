//! Produce at a fixed rate while people use the console, against the same load while nobody does.

mod audience;

use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use tokio::sync::oneshot;

use self::audience::{Audience, AudienceReport, TAB_CONNECTIONS};
use super::Setup;
use crate::broker::{Broker, Durability};
use crate::harness::metric::{P50, P99};
use crate::harness::{Bound, Figure, Pass, Rounds, Scratch, Spread, Subject, joined, take_turns};
use crate::load::{OpenLoop, Producer, Protocol, block_on, order_batch, produce_frame};

const TARGET: &str = "CON";
const TOPIC: &str = "orders";
/// Batches of one record per second.
const RATE: f64 = 2_000.0;
const WARM_UP_SECONDS: f64 = 0.5;
const SECONDS: f64 = 4.0;
/// More than one request of a search reads.
const FILLED_BYTES: usize = 80 << 20;
const HEALTH_MILLISECONDS_MAX: f64 = 1_000.0;

/// The audiences in subject order, with their labels.
const ALL: [(Audience, &str); 3] = [
    (Audience::Nobody, "nobody looking"),
    (Audience::Readers, "16 live readers and 100 idle tabs"),
    (Audience::Searchers, "the readers, tabs and 4 searches"),
];

type Turn = (Pass, AudienceReport);

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let (rate, batch) = (setup.rate.unwrap_or(RATE), order_batch(1, Duration::ZERO)?);
    let load = &OpenLoop {
        batch_bytes: batch.len(),
        streams: vec![produce_frame(TOPIC, 0, batch)?],
        rate,
        warm_up: (rate * WARM_UP_SECONDS) as u64,
        measured: (rate * SECONDS) as u64,
    };
    let subject = |(audience, name)| Subject::new(name, move || turn(setup, audience, load));
    let subjects = ALL.map(subject).into();
    let turns = take_turns(setup.rounds, subjects, |(pass, _): &Turn| pass.summary())?;
    let passes = |turns: &Vec<Turn>| turns.iter().map(|(pass, _)| pass.clone()).collect();
    let rounds = Rounds::new(turns.iter().map(passes).collect());
    let mut figures = latency_figures(&rounds, &turns[0], rate);
    for ((audience, name), turns) in ALL.into_iter().zip(&turns) {
        figures.extend(audience_figures(audience, name, turns));
    }
    Ok(figures)
}

/// The noise of the `undisturbed` turns, and the ratios to them.
fn latency_figures(rounds: &Rounds, undisturbed: &[Turn], rate: f64) -> Vec<Figure> {
    let mut figures = Vec::new();
    for metric in [P50, P99] {
        let (percentile, of) = (metric.name, metric.of);
        let floor = rounds.values(0, of);
        let relative = undisturbed.iter().map(|(pass, _)| of(pass) / floor.median);
        let noise = Spread::of(relative.collect());
        let what = format!("noise: produce {percentile} of each round with nobody looking");
        figures.push(Figure::plain(TARGET, what, noise, "x their median"));
        for (subject, (audience, name)) in ALL.into_iter().enumerate().skip(1) {
            let what = format!("produce {rate:.0} batches/s with {name}, {percentile}");
            let mut figure = rounds.compared(TARGET, what, metric, subject, (0, "nobody looking"));
            if audience == Audience::Readers && percentile == "p99" {
                figure.bound = Bound::AtMost(noise.high);
                figure.note = "the target is the upper end of the noise's 95 % interval".to_owned();
            }
            figures.push(figure.unless_fell_behind(rounds.fell_behind(0)));
        }
    }
    figures
}

fn audience_figures(audience: Audience, name: &str, turns: &[Turn]) -> Vec<Figure> {
    let figure = |what: &str, unit: &'static str, of: fn(&Turn) -> f64| {
        let values = Spread::of(turns.iter().map(of).collect());
        Figure::plain(TARGET, format!("with {name}: {what}"), values, unit)
    };
    let health = figure("slowest /healthz of all rounds", "ms", |(_, report)| {
        report.slowest_health.as_secs_f64() * 1e3
    });
    let mut figures = vec![
        Figure {
            compared: Spread::single(health.measured.max),
            bound: Bound::AtMost(HEALTH_MILLISECONDS_MAX),
            ..health
        },
        figure("the broker's CPU", "% of a core", |(pass, _)| {
            pass.server_cpu_seconds * 100.0 / (pass.seconds + WARM_UP_SECONDS)
        }),
    ];
    if audience != Audience::Nobody {
        let rows = "fewest rows of a live reader; all streams stayed open";
        let kept = format!("idle connections left open, of {TAB_CONNECTIONS}");
        figures.extend([
            figure(rows, "rows", |(_, report)| report.fewest_rows as f64),
            figure(&kept, "open", |(_, report)| report.idle_open as f64),
        ]);
    }
    if audience == Audience::Searchers {
        let searches = |(_, report): &Turn| report.searches as f64;
        figures.push(figure("searches per round", "requests", searches));
    }
    figures
}

/// Runs on a new broker, so that no stream or search of the previous turn remains.
fn turn(setup: &Setup, audience: Audience, load: &OpenLoop) -> Result<Turn> {
    let scratch = Scratch::new()?;
    let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
    broker.create_topic(TOPIC, 1, Durability::PageCache)?;
    let batch = order_batch(256, Duration::ZERO)?;
    let fill = Producer {
        topic: TOPIC,
        batch: &batch,
        in_flight: 64,
        batches: (FILLED_BYTES / batch.len()) as u64,
    };
    fill.run(Protocol::Grpc, broker.address())?;
    scratch.sync()?;

    let http = broker.http_address();
    let (ready, until_ready) = mpsc::channel();
    let (over, until_over) = oneshot::channel::<()>();
    thread::scope(|scope| {
        let attending = scope.spawn(move || block_on(audience.attend(http, ready, until_over)));
        let produced = until_ready.recv().ok();
        let produced = produced.map(|()| broker.measure(|address| load.run(address)));
        drop(over);
        let (produced, report) = (produced.transpose()?, joined(attending)?);
        Ok((produced.context("the audience left early")?, report))
    })
}
