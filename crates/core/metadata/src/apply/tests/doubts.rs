use model::ReplicaId;

use super::*;
use crate::command::{AcceptLoss, EndedDoubt, NoteDoubts, ReportedDoubt, TopicIdPartition};
use crate::doubt::DoubtStatus;

fn partition_id() -> TopicIdPartition {
    TopicIdPartition {
        topic: topic_id(1),
        partition: PartitionIndex::new(0),
    }
}

fn ended() -> EndedDoubt {
    EndedDoubt {
        topic: partition_id().topic,
        partition: partition_id().partition,
        is_lost: true,
    }
}

fn note(replica: u64, since: Option<u64>) -> Command {
    let arisen = since.map(|since| ReportedDoubt {
        topic: partition_id().topic,
        partition: partition_id().partition,
        since,
    });
    Command::NoteDoubts(NoteDoubts {
        replica: ReplicaId::new(replica),
        ended: arisen.is_none().then(ended).into_iter().collect(),
        arisen: arisen.into_iter().collect(),
    })
}

fn doubts(state: &ClusterState) -> Vec<(u64, u64, DoubtStatus)> {
    let topic = state.topic(topic_id(1)).unwrap();
    let doubts = topic.partitions()[0].doubts.iter();
    doubts
        .map(|doubt| (doubt.replica.get(), doubt.since, doubt.state))
        .collect()
}

fn cluster() -> ClusterState {
    let mut state = cluster_of(3);
    create(&mut state, 1, "t", 1).unwrap();
    state
}

fn accept(state: &ClusterState) -> AcceptLoss {
    state.plan_accept_loss(&name("t"), None).unwrap()
}

#[test]
fn a_doubt_is_known_until_it_ends() {
    let mut state = cluster();
    for _ in 0..2 {
        state.apply(&note(1, Some(4))).unwrap();
        assert_eq!(doubts(&state), [(1, 4, DoubtStatus::Open)]);
    }
    state.apply(&note(0, Some(2))).unwrap();
    assert_eq!(
        doubts(&state),
        [(0, 2, DoubtStatus::Open), (1, 4, DoubtStatus::Open)]
    );
    state.apply(&note(1, None)).unwrap();
    assert_eq!(doubts(&state), [(0, 2, DoubtStatus::Open)]);
    // A replica that does not belong to the partition.
    state.apply(&note(7, Some(2))).unwrap();
    assert_eq!(doubts(&state).len(), 1);
}

#[test]
fn accepting_a_loss_does_not_cover_later_doubts() {
    let mut state = cluster();
    state.apply(&note(0, Some(2))).unwrap();
    state.apply(&note(1, Some(4))).unwrap();
    let command = Command::AcceptLoss(accept(&state));
    // Another power cut comes first.
    state.apply(&note(1, Some(6))).unwrap();
    let accepted = state.apply(&command).unwrap().answer;
    assert_eq!(accepted, CommandReply::LossAccepted { accepted: 1 });
    let after = [(0, 2, DoubtStatus::Accepted), (1, 6, DoubtStatus::Open)];
    assert_eq!(doubts(&state), after);
    // Proposed again, it accepts nothing more.
    let again = state.apply(&command).unwrap().answer;
    assert_eq!(again, CommandReply::LossAccepted { accepted: 0 });
    assert_eq!(doubts(&state), after);
    // The lost state stays visible until the replica's next doubt.
    state.apply(&note(0, None)).unwrap();
    assert_eq!(doubts(&state)[0], (0, 2, DoubtStatus::Lost));
    state.apply(&note(0, None)).unwrap();
    assert_eq!(doubts(&state)[0], (0, 2, DoubtStatus::Lost));
    state.apply(&note(0, Some(3))).unwrap();
    assert_eq!(doubts(&state)[0], (0, 3, DoubtStatus::Open));
    // One that was readmitted after all has lost nothing.
    let accepted = Command::AcceptLoss(accept(&state));
    state.apply(&accepted).unwrap();
    let readmitted = EndedDoubt {
        is_lost: false,
        ..ended()
    };
    let command = Command::NoteDoubts(NoteDoubts {
        replica: ReplicaId::new(0),
        arisen: Vec::new(),
        ended: vec![readmitted],
    });
    state.apply(&command).unwrap();
    assert_eq!(doubts(&state), [(1, 6, DoubtStatus::Accepted)]);
}

#[test]
fn where_nothing_is_in_doubt_there_is_no_loss_to_accept() {
    let mut state = cluster();
    let refused = state.plan_accept_loss(&name("t"), None).unwrap_err();
    assert!(refused.to_string().contains("no replica"), "{refused}");
    state.apply(&note(0, Some(2))).unwrap();
    let other = Some(PartitionIndex::new(9));
    let refused = state.plan_accept_loss(&name("t"), other).unwrap_err();
    assert!(matches!(refused, MetadataRefusal::UnknownPartition { .. }));
    state.apply(&Command::AcceptLoss(accept(&state))).unwrap();
    let refused = state.plan_accept_loss(&name("t"), None).unwrap_err();
    assert!(matches!(refused, MetadataRefusal::NothingInDoubt { .. }));
}
