//! `checker FILE..` checks histories stored as JSON Lines.

use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

use checker::{Expectations, check, history};

/// The progress timeout counts from the history's last `heal` event.
const EXPECTATIONS: Expectations = Expectations {
    progress_within: Duration::from_secs(60),
};

fn main() -> ExitCode {
    let mut is_good = true;
    for path in std::env::args().skip(1) {
        let judged = history::load(Path::new(&path))
            .map_err(|error| error.to_string())
            .and_then(|events| {
                let found = check(&events, EXPECTATIONS).map_err(|error| error.to_string())?;
                Ok((events.len(), found))
            });
        match judged {
            Ok((events, anomalies)) => {
                println!("{path}: {events} events, {} anomalies", anomalies.len());
                anomalies.iter().for_each(|anomaly| println!("  {anomaly}"));
                is_good &= anomalies.is_empty();
            }
            Err(error) => {
                println!("{path}: {error}");
                is_good = false;
            }
        }
    }
    match is_good {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    }
}
