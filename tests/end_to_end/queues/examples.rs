//! The examples `mail_workers` and `image_workers`, with workers killed and added.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use checker::queues::{
    Dead, Handled, Message, Outcome, QueueExpectations, QueueHistory, Sent, check_queue,
};
use rustix::process::Signal;
use strandline_tests::harness::{
    Broker, QueueCalls, Running, TIMEOUT, eventually, example_binary, numbered, run,
};
use tempfile::NamedTempFile;

const LEASE_MS: &str = "1000";

/// As the examples create their queues.
const EXPECTED: QueueExpectations = QueueExpectations {
    failures_max: 10,
    clocks_apart: Duration::ZERO,
};

struct Worker {
    running: Running,
    output: NamedTempFile,
}

impl Worker {
    fn start(mut command: Command) -> Self {
        let output = NamedTempFile::new().unwrap();
        let (running, _) = Running::spawn(command.stdout(output.reopen().unwrap()));
        Self { running, output }
    }

    /// The handlers that have ended, and those that run.
    fn handlers(&self) -> (Vec<Handled>, Vec<Handled>) {
        let output = fs::read_to_string(self.output.path()).unwrap();
        let (mut ended, mut running) = (Vec::new(), BTreeMap::new());
        for line in output
            .split_inclusive('\n')
            .filter(|line| line.ends_with('\n'))
        {
            let fields = line
                .split_whitespace()
                .filter_map(|word| word.split_once('='));
            let fields: BTreeMap<_, _> = fields.collect();
            let time = Duration::from_micros(fields["time_us"].parse().unwrap());
            let key = (fields["id"], fields["attempt"]);
            let Some(outcome) = fields.get("outcome") else {
                let handler = Handled {
                    message: Message {
                        id: fields["id"].to_owned(),
                        value: fields["job"].to_owned(),
                    },
                    failures: fields["attempt"].parse::<u32>().unwrap() - 1,
                    began: time,
                    ended: time,
                    is_done: false,
                };
                assert!(running.insert(key, handler).is_none(), "twice: {line}");
                continue;
            };
            let mut handler: Handled = running.remove(&key).expect("it has started");
            handler.is_done = *outcome == "done";
            // A starved worker reports a cancellation long after the handler's last step.
            if *outcome != "cancelled" {
                handler.ended = time;
            }
            ended.push(handler);
        }
        (ended, running.into_values().collect())
    }

    /// Kills it in the middle of a job, and returns its handlers.
    fn kill_at_work(mut self) -> Vec<Handled> {
        eventually("the worker has a job", || {
            let alive = now();
            self.running.freeze();
            let (mut handlers, running) = self.handlers();
            if running.is_empty() {
                self.running.signal(Signal::CONT);
                return None;
            }
            self.running.kill();
            for mut handler in running {
                handler.ended = handler.began.max(alive);
                handlers.push(handler);
            }
            Some(handlers)
        })
    }

    /// Stops it as Ctrl-C does, and returns its handlers.
    fn stop(mut self) -> Vec<Handled> {
        self.running.signal(Signal::INT);
        self.running.wait(TIMEOUT).expect("the worker ends");
        let (handlers, running) = self.handlers();
        assert!(running.is_empty(), "{running:?}");
        handlers
    }
}

fn now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap()
}

/// Enqueues jobs, starts two workers, and replaces each with two more. Returns the checked history.
fn work(example: &str, queue: &str, jobs: u32, more: &[PathBuf]) -> QueueHistory {
    let (binary, broker) = (example_binary(example), Broker::start());
    let command = |action: &str, number: &str| {
        let mut command = Command::new(&binary);
        command.args([broker.grpc(), action, number]);
        command
    };
    let start = || {
        let mut command = command("work", LEASE_MS);
        command.args(more);
        Worker::start(command)
    };
    let mut history = QueueHistory::default();
    let began = now();
    run(command("enqueue", &jobs.to_string()), b"", TIMEOUT).ok();
    for value in numbered(0..jobs) {
        history.sends.push(Sent {
            value,
            began,
            outcome: Outcome::Done(now()),
        });
    }
    let mut survivors = Vec::new();
    for victim in [start(), start()] {
        history.handlers.extend(victim.kill_at_work());
        survivors.extend([start(), start()]);
    }

    let calls = QueueCalls::connect(broker.grpc(), queue);
    let counts = calls.await_empty();
    history.drained = Some(now());
    history
        .handlers
        .extend(survivors.into_iter().flat_map(Worker::stop));
    let dead = calls
        .runtime
        .block_on(calls.queue.dead_letters(None, 1_000));
    for letter in dead.unwrap().messages {
        let job = letter.message.key.expect("the job's number");
        history.dead.push(Dead {
            message: Message {
                id: letter.message.id,
                value: String::from_utf8_lossy(&job).into_owned(),
            },
            failures: letter.attempts as u32,
            is_over_limit: letter.reason == "delivery_limit",
        });
    }
    let anomalies = check_queue(&history, EXPECTED);
    assert!(anomalies.is_empty(), "{anomalies:#?}");
    assert_eq!(counts.acknowledged_total + counts.dead, u64::from(jobs));
    assert!(counts.redelivered_total >= 2, "{counts:?}");
    history
}

#[test]
fn every_mail_is_handled_by_one_worker_at_a_time_while_workers_are_killed_and_added() {
    let history = work("mail_workers", "mail", 300, &[]);
    let number = |message: &Message| message.value.parse::<u32>().unwrap();
    let dead: Vec<_> = history
        .dead
        .iter()
        .map(|one| number(&one.message))
        .collect();
    assert_eq!(dead, (9..300).step_by(10).collect::<Vec<u32>>());
    for handler in history.handlers.iter().filter(|handler| handler.is_done) {
        let waited = handler.began - history.sends[0].began;
        match number(&handler.message) % 10 {
            3 => assert!(handler.failures > 0, "{handler:?}"),
            5 => assert!(waited > Duration::from_millis(1_900), "{waited:?}"),
            _ => {}
        }
    }
}

#[test]
fn every_image_is_handled_by_one_worker_at_a_time_though_jobs_outlast_their_leases() {
    let thumbnails = tempfile::tempdir().unwrap();
    let history = work(
        "image_workers",
        "thumbnails",
        12,
        &[thumbnails.path().to_owned()],
    );
    assert!(history.dead.is_empty(), "{:?}", history.dead);
    let files = fs::read_dir(&thumbnails).unwrap();
    let files: Vec<_> = files
        .map(|file| fs::read(file.unwrap().path()).unwrap())
        .collect();
    assert_eq!(files.len(), 12);
    assert!(
        files
            .iter()
            .all(|file| file.starts_with(b"P5\n32 32\n255\n"))
    );
}
