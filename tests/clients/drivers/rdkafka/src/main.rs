//! Drives the crate rdkafka: a command a line in, an answer a line out. `../../driver.py` has the commands.

mod admin;
mod consumer;
mod producer;
mod record;
mod security;

use std::io;

use anyhow::Result;
use rdkafka::ClientConfig;
use rdkafka::error::KafkaError;
use rdkafka::util::get_rdkafka_version;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::admin::{Admin, AdminCommand};
use crate::consumer::{Reader, ReaderSettings};
use crate::producer::{Sender, SenderSettings};
use crate::record::Record;
use crate::security::Security;

#[derive(Deserialize)]
#[serde(tag = "do", rename_all = "snake_case")]
enum Command {
    About,
    Secure(Security),
    OpenProducer(SenderSettings),
    Send {
        topic: String,
        records: Vec<Record>,
    },
    BeginTransaction,
    SendOffsets {
        topic: String,
        offset: i64,
    },
    EndTransaction {
        commit: bool,
    },
    CloseProducer,
    OpenConsumer(ReaderSettings),
    Position {
        topic: String,
        partition: i32,
    },
    Poll {
        max_wait_ms: u64,
    },
    Commit,
    CloseConsumer,
    #[serde(untagged)]
    Admin(AdminCommand),
}

struct Driver {
    /// Only the bootstrap address.
    plain: ClientConfig,
    config: ClientConfig,
    /// Connects at the first admin call.
    admin: Option<Admin>,
    sender: Option<Sender>,
    reader: Option<Reader>,
}

fn main() -> Result<()> {
    let bootstrap = std::env::args().nth(1).unwrap_or_default();
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", bootstrap);
    let mut driver = Driver {
        plain: config.clone(),
        config,
        admin: None,
        sender: None,
        reader: None,
    };
    for line in io::stdin().lines() {
        let answer = match driver.carry_out(serde_json::from_str(&line?)?) {
            Ok(Value::Null) => json!({}),
            Ok(answer) => answer,
            Err(error) => json!({ "error": error_of(&error) }),
        };
        println!("{answer}");
    }
    Ok(())
}

impl Driver {
    fn carry_out(&mut self, command: Command) -> Result<Value> {
        match command {
            Command::About => Ok(json!({
                "version": format!("{} (librdkafka {})", crate_version(), get_rdkafka_version().1),
                "codecs": ["none", "gzip", "snappy", "lz4", "zstd"],
                "protocols": ["classic", "consumer"],
            })),
            Command::Secure(security) => {
                self.config = self.plain.clone();
                security.apply(&mut self.config);
                Ok(Value::Null)
            }
            Command::OpenProducer(settings) => {
                self.sender = Some(Sender::open(&self.config, &settings)?);
                Ok(Value::Null)
            }
            Command::Send { topic, records } => opened(&mut self.sender)?.send(&topic, &records),
            Command::BeginTransaction => opened(&mut self.sender)?.begin_transaction(),
            Command::SendOffsets { topic, offset } => {
                let group = opened(&mut self.reader)?.group()?;
                opened(&mut self.sender)?.send_offsets(&topic, offset, &group)
            }
            Command::EndTransaction { commit } => opened(&mut self.sender)?.end_transaction(commit),
            Command::CloseProducer => {
                self.sender = None;
                Ok(Value::Null)
            }
            Command::OpenConsumer(settings) => {
                let reader = Reader::open(&self.config, &settings)?;
                self.reader = Some(reader);
                Ok(Value::Null)
            }
            Command::Poll { max_wait_ms } => Ok(opened(&mut self.reader)?.poll(max_wait_ms)),
            Command::Position { topic, partition } => {
                opened(&mut self.reader)?.position(&topic, partition)
            }
            Command::Commit => opened(&mut self.reader)?.commit(),
            Command::CloseConsumer => {
                self.reader = None;
                Ok(Value::Null)
            }
            Command::Admin(command) => {
                if self.admin.is_none() {
                    self.admin = Some(Admin::new(&self.config)?);
                }
                opened(&mut self.admin)?.carry_out(command)
            }
        }
    }
}

fn opened<T>(client: &mut Option<T>) -> Result<&mut T> {
    client
        .as_mut()
        .ok_or_else(|| anyhow::anyhow!("it is not open"))
}

fn error_of(error: &anyhow::Error) -> Value {
    let code = error
        .downcast_ref()
        .and_then(KafkaError::rdkafka_error_code);
    let code = code.map_or_else(|| "Error".to_owned(), |code| format!("{code:?}"));
    json!({ "code": code, "message": error.to_string() })
}

/// The crate does not tell its version; the lock file does.
fn crate_version() -> &'static str {
    let lock = include_str!("../Cargo.lock");
    let behind_name = lock.split("name = \"rdkafka\"\nversion = \"").nth(1);
    behind_name
        .and_then(|text| text.split('"').next())
        .unwrap_or("?")
}
