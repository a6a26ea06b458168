//! New connections to a closed broker's gRPC port: full TLS handshakes and logins, against plaintext.
//!
//! Every connection makes one call, so the difference in CPU time is the cost of the handshake and the login.

use anyhow::Result;
use model::access::Principal;

use super::Setup;
use crate::closed::{add_rules, add_user, start_closed};
use crate::harness::metric::{CPU_EACH, Metric, RATE};
use crate::harness::{Figure, Scratch, Subject, alternate};
use crate::load::Connects;
use crate::wire::Route;

const CLIENTS: u64 = 8;
/// Connections per client and pass. Many more would exhaust the local ports.
const EACH: u64 = 250;
const EACH_WITH_PASSWORD: u64 = 50;

/// The subjects' names. The first is the floor.
const SUBJECTS: [&str; 4] = [
    "plaintext, anonymous",
    "TLS, anonymous",
    "TLS, login by certificate",
    "TLS, login by password (Basic)",
];

pub(super) fn measure(setup: &Setup) -> Result<Vec<Figure>> {
    let scratch = Scratch::new()?;
    let broker = &start_closed(&setup.broker, &scratch.path().join("data"))?;
    add_rules(broker, 2)?;
    let logins = add_user(broker)?;
    let anonymous = Connects {
        clients: CLIENTS,
        each: EACH,
        authorization: None,
        principal: &Principal::Anonymous,
    };
    let by_certificate = Connects {
        principal: &logins.user,
        ..anonymous
    };
    let by_password = Connects {
        each: EACH_WITH_PASSWORD,
        authorization: Some(logins.basic.as_str()),
        ..by_certificate
    };
    let loads = [
        (&anonymous, None),
        (&anonymous, Some(&logins.tls)),
        (&by_certificate, Some(&logins.certified)),
        (&by_password, Some(&logins.tls)),
    ];
    let mut subjects = Vec::new();
    for (name, (load, tls)) in SUBJECTS.into_iter().zip(loads) {
        let route = Route {
            address: broker.address(),
            tls: tls.cloned(),
        };
        let pass = move || broker.measure(|_| load.run(&route));
        subjects.push(Subject::new(name, pass));
    }
    let rounds = alternate(setup.rounds, subjects)?;
    let mut figures = Vec::new();
    for (subject, name) in SUBJECTS.into_iter().enumerate().skip(1) {
        let figure = |metric: Metric, unit| {
            let what = format!("connections of one call, {name}, {}", metric.name);
            let metric = Metric { unit, ..metric };
            rounds.compared("TLS", what, metric, subject, (0, SUBJECTS[0]))
        };
        let more = rounds.difference(subject, 0, CPU_EACH.of).median;
        figures.extend([
            figure(RATE, "connections/s").with_note(
                "the clients' half of all handshakes runs on one thread, on the same processors",
            ),
            figure(CPU_EACH, "us/connection")
                .with_note(format!("handshake and login add {more:.0} us")),
        ]);
    }
    Ok(figures)
}
