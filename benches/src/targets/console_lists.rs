//! The console's pages with 10,000 topics and 10,000 groups, and what sampling them costs while nobody looks.

mod population;

use std::net::SocketAddr;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::Setup;
use crate::broker::Broker;
use crate::cluster::Cluster;
use crate::harness::{Bound, Figure, Resident, Scratch, Spread};
use crate::load::{ORDER_TEXT, block_on};
use crate::wire::timed_page;

const TARGET: &str = "CON";
const MILLISECONDS_MAX: f64 = 50.0;
const KILOBYTES_MAX: f64 = 100.0;

/// Longer than any figures are cached, and two of the sampler's intervals.
const QUIET: Duration = Duration::from_secs(20);
/// Three of the sampler's intervals.
const BROWSED: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(20);
const SCRAPES: usize = 5;
/// The links followed to reach the later page.
const PAGES_TURNED: usize = 20;

/// The pages, each with a text that proves it complete. The first three use the caches that all others share.
const PAGES: [(&str, &str); 10] = [
    ("/", "10,000"),
    ("/topics", "of 10,000"),
    ("/groups", "10,000"),
    ("/topics?sort=size", "topic-09999"),
    ("/topics?find=topic-09", "of 1,000"),
    ("/groups?show=all", "of 10,000"),
    ("/groups?show=idle", "10,000"),
    ("/find?text=-09", "group-09000"),
    ("/topics/topic-09999", ORDER_TEXT),
    ("/group?name=group-00000", "topic-00001"),
];

/// An address and its measurements.
#[derive(Default)]
struct TimedPage {
    path: String,
    must_show: &'static str,
    /// The request after a quiet period, in milliseconds.
    first: Option<f64>,
    /// The other requests, in milliseconds.
    times: Vec<f64>,
    /// The largest response.
    bytes: usize,
    /// The table rows of the last response.
    rows: usize,
}

impl TimedPage {
    fn new(path: &str, must_show: &'static str) -> Self {
        Self {
            path: path.to_owned(),
            must_show,
            ..Self::default()
        }
    }

    /// Requests and checks the page. Returns the milliseconds taken.
    async fn request(&mut self, server: SocketAddr) -> Result<f64> {
        let (path, must_show) = (&self.path, self.must_show);
        let (page, taken) = timed_page(server, path).await?;
        ensure!(
            page.contains(must_show),
            "{path} does not show `{must_show}`: {page:.6000}"
        );
        self.bytes = self.bytes.max(page.len());
        self.rows = page.matches("data-row").count();
        Ok(taken.as_secs_f64() * 1e3)
    }

    async fn sample(&mut self, server: SocketAddr) -> Result<()> {
        let taken = self.request(server).await?;
        self.times.push(taken);
        tokio::time::sleep(PAUSE).await;
        Ok(())
    }

    /// `floor` was requested as often as this page.
    fn figures(&self, floor: &Self) -> Vec<Figure> {
        let bounded = |what: &str, value, unit, bound| {
            let what = format!("{}, {what}", self.path);
            Figure::once(TARGET, what, value, unit).with_bound(Bound::AtMost(bound))
        };
        let pairs = self.times.iter().zip(&floor.times);
        let ratio = Spread::of(pairs.map(|(page, floor)| page / floor).collect());
        let what = format!("{}, {} requests", self.path, self.times.len());
        let all = plain(&what, self.times.clone(), "ms");
        let (slowest, kilobytes) = (all.measured.max, self.bytes as f64 / 1e3);
        let size = format!("size with {} rows", self.rows);
        let first = format!("first request after {QUIET:?}");
        let mut figures = vec![
            all.over("/healthz", Spread::of(floor.times.clone()), ratio),
            bounded("slowest request", slowest, "ms", MILLISECONDS_MAX),
            bounded(&size, kilobytes, "KB", KILOBYTES_MAX),
        ];
        figures.extend(
            self.first
                .map(|taken| bounded(&first, taken, "ms", MILLISECONDS_MAX)),
        );
        figures
    }
}

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    if setup.cluster {
        let cluster = Cluster::start(&setup.broker, scratch.path())?;
        measure_on(&cluster.running().collect::<Vec<_>>(), setup, &scratch)
    } else {
        let broker = Broker::start(&setup.broker, &scratch.path().join("data"))?;
        measure_on(&[&broker], setup, &scratch)
    }
}

/// Requests all pages from the first broker.
fn measure_on(brokers: &[&Broker], setup: &Setup, scratch: &Scratch) -> Result<Vec<Figure>> {
    let asked = brokers.first().context("no broker runs")?;
    let (grpc, http) = (asked.address(), asked.http_address());
    population::create(grpc)?;
    scratch.sync()?;
    let mut pages = Vec::from(PAGES.map(|(path, must_show)| TimedPage::new(path, must_show)));
    pages.push(TimedPage::new(&block_on(later_page(http))?, "of 10,000"));

    let (mut cpu, mut memory) = (Vec::new(), Vec::new());
    for page in pages.iter_mut().take(setup.cold_pages) {
        population::keep_active(grpc)?;
        cpu.push(idle_cpu_percent(brokers)?);
        memory.push(Resident::of(asked.process_id())?.all);
        let taken = block_on(page.request(http))?;
        eprintln!("  {} after {QUIET:?}: {taken:.1} ms", page.path);
        page.first = Some(taken);
    }

    population::keep_active(grpc)?;
    let mut health = TimedPage::new("/healthz", "ok");
    let mut metrics = TimedPage::new("/metrics", "group-00000");
    block_on(async {
        let began = Instant::now();
        while began.elapsed() < BROWSED {
            health.sample(http).await?;
            for page in &mut pages {
                page.sample(http).await?;
            }
        }
        for _ in 0..SCRAPES {
            metrics.sample(http).await?;
        }
        Ok(())
    })?;

    let browsed = vec![Resident::of(asked.process_id())?.all];
    let scrape = format!("a /metrics scrape of {} KB", metrics.bytes / 1_000);
    let mut figures: Vec<_> = pages
        .iter()
        .flat_map(|page| page.figures(&health))
        .collect();
    figures.extend([
        plain("a broker's CPU while nobody looks", cpu, "% of a core"),
        plain("its resident memory meanwhile", memory, "MiB"),
        plain("its resident memory after all requests", browsed, "MiB"),
        plain(&scrape, metrics.times, "ms"),
    ]);
    Ok(figures)
}

fn plain(what: &str, values: Vec<f64>, unit: &'static str) -> Figure {
    Figure::plain(TARGET, what.to_owned(), Spread::of(values), unit)
}

/// Waits for a quiet period. Returns the brokers' mean use of a core during it.
fn idle_cpu_percent(brokers: &[&Broker]) -> Result<f64> {
    let used = || -> Result<f64> { brokers.iter().map(|broker| broker.cpu_seconds()).sum() };
    let before = used()?;
    thread::sleep(QUIET);
    Ok((used()? - before) * 100.0 / QUIET.as_secs_f64() / brokers.len() as f64)
}

/// Follows the topic list's links to its next page, and returns the last address.
async fn later_page(server: SocketAddr) -> Result<String> {
    let mut path = "/topics".to_owned();
    for _ in 0..PAGES_TURNED {
        let (page, _) = timed_page(server, &path).await?;
        let link = page.split_once(r#"rel="next" href=""#);
        let link = link.and_then(|(_, rest)| rest.split_once('"'));
        let (next, _) = link.with_context(|| format!("{path} has no next page"))?;
        path = next.replace("&amp;", "&");
    }
    Ok(path)
}
