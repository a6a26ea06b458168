//! Maps failed changes of the cluster metadata to gRPC reasons.

use broker::ChangeError;
use rpc::{Reason, v1};

use crate::metadata_refusal;

/// Maps a failed change of the cluster metadata.
pub fn change(error: &ChangeError) -> v1::Error {
    let said = |reason| v1::Error::new(reason, error.to_string());
    match error {
        ChangeError::Refused(refusal) => metadata_refusal::of(refusal),
        ChangeError::NotLeader {
            leader: Some(leader),
        } => said(Reason::NotLeader).with("leader", leader),
        ChangeError::NotLeader { leader: None } => said(Reason::NotLeader),
        ChangeError::NoQuorum => said(Reason::NoQuorum),
        ChangeError::NoSpace { needed, free } => said(Reason::NoSpace)
            .with("needed", needed)
            .with("free", free),
        ChangeError::TooManyReplicas { broker, limit, .. } => said(Reason::TooManyPartitions)
            .with("broker", broker)
            .with("limit", limit),
        ChangeError::NoSpaceForReplicas { needed, free, .. } => said(Reason::NoSpace)
            .with("needed", needed)
            .with("free", free),
        ChangeError::UpgradeFirst { broker, .. } => {
            said(Reason::UpgradeFirst).with("broker", broker)
        }
        ChangeError::OverQuota { retry_after } => {
            said(Reason::Overloaded).with("retry_after_ms", retry_after.as_millis())
        }
        ChangeError::TooManyWaiting { bytes, limit } => said(Reason::Overloaded)
            .with("bytes", bytes)
            .with("limit", limit),
        ChangeError::Stopped { .. } => said(Reason::PartitionStopped),
        ChangeError::OutcomeUnknown => said(Reason::OutcomeUnknown),
        ChangeError::TooLarge { .. } => said(Reason::InvalidField),
        ChangeError::ShuttingDown => said(Reason::ShuttingDown),
    }
}
