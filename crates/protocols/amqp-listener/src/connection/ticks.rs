//! A connection's periodic checks: heartbeats, the login, exclusive queues, stalled messages, unread output, blocking.
//!
//! Silence is counted in ticks, not read from a clock, so a pause of the broker is not blamed on the client.

use std::mem;
use std::time::Duration;

use amqp_wire::{AmqpMethod, ReplyCode, put_heartbeat};
use tokio::time::Instant;

use super::AmqpConnection;
use crate::client::AmqpClient;
use crate::fault::{AmqpConnectionEnd, AmqpFault};

/// How often a blocked connection checks whether it may go on.
const BLOCKED_INTERVAL: Duration = Duration::from_millis(250);

/// The slowest tolerated transfer rate of a large message.
const BYTES_PER_SECOND_MIN: u64 = 64 << 10;

pub(super) struct ConnectionTicks {
    pub(super) interval: Duration,
    /// How long the client has sent nothing.
    silent: Duration,
    /// How long the broker has sent nothing.
    quiet: Duration,
    /// The output's end at the last tick.
    output_end: u64,
    /// How long incomplete messages have held memory, less the time that the completed ones were due.
    arriving: Duration,
    /// How long the client has read nothing of the waiting output.
    unread: Duration,
    /// The time of the last tick, and the position up to which the output was written then.
    last: (Instant, u64),
}

impl ConnectionTicks {
    pub(super) fn new(client: &AmqpClient) -> Self {
        let longest = client.listener.settings.check_interval;
        let heartbeat = client.heartbeat.unwrap_or(Duration::MAX);
        Self {
            interval: longest.min(heartbeat / 4),
            silent: Duration::ZERO,
            quiet: Duration::ZERO,
            output_end: 0,
            arriving: Duration::ZERO,
            unread: Duration::ZERO,
            last: (Instant::now(), 0),
        }
    }

    pub(super) fn note_read(&mut self) {
        self.silent = Duration::ZERO;
    }

    pub(super) fn note_message(&mut self, bytes: usize) {
        if !self.arriving.is_zero() {
            self.arriving = self.arriving.saturating_sub(time_for(bytes));
        }
    }
}

impl AmqpConnection<'_, '_> {
    pub(super) fn tick(&mut self) -> Result<(), AmqpConnectionEnd> {
        let client = &self.client;
        if client.output.is_closed() {
            return Err(std::io::Error::from(std::io::ErrorKind::BrokenPipe).into());
        }
        client.caller("connection.open")?;
        if !(client.queues()).topology(|topology| topology.has_vhost(&client.vhost)) {
            let text = format!("vhost '{}' was deleted", client.vhost);
            return Err(AmqpFault::new(ReplyCode::ConnectionForced, text).into());
        }
        if let Some(queue) =
            (client.queues()).topology(|known| client.declared.lock().follow(known))
        {
            let text = format!(
                "the exclusive {queue} was deleted by an operator, or while this broker was cut off; connect again"
            );
            return Err(AmqpFault::new(ReplyCode::ConnectionForced, text).into());
        }
        self.check_unread().map_err(AmqpConnectionEnd::Dropped)?;
        self.send_heartbeat();
        match self.resume_at.is_some() || self.intake.is_held_back {
            true => self.ticks.note_read(),
            false => self.check_silence().map_err(AmqpConnectionEnd::Dropped)?,
        }
        if self.resume_at.is_some_and(|at| at <= Instant::now()) {
            self.resume();
        }
        Ok(())
    }

    /// Stops reading if publishers must pause.
    pub(super) fn block_if_needed(&mut self) {
        let Some(reason) = self.client.queues().queues_blocked() else {
            return;
        };
        self.resume_at = Some(Instant::now() + BLOCKED_INTERVAL);
        if !self.is_blocked && self.client.takes_blocked {
            let reason = reason.into();
            (self.client.output).send(0, &AmqpMethod::ConnectionBlocked { reason });
        }
        self.is_blocked = true;
    }

    fn resume(&mut self) {
        self.resume_at = None;
        if !self.is_blocked {
            return;
        }
        self.block_if_needed();
        self.is_blocked = self.resume_at.is_some();
        if !self.is_blocked && self.client.takes_blocked {
            self.client.output.send(0, &AmqpMethod::ConnectionUnblocked);
        }
    }

    fn send_heartbeat(&mut self) {
        let (ticks, output) = (&mut self.ticks, &self.client.output);
        let Some(heartbeat) = self.client.heartbeat else {
            return;
        };
        ticks.quiet = match output.end() == ticks.output_end {
            true => ticks.quiet + ticks.interval,
            false => Duration::ZERO,
        };
        if ticks.quiet >= heartbeat / 2 && output.has_room() {
            output.append(0, |out, _| put_heartbeat(out));
            ticks.quiet = Duration::ZERO;
        }
        ticks.output_end = output.end();
    }

    /// A client that does not read can keep its channels from seeing their timeouts, and its heartbeats from being
    /// checked. The more shared memory it holds, the sooner it is dropped.
    fn check_unread(&mut self) -> Result<(), String> {
        let (output, settings) = (&self.client.output, &self.client.listener.settings);
        let (now, written) = (Instant::now(), output.written());
        let (then, written_then) = mem::replace(&mut self.ticks.last, (now, written));
        if written != written_then || written == output.end() {
            self.ticks.unread = Duration::ZERO;
            return Ok(());
        }
        let unread = self.ticks.unread;
        // A paused connection ticks more often.
        self.ticks.unread += self.ticks.interval.min(now - then);
        let is_blocked = output.blocks_commands();
        let limit = if output.holds_up_others() || (is_blocked && settings.arriving.is_short()) {
            settings.silence_max()
        } else if (is_blocked && self.intake.backlog.excess() > 0) || output.has_unwritten_replies()
        {
            settings.stall_max
        } else {
            *self.client.longest_timeout.lock()
        };
        if unread >= limit {
            return Err(format!(
                "the client has read nothing for {unread:?}; the limit is {limit:?}"
            ));
        }
        Ok(())
    }

    fn check_silence(&mut self) -> Result<(), String> {
        let (ticks, settings) = (&mut self.ticks, &self.client.listener.settings);
        let silent = ticks.silent;
        ticks.silent += ticks.interval;
        if let Some(heartbeat) = self.client.heartbeat
            && silent >= 2 * heartbeat
        {
            return Err(format!(
                "the client has missed its heartbeats for {silent:?}; their timeout is {heartbeat:?}"
            ));
        }
        if !self.intake.holds_memory() {
            ticks.arriving = Duration::ZERO;
            return Ok(());
        }
        let waited = ticks.arriving;
        ticks.arriving += ticks.interval;
        let is_late = waited > settings.stall_max + time_for(self.intake.arriving_bytes);
        if is_late || (silent >= settings.silence_max() && settings.arriving.is_short()) {
            return Err(format!(
                "the client has not sent the rest of a message for {waited:?}"
            ));
        }
        Ok(())
    }
}

/// The time that `bytes` take at the slowest tolerated rate.
fn time_for(bytes: usize) -> Duration {
    Duration::from_micros(bytes as u64 * 1_000_000 / BYTES_PER_SECOND_MIN)
}
