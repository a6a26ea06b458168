//! New connections to a closed broker's gRPC port: full TLS handshakes and logins, against plaintext.
//!
//! Every connection makes one call, so the difference in CPU time is the cost of the handshake and the login.

use anyhow::Result;
use model::access::Principal;

use super::Setup;
use crate::closed::{add_rules, add_user, start_closed};
use crate::harness::{Bound, Figure, Pass, Rounds, Scratch, Subject, alternate};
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
    let both = |subject| [rate(&rounds, subject), cpu(&rounds, subject)];
    Ok((1..SUBJECTS.len()).flat_map(both).collect())
}

fn rate(rounds: &Rounds, subject: usize) -> Figure {
    Figure {
        target: "TLS",
        what: format!("connections of one call, {}, rate", SUBJECTS[subject]),
        measured: rounds.values(subject, Pass::batches_per_second),
        unit: "connections/s",
        floor_is: SUBJECTS[0],
        floor: Some(rounds.values(0, Pass::batches_per_second)),
        compared: rounds.ratio(subject, 0, Pass::batches_per_second),
        compared_unit: "x",
        bound: Bound::None,
        note: "the clients' half of all handshakes runs on one thread, on the same processors"
            .to_owned(),
    }
}

fn cpu(rounds: &Rounds, subject: usize) -> Figure {
    let microseconds = Pass::cpu_microseconds_per_batch;
    let more = rounds.difference(subject, 0, microseconds).median;
    Figure {
        target: "TLS",
        what: format!("connections of one call, {}, broker CPU", SUBJECTS[subject]),
        measured: rounds.values(subject, microseconds),
        unit: "us/connection",
        floor_is: SUBJECTS[0],
        floor: Some(rounds.values(0, microseconds)),
        compared: rounds.ratio(subject, 0, microseconds),
        compared_unit: "x",
        bound: Bound::None,
        note: format!("handshake and login add {more:.0} us"),
    }
}
