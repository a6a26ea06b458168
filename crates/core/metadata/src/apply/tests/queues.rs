use model::name::QUEUE_LOGS_TOPIC;

use super::*;
use crate::command::EnableQueues;
use crate::format::{DecodeError, decode_answer, encode_answer};

fn planned(state: &ClusterState, id: u8) -> Result<Command, MetadataRefusal> {
    let plan = state.plan_queues(&PlacementHints::default(), topic_id(id))?;
    Ok(plan.command)
}

fn enabled(brokers: u8) -> ClusterState {
    let mut state = cluster_of(brokers);
    state.apply(&planned(&state, 9).unwrap()).unwrap();
    state
}

#[test]
fn enabling_creates_the_queue_logs_and_names_the_founders() {
    for (brokers, partitions, replicas, founders) in [(1, 4, 1, 1), (4, 8, 3, 3), (20, 32, 3, 5)] {
        let state = enabled(brokers);
        let logs = state.queue_logs().unwrap();
        assert_eq!(logs.name().as_str(), QUEUE_LOGS_TOPIC);
        assert_eq!(logs.partition_count(), partitions);
        assert_eq!(logs.replication_factor().get(), replicas);
        assert_eq!(logs.config().retention, None);
        assert!(logs.config().batch_bytes_max >= 17 << 20);
        let wanted: Vec<_> = (0..founders).map(ReplicaId::new).collect();
        assert_eq!(state.topology_founders(), wanted);
    }
}

#[test]
fn a_raised_format_needs_no_queues_and_pacing_does_not_lower_it() {
    let raise = Command::RaiseFormat(crate::command::RaisedFormat(12));
    assert_eq!(
        Command::decode(&raise.encode().unwrap()).as_ref(),
        Ok(&raise)
    );
    for mut state in [cluster_of(1), enabled(3)] {
        let answer = Ok(state.apply(&raise).unwrap().answer);
        assert_eq!(decode_answer(&encode_answer(&answer)), Ok(answer));
        let _ = state.apply(&Command::PaceQueues);
        let bytes = state.encode_snapshot();
        assert_eq!(bytes[3], 12);
        assert_eq!(ClusterState::decode_snapshot(&bytes), Ok(state));
    }
}

#[test]
fn a_refused_command_in_the_log_raises_the_format() {
    let for_unknown_user = Command::ChangeAccess(crate::access::AccessChange::AddScram {
        name: model::access::UserName::new("app").unwrap(),
        password_serial: 1,
        set: Vec::new(),
    });
    let mut state = cluster_of(1);
    let _ = state.apply(&for_unknown_user);
    assert_eq!(state.least_version(), for_unknown_user.least_version());
    assert_eq!(
        ClusterState::decode_snapshot(&state.encode_snapshot()),
        Ok(state)
    );
}

#[test]
fn pacing_needs_queues_and_raises_the_format_of_every_later_snapshot() {
    let pace = Command::decode(&Command::PaceQueues.encode().unwrap()).unwrap();
    assert_eq!(pace.least_version(), 11);
    refused(&mut cluster_of(1), &pace);
    let mut state = enabled(3);
    let answer = Ok(state.apply(&pace).unwrap().answer);
    assert_eq!(decode_answer(&encode_answer(&answer)), Ok(answer));
    for sessions in [None, Some(None), Some(Some(Default::default()))] {
        state.access = sessions.map(|sessions| crate::access::AccessState {
            sessions,
            version: 1,
            ..Default::default()
        });
        let bytes = state.encode_snapshot();
        assert_eq!(bytes[3], 11);
        assert_eq!(ClusterState::decode_snapshot(&bytes).as_ref(), Ok(&state));
    }
}

#[test]
fn of_two_concurrent_commands_the_first_counts() {
    let mut state = cluster_of(3);
    let [first, second] = [1, 2].map(|id| planned(&state, id).unwrap());
    let answer = state.apply(&first).unwrap().answer;
    assert_eq!(repeated(&mut state, &first), answer);
    assert_eq!(repeated(&mut state, &second), answer);
}

