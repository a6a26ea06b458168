//! Share sessions: the partitions that each member of a share group fetches from this broker. Not replicated.
//!
//! Leases do not depend on a session. A broken connection ends neither, because its member may still be working on the
//! records: it reconnects and acknowledges them, or the leases end by their time. Only closing a session releases them.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use kafka_wire::ErrorCode;
use model::{GroupName, MemberId};
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::rights::KafkaRefusal;

/// The epochs that open and close a session.
pub(crate) const OPENS: i32 = 0;
pub(crate) const CLOSES: i32 = -1;

const SESSIONS_MAX: usize = 10_000;

/// Limits the partitions of one session, and of all together.
const SESSION_PARTITIONS_MAX: usize = 10_000;
const PARTITIONS_MAX: usize = 500_000;

/// A session that is unused for this long may be dropped.
const IDLE_MAX: Duration = Duration::from_secs(5 * 60);
const EXPIRY_INTERVAL: Duration = Duration::from_secs(1);

/// A topic's id and a partition's index, as a client sent them.
pub(crate) type WirePartition = ([u8; 16], i32);

pub(crate) type ShareSessionKey = (GroupName, MemberId);

#[derive(Default)]
pub(crate) struct ShareSessions(Mutex<ShareSessionTable>);

#[derive(Default)]
struct ShareSessionTable {
    sessions: HashMap<ShareSessionKey, ShareSession>,
    /// The partitions of all sessions.
    partitions: usize,
    next_expiry: Option<Instant>,
}

struct ShareSession {
    next_epoch: i32,
    partitions: BTreeSet<WirePartition>,
    used_at: Instant,
}

impl ShareSessions {
    /// Opens, continues or closes a session, and returns its partitions. Closing an unknown session is no error, so a
    /// member's last acknowledgements count even after this broker has restarted.
    pub(crate) fn advance(
        &self,
        key: &ShareSessionKey,
        epoch: i32,
        added: &[WirePartition],
        forgotten: &[WirePartition],
    ) -> Result<Vec<WirePartition>, KafkaRefusal> {
        let (mut table, now) = (self.0.lock(), Instant::now());
        table.check_epoch(key, epoch)?;
        let mut partitions = table.remove(key);
        if epoch == OPENS {
            partitions.clear();
            table.expire(now);
        }
        partitions.extend(added);
        for partition in forgotten {
            partitions.remove(partition);
        }
        table.check_capacity(partitions.len(), epoch)?;
        let listed = partitions.iter().copied().collect();
        if epoch != CLOSES {
            table.partitions += partitions.len();
            let session = ShareSession {
                next_epoch: epoch.checked_add(1).unwrap_or(1),
                partitions,
                used_at: now,
            };
            table.sessions.insert(key.clone(), session);
        }
        Ok(listed)
    }
}

impl ShareSessionTable {
    fn check_epoch(&self, key: &ShareSessionKey, epoch: i32) -> Result<(), KafkaRefusal> {
        match self.sessions.get(key).map(|session| session.next_epoch) {
            _ if matches!(epoch, OPENS | CLOSES) => Ok(()),
            Some(next) if next == epoch => Ok(()),
            Some(next) => Err(KafkaRefusal::new(
                ErrorCode::InvalidShareSessionEpoch,
                format!("the share session is at epoch {next}, not {epoch}; open a new one"),
            )),
            None => Err(KafkaRefusal::new(
                ErrorCode::ShareSessionNotFound,
                "the member has no share session on this broker; open one with epoch 0",
            )),
        }
    }

    fn check_capacity(&self, partitions: usize, epoch: i32) -> Result<(), KafkaRefusal> {
        let (limit, of) = if partitions > SESSION_PARTITIONS_MAX {
            (SESSION_PARTITIONS_MAX, "partitions in one share session")
        } else if epoch == CLOSES {
            return Ok(());
        } else if self.partitions + partitions > PARTITIONS_MAX {
            (PARTITIONS_MAX, "partitions in all share sessions")
        } else if self.sessions.len() >= SESSIONS_MAX {
            (SESSIONS_MAX, "share sessions")
        } else {
            return Ok(());
        };
        Err(KafkaRefusal::new(
            ErrorCode::ShareSessionLimitReached,
            format!("a broker keeps at most {limit} {of}; use fewer consumers or topics"),
        ))
    }

    fn remove(&mut self, key: &ShareSessionKey) -> BTreeSet<WirePartition> {
        let removed = self.sessions.remove(key).map(|session| session.partitions);
        let partitions = removed.unwrap_or_default();
        self.partitions -= partitions.len();
        partitions
    }

    fn expire(&mut self, now: Instant) {
        if self.next_expiry.is_none_or(|at| at <= now) {
            self.next_expiry = Some(now + EXPIRY_INTERVAL);
            (self.sessions).retain(|_, session| now < session.used_at + IDLE_MAX);
            self.partitions = self.sessions.values().map(|one| one.partitions.len()).sum();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(sessions: &ShareSessions, member: usize, partitions: usize) -> Result<(), ErrorCode> {
        let member = MemberId::new(&member.to_string()).unwrap();
        let key = (GroupName::new("group").unwrap(), member);
        let added: Vec<_> = (0..).take(partitions).map(|at| ([1; 16], at)).collect();
        sessions.advance(&key, OPENS, &added, &[])?;
        Ok(())
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_broker_refuses_new_sessions_until_idle_ones_expire() {
        let full = Err(ErrorCode::ShareSessionLimitReached);
        let largest = SESSION_PARTITIONS_MAX;
        for (count, partitions) in [(SESSIONS_MAX, 1), (PARTITIONS_MAX / largest, largest)] {
            let sessions = ShareSessions::default();
            assert_eq!(open(&sessions, 0, largest + 1), full);
            for member in 0..count {
                open(&sessions, member, partitions).unwrap();
            }
            assert_eq!(open(&sessions, count, 1), full);
            assert_eq!(
                open(&sessions, 0, partitions),
                Ok(()),
                "it replaces its own"
            );
            tokio::time::advance(IDLE_MAX).await;
            assert_eq!(open(&sessions, count, largest), Ok(()));
        }
    }
}
