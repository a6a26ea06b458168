//! The workers' output: a line when a handler starts and one when it ends.
//!
//! ```text
//! start id=0-17 attempt=1 time_us=1798278728000000 job=17
//! finish id=0-17 attempt=1 time_us=1798278728020000 job=17 outcome=done
//! ```

use std::time::{SystemTime, UNIX_EPOCH};

use strandline_client::LeasedMessage;

/// Prints the last line when it is dropped, so that a cancelled handler has one too.
pub(crate) struct JobLog {
    id: String,
    attempt: u64,
    job: String,
    outcome: &'static str,
}

impl JobLog {
    /// The message's key names the job.
    pub(crate) fn start(leased: &LeasedMessage) -> Self {
        let key = leased.message.key.as_deref().unwrap_or_default();
        let log = Self {
            id: leased.message.id.clone(),
            attempt: leased.attempt,
            job: key.escape_ascii().to_string(),
            outcome: "cancelled",
        };
        println!("start {}", log.fields());
        log
    }

    pub(crate) fn finish(mut self, outcome: &'static str) {
        self.outcome = outcome;
    }

    fn fields(&self) -> String {
        let now = SystemTime::now().duration_since(UNIX_EPOCH);
        let time = now.unwrap_or_default().as_micros();
        let (id, attempt, job) = (&self.id, self.attempt, &self.job);
        format!("id={id} attempt={attempt} time_us={time} job={job}")
    }
}

impl Drop for JobLog {
    fn drop(&mut self) {
        // Standard output is flushed at each line.
        println!("finish {} outcome={}", self.fields(), self.outcome);
    }
}
