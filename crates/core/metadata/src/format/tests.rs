use proptest::prelude::*;

use super::*;
use crate::apply::tests::{cluster_id, cluster_of, create, name, register, topic_id};
use crate::limits::ClusterLimits;
use crate::test_seed::{seeded, seeded_properties};

mod access;
mod arbitrary;
mod arbitrary_access;
mod golden;

use arbitrary::{any_answer, any_command, run};

/// How many clusters are driven by random commands.
const RUNS: usize = 100;

proptest! {
    #![proptest_config(seeded_properties())]

    #[test]
    fn a_command_reads_back_as_it_was_written(command in any_command()) {
        let bytes = command.encode().unwrap();
        prop_assert_eq!(Command::decode(&bytes), Ok(command));
    }

    #[test]
    fn an_answer_reads_back_as_it_was_written(answer in any_answer()) {
        prop_assert_eq!(decode_answer(&encode_answer(&answer)), Ok(answer));
    }

    #[test]
    fn a_command_cut_anywhere_is_an_error(command in any_command()) {
        let bytes = command.encode().unwrap();
        for end in 0..bytes.len() {
            prop_assert!(Command::decode(&bytes[..end]).is_err(), "cut at {}", end);
        }
    }

    #[test]
    fn any_bytes_are_read_or_refused_but_never_panic(
        kind in prop::sample::select(vec![COMMAND, ANSWER, SNAPSHOT]),
        bytes in prop::collection::vec(
            prop_oneof![prop::sample::select(b"ntbl-\0\x01\x02".to_vec()), any::<u8>()],
            0..200,
        ),
    ) {
        let message: Vec<u8> = [&[b'S', b'M', kind, FORMAT_VERSION][..], &bytes].concat();
        let _ = Command::decode(&message);
        let _ = decode_answer(&message);
        let _ = ClusterState::decode_snapshot(&message);
    }

    #[test]
    fn a_changed_byte_is_refused_or_read_as_what_it_then_says(
        command in any_command(),
        at in any::<prop::sample::Index>(),
        flipped in 1u8..=255,
    ) {
        let mut bytes = command.encode().unwrap().to_vec();
        let at = at.index(bytes.len());
        // The version byte is tested elsewhere: older versions have other encodings.
        prop_assume!(at != 3);
        bytes[at] ^= flipped;
        // Encodings are unique: whatever decodes from changed bytes encodes to the same bytes, if perhaps in an
        // older version.
        if let Ok(other) = Command::decode(&bytes) {
            let again = other.encode().unwrap();
            prop_assert_eq!(&again[4..], &bytes[4..]);
        }
    }
}

#[test]
fn a_snapshot_of_any_reached_state_round_trips_and_behaves_the_same() {
    let mut rng = seeded();
    for _ in 0..RUNS {
        let mut state = run(&mut rng, 60);
        let bytes = state.encode_snapshot();
        let mut restored = ClusterState::decode_snapshot(&bytes).unwrap();
        assert_eq!(restored, state);
        for number in 0..20 {
            let command = arbitrary::next_command(&mut rng, &state, number);
            assert_eq!(restored.apply(&command), state.apply(&command));
        }
        assert_eq!(restored, state);
    }
}

#[test]
fn a_snapshot_cut_anywhere_is_an_error() {
    let mut rng = seeded();
    let bytes = run(&mut rng, 40).encode_snapshot();
    for end in 0..bytes.len() {
        assert!(ClusterState::decode_snapshot(&bytes[..end]).is_err());
    }
}

#[test]
fn the_snapshot_of_an_empty_state_reads_back() {
    let empty = ClusterState::new();
    let bytes = empty.encode_snapshot();
    assert_eq!(ClusterState::decode_snapshot(&bytes), Ok(empty));
}

#[test]
fn a_snapshot_that_contradicts_itself_is_refused() {
    let mut state = cluster_of(1);
    create(&mut state, 1, "a", 1).unwrap();
    state.deleted_topics.push_back(topic_id(1));
    assert_eq!(
        ClusterState::decode_snapshot(&state.encode_snapshot()),
        Err(DecodeError::Inconsistent {
            invariant: "a deleted topic does not exist"
        })
    );
    state.deleted_topics.clear();
    state.next_replica = 0;
    assert!(matches!(
        ClusterState::decode_snapshot(&state.encode_snapshot()),
        Err(DecodeError::Inconsistent { .. })
    ));
}

#[test]
fn a_count_is_not_believed() {
    for count in [0x00ff_ffff, u32::MAX] {
        let mut bytes = vec![b'S', b'M', COMMAND, FORMAT_VERSION, b'l'];
        bytes.extend_from_slice(&count.to_le_bytes());
        bytes.extend_from_slice(b"n\x04\0\0\0\0\0\0\0");
        assert_eq!(
            Command::decode(&bytes),
            Err(DecodeError::TooLong {
                at: 4,
                found: u64::from(count),
                limit: 1_000_000
            })
        );
    }
    let bytes = b"SMC\x06l\x40\x42\x0f\0n\x04\0\0\0\0\0\0\0";
    assert_eq!(
        Command::decode(bytes),
        Err(DecodeError::Truncated {
            at: 9,
            wanted: 1_000_000 - 9
        })
    );
}

#[test]
fn a_map_out_of_order_or_with_a_key_twice_is_refused() {
    let update = |names: [&str; 2]| {
        let mut bytes = b"SMC\x06l\x02\0\0\0n\x06\0\0\0\0\0\0\0l\x03\0\0\0".to_vec();
        bytes.extend([&b"b\x10\0\0\0"[..], &[7; 16], b"l\x02\0\0\0"].concat());
        for name in names {
            bytes.extend([b"l\x02\0\0\0t\x01\0\0\0", name.as_bytes(), b"t\0\0\0\0"].concat());
        }
        bytes.extend(b"l\0\0\0\0");
        Command::decode(&bytes)
    };
    assert!(update(["a", "b"]).is_ok());
    for names in [["b", "a"], ["a", "a"]] {
        assert!(matches!(
            update(names),
            Err(DecodeError::KeysNotAscending { .. })
        ));
    }
}

#[test]
fn another_version_kind_or_tail_is_refused() {
    let bytes = register(0, 0, 1).encode().unwrap();
    let mut newer = bytes.to_vec();
    newer[3] = FORMAT_VERSION + 1;
    assert_eq!(
        Command::decode(&newer),
        Err(DecodeError::OtherVersion {
            found: FORMAT_VERSION + 1,
            known: FORMAT_VERSION
        })
    );
    let wanted = 'S';
    assert_eq!(
        ClusterState::decode_snapshot(&bytes),
        Err(DecodeError::NotThisKind { wanted })
    );
    let at = bytes.len() as u64;
    assert_eq!(
        Command::decode(&[&bytes[..], b"xy"].concat()),
        Err(DecodeError::TrailingBytes { at, bytes: 2 })
    );
}

#[test]
fn a_command_that_no_replica_could_read_is_not_encoded() {
    let Command::RegisterBroker(mut command) = register(0, 0, 1) else {
        panic!("register builds another command");
    };
    command.grpc_address = "a".repeat((64 << 10) + 1);
    assert!(matches!(
        Command::RegisterBroker(command).encode(),
        Err(EncodeError(DecodeError::TooLong { limit: 65536, .. }))
    ));
}
