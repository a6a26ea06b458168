//! What a replica keeps when its doubt ends.

use model::{GroupId, ReplicaId};
use segment_log::disk::SimulatedDisk;
use tokio::runtime::Handle;

use super::*;
use crate::group::tests::context_on;
use crate::raft::types::raft_id;

#[tokio::test]
async fn once_a_doubt_has_ended_nothing_passes_for_committed_that_was_so_before() {
    for (leader, vote) in [
        (None, Vote::new(4, 0)),
        (Some(3), Vote::new_committed(3, 1)),
    ] {
        end_doubt_of(leader, vote).await;
    }
}

#[tokio::test]
async fn a_handle_that_outlives_the_task_does_not_keep_the_group_from_opening_the_log() {
    let recovering = replica();
    let directory = recovering.context.directory.clone();
    let path = recovering.path.clone();
    let _outliving = directory.open_log(&path, LogSettings::default()).unwrap();
    let task = DoubtTask::new(1, 0);
    task.begin(recovering, drop);
    task.stop().await;
    directory.open_log(&path, LogSettings::default()).unwrap();
}

fn replica() -> RecoveringReplica {
    RecoveringReplica {
        home: Handle::current(),
        group: GroupId::METADATA,
        path: "partitions/t/0".into(),
        key: b"p".to_vec(),
        settings: LogSettings::default(),
        others: Arc::new(Vec::new),
        context: context_on(SimulatedDisk::new(1).mount()),
    }
}

/// Readmits the replica under a leader of this term, or accepts the loss if there is none.
async fn end_doubt_of(leader: Option<u64>, expected: Vote) {
    let recovering = replica();
    let votes = recovering.context.votes.clone();
    let directory = recovering.context.directory.clone();
    let key = recovering.key.clone();
    let vote = Vote::new_committed(3, 1);
    votes.save(&key, vote, Some(raft_id(3, 77))).unwrap();
    let following = LogCopier {
        log: directory
            .open_log(&recovering.path, recovering.settings.clone())
            .unwrap(),
        others: recovering.others(),
        pace: recovering.context.pace.clone(),
    };
    let task = DoubtTask::new(1, 1);
    let ended = match leader {
        None => task.accept(&recovering, &following, 1).await,
        Some(term) => {
            let by = CopiedLeader {
                leader: ReplicaId::new(2),
                term: Term::new(term).unwrap(),
            };
            task.readmit(&recovering, &following.log, by).await
        }
    };
    ended.unwrap();
    assert_eq!(votes.read(&key).unwrap(), Some(expected));
    assert_eq!(votes.committed(&key).unwrap(), None);
}