#[test]
fn a_users_topic_of_that_name_stays_plain_and_blocks_enabling() {
    let mut state = cluster_of(1);
    let early = planned(&state, 9).unwrap();
    create(&mut state, 1, QUEUE_LOGS_TOPIC, 1).unwrap();
    let name = name(QUEUE_LOGS_TOPIC);
    let taken = MetadataRefusal::QueueLogsNameTaken { name };
    assert_eq!(refused(&mut state, &early), taken);
    assert_eq!(planned(&state, 9), Err(taken));
    assert!(!state.is_internal(topic_id(1)));
    assert_eq!(state.least_version(), 6);
    state.apply(&Command::DeleteTopic(topic_id(1))).unwrap();
    state.apply(&early).unwrap();
}

#[test]
fn the_queue_logs_can_be_changed_but_not_deleted() {
    let mut state = enabled(3);
    let name = name(QUEUE_LOGS_TOPIC);
    let hints = PlacementHints::default();
    let grow = state.plan_partitions(&hints, &name, 7, None).unwrap();
    state.apply(&grow).unwrap();
    let lax = Command::UpdateTopicConfigs(UpdateTopicConfigs {
        topic: topic_id(9),
        set: [("durability".to_owned(), "page-cache".to_owned())].into(),
        remove: [].into(),
    });
    state.apply(&lax).unwrap();
    assert_eq!(state.queue_logs().unwrap().partition_count(), 7);
    let refusal = refused(&mut state, &Command::DeleteTopic(topic_id(9)));
    assert_eq!(state.plan_deletion(&name), Err(refusal.clone()));
    assert_eq!(refusal, MetadataRefusal::InternalTopic { name });
    let answer = encode_answer(&Err(refusal.clone()));
    assert_eq!((answer[3], decode_answer(&answer)), (9, Ok(Err(refusal))));
}

#[test]
fn another_name_or_impossible_founders_are_refused() {
    let faults: [fn(&mut EnableQueues); 4] = [
        |command| command.logs.name = name("orders"),
        |command| command.topology_founders.clear(),
        |command| command.topology_founders.push(ReplicaId::new(0)),
        |command| command.topology_founders.push(ReplicaId::new(77)),
    ];
    let mut state = cluster_of(3);
    for fault in faults {
        let Ok(Command::EnableQueues(mut command)) = planned(&state, 9) else {
            panic!("another command is planned");
        };
        fault(&mut command);
        let refusal = refused(&mut state, &Command::EnableQueues(command));
        assert_eq!(refusal, MetadataRefusal::QueuesMisplanned);
    }
}

#[test]
fn version_9_is_written_with_and_without_the_parts_of_versions_7_and_8() {
    let command = planned(&cluster_of(1), 9).unwrap();
    let mut bytes = command.encode().unwrap().to_vec();
    assert!(bytes.starts_with(b"SMC\x09l\x02\0\0\0n\x14\0\0\0\0\0\0\0l\x02\0\0\0"));
    assert_eq!(Command::decode(&bytes), Ok(command));
    bytes[3] = 8;
    assert!(Command::decode(&bytes).is_err());

    let mut state = enabled(1);
    let end = [
        &b"--l\x02\0\0\0b\x10\0\0\0"[..],
        &[9; 16],
        b"l\x01\0\0\0n\0\0\0\0\0\0\0\0",
    ];
    assert!(state.encode_snapshot().ends_with(&end.concat()));
    for _ in 0..2 {
        let snapshot = state.encode_snapshot();
        assert_eq!([state.least_version(), snapshot[3]], [9; 2]);
        assert_eq!(ClusterState::decode_snapshot(&snapshot).unwrap(), state);
        let close = Command::ChangeAccess(crate::AccessChange::SetClosed(true));
        state.apply(&close).unwrap();
    }
    state.remove_topic(topic_id(9));
    assert!(matches!(
        ClusterState::decode_snapshot(&state.encode_snapshot()),
        Err(DecodeError::Inconsistent { .. })
    ));
}
