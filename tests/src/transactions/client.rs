//! One client's connections. Some of its requests arrive long after it has repeated them, and some responses are lost.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::{Failure, LoadStage, Reply, Request, Target, TransactionTransport};
use crate::chance::Chance;

/// One in this many requests is delayed, and one loses its response.
const MISHAP_ODDS: u64 = 20;
const MISHAP_ODDS_OF_ENDS: u64 = 6;

/// The longest delay of a request, in pauses: about two transactions.
const DELAY_PAUSES_MAX: u32 = 6;

pub(super) struct LoadClient<T: TransactionTransport> {
    pub(super) stage: Arc<LoadStage<T>>,
    pub(super) chance: Chance,
    leaders: BTreeMap<Target, u32>,
    connections: BTreeMap<u32, T::Connection>,
}

/// The final response to a request.
pub(super) struct Answered {
    /// `None` if it was refused.
    pub(super) reply: Option<Reply>,
    /// Whether an earlier copy has or may yet have an effect.
    pub(super) was_repeated: bool,
}

impl<T: TransactionTransport> LoadClient<T> {
    pub(super) fn new(stage: &Arc<LoadStage<T>>, chance: &mut Chance) -> Self {
        Self {
            stage: stage.clone(),
            chance: Chance::new(chance.next_u64()),
            leaders: BTreeMap::new(),
            connections: BTreeMap::new(),
        }
    }

    /// A client with connections of its own.
    pub(super) fn another(&mut self) -> Self {
        Self::new(&self.stage, &mut self.chance)
    }

    pub(super) async fn rest(&mut self) {
        self.rest_up_to(self.stage.settings.pause).await;
    }

    pub(super) async fn rest_up_to(&mut self, longest: Duration) {
        sleep(self.chance.duration(Duration::ZERO, longest)).await;
    }

    /// Repeats a request until it succeeds or is refused.
    pub(super) async fn insist(&mut self, request: Request) -> Answered {
        let (odds, delayed) = match request {
            Request::End { .. } => (MISHAP_ODDS_OF_ENDS, "delayed end"),
            _ => (MISHAP_ODDS, "delayed request"),
        };
        let mut was_repeated = false;
        loop {
            let broker = self.reach(&request.target()).await;
            match self.chance.below(odds) {
                0 => {
                    self.stage.count(delayed);
                    self.send_late(broker, request.clone(), DELAY_PAUSES_MAX);
                }
                1 => {
                    self.stage.count("lost response");
                    let _ = self.ask_at(broker, request.clone()).await;
                    self.connections.remove(&broker);
                }
                _ => match self.ask_at(broker, request.clone()).await {
                    Err(Failure::Transient) => {}
                    answer => {
                        return Answered {
                            reply: answer.ok(),
                            was_repeated,
                        };
                    }
                },
            }
            was_repeated = true;
            self.rest().await;
        }
    }

    /// Sends a request once to its leader.
    pub(super) async fn ask(&mut self, request: Request) -> Option<Reply> {
        let broker = self.reach(&request.target()).await;
        self.ask_at(broker, request).await.ok()
    }

    /// Sends a request once to this broker.
    pub(super) async fn ask_at(&mut self, broker: u32, request: Request) -> Result<Reply, Failure> {
        let (target, stage) = (request.target(), self.stage.clone());
        let asking = async {
            let mut connection = self
                .take_connection(broker)
                .await
                .ok_or(Failure::Transient)?;
            let reply = stage.transport.ask(&mut connection, request).await?;
            self.connections.insert(broker, connection);
            Ok(reply)
        };
        let answer = timeout(stage.settings.answer_within, asking).await;
        let answer = answer.unwrap_or(Err(Failure::Transient));
        match &answer {
            Err(Failure::Transient) => drop(self.leaders.remove(&target)),
            Err(Failure::Unexpected(error)) => {
                stage.violation(format!("{target:?} at broker {broker}: {error}"))
            }
            Ok(_) | Err(Failure::Refused) => {}
        }
        answer
    }

    /// Gives up the connection to a broker that was just reached. The request arrives on it after up to `pauses`.
    pub(super) fn send_late(&mut self, broker: u32, request: Request, pauses: u32) {
        let mut connection = self.connections.remove(&broker).expect("a connection");
        let stage = self.stage.clone();
        let delay = self
            .chance
            .duration(Duration::ZERO, pauses * stage.settings.pause);
        tokio::spawn(async move {
            sleep(delay).await;
            let asking = stage.transport.ask(&mut connection, request);
            let _ = timeout(stage.settings.answer_within, asking).await;
        });
    }

    /// Returns the target's presumed leader, once there is a connection to it.
    pub(super) async fn reach(&mut self, target: &Target) -> u32 {
        let limit = self.stage.settings.answer_within;
        loop {
            let reaching = async {
                let broker = match self.leaders.remove(target) {
                    Some(known) => known,
                    None => self.stage.transport.locate(target).await?,
                };
                let connection = self.take_connection(broker).await?;
                self.connections.insert(broker, connection);
                self.leaders.insert(target.clone(), broker);
                Some(broker)
            };
            if let Ok(Some(broker)) = timeout(limit, reaching).await {
                return broker;
            }
            self.rest().await;
        }
    }

    async fn take_connection(&mut self, broker: u32) -> Option<T::Connection> {
        match self.connections.remove(&broker) {
            Some(open) => Some(open),
            None => self.stage.transport.connect(broker).await,
        }
    }
}
