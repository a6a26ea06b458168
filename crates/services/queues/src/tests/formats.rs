//! Golden bytes, and bytes that are not a command or a snapshot.

use super::*;

const COMMANDS: [&str; 5] = [
    "01140300",
    "01140301020100",
    "01140302020100040301070214010001010201010501013c000132017801010401000200010901000100010201000103\
     010400021401000001020001050309010001000106030801070301080601010100000109010402000100010901040200\
     01010001090104020001020109010402000103010901040200010401090104020001050100010a06010b010c00010d01\
     010402010e00",
    "01140303020100",
    "011403040702010902",
];

const SNAPSHOT: &str = "\
    011400080801cad702010201010001050401000501050002010001010002000103000004010202010000030105010301\
    01000002010101013c0001320178010104010002000109010001000001010402140a0000013c000000010101140a0101\
    013c000001e40f020201140a0100013c000000010100010001e40f0001140a0100013c00000002010000050100010001\
    140a0100013c000001001401020100050100000000010201020102010005040000011400020300000000000000000000\
    00010000000104010000000001020200000100000000020100010108000000000002000000140000020105000100010601";

/// Every action and every operation.
fn commands() -> [QueueCommand; 5] {
    let batch = BatchClaim { crc: 7, records: 2 };
    let consumer = ConsumerNumber(3);
    let settle = |how| Op::Settle(vec![lease(4, 2, 1)], how);
    let operations = [
        Op::Skip,
        configure(
            2,
            MessageSource::Window(Some(Offset::new(5))),
            distinct_settings,
        ),
        delete(true, false),
        Op::Touch,
        Op::Enqueue(EnqueueRun {
            priority: 1,
            ttl: Some(ms(2000)),
            ..plain(2)
        }),
        attach(3, 9, |terms| {
            (terms.priority, terms.is_pulling) = (-1, true)
        }),
        Op::SetLimit(consumer, 8),
        Op::Detach(consumer),
        Op::Take {
            count: 6,
            taker: timed(1000),
        },
        settle(Settlement::Accept),
        settle(Settlement::Fail(None)),
        settle(Settlement::Requeue),
        settle(Settlement::Unsent),
        settle(Settlement::Reject),
        settle(Settlement::Extend(ms(1000))),
        Op::ReleaseOwner(OwnerTag(6)),
        Op::Purge,
        Op::RemoveDead(None),
        Op::Redrive(Some(vec![run(4, 2)])),
        Op::ResetWindow(None),
    ];
    let operations = operations.map(|operation| (Q, operation)).to_vec();
    let round = SessionRound {
        session: B,
        sequence: 4,
        events_seen: 3,
        batch: Some(batch),
        operations,
    };
    let moved = QueueAction::Moved {
        batch,
        from: vec![(Offset::new(9), 2)],
    };
    let actions = [
        QueueAction::Tick,
        QueueAction::Open(B),
        QueueAction::Round(round),
        QueueAction::End(B),
        moved,
    ];
    actions.map(|action| QueueCommand {
        is_paced: false,
        now: Timestamp::from_millis(10),
        log_start: Offset::new(3),
        action,
    })
}

fn distinct_settings(settings: &mut QueueSettings) {
    settings.priority_max = 1;
    settings.message_ttl = Some(ms(60_000));
    (settings.length_max, settings.bytes_max) = (Some(50), Some(120));
    settings.overflow = QueueOverflow::Reject;
    (settings.failures_max, settings.held_max) = (Some(4), Some(9));
    (settings.backoff, settings.backoff_max) = (ms(1000), ms(2000));
    settings.is_auto_delete = true;
}

/// A list with messages in every state and a moved record, a window, and unseen events.
fn engine() -> QueueEngine {
    let mut log = TestLog::list(distinct_settings);
    log.now = 10;
    log.enqueue(plain(6));
    log.take_as(3, timed(1000));
    log.settle(lease(0, 1, 1), Settlement::Reject);
    log.settle(lease(1, 1, 1), Settlement::Fail(None));
    let batch = log.batch(1);
    log.apply(QueueAction::Moved {
        batch,
        from: vec![(Offset::ZERO, 1)],
    });
    let window = configure(3, MessageSource::Window(Some(Offset::new(2))), |_| {});
    let take = Op::Take {
        count: 2,
        taker: MessageTaker::Request(LeaseTerm::Session, Some(OwnerTag(8))),
    };
    log.round(
        B,
        None,
        vec![
            (Q, attach(5, 1, |_| {})),
            (QueueNumber(2), window),
            (QueueNumber(2), take),
        ],
    );
    log.batch(1);
    log.engine
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[test]
fn the_stored_bytes_do_not_change() {
    let found = (
        commands().map(|command| hex(&command.encode())),
        hex(&engine().encode()),
    );
    // No unfinished work and no marks follow what version 1 has.
    let snapshot = format!("03{}0000", &SNAPSHOT[2..]);
    assert_eq!(found, (COMMANDS.map(String::from), snapshot));
    let outcomes = [
        ActionOutcome::Applied,
        ActionOutcome::Resend,
        ActionOutcome::SessionEnded,
    ];
    for (outcome, variant) in outcomes.into_iter().zip(0..) {
        assert_eq!(outcome.encode()[..], [1, variant]);
        assert_eq!(ActionOutcome::decode(&[1, variant]), Some(outcome));
    }
    assert_eq!(ActionOutcome::decode(&[1, 3]), None);
}

#[test]
fn snapshots_of_earlier_versions_are_read() {
    let newest = engine().encode();
    for (version, lists_lacking) in [(1, 2), (2, 1)] {
        let earlier = [&[version], &newest[1..newest.len() - lists_lacking]].concat();
        assert_eq!(QueueEngine::decode(&earlier).unwrap().encode(), newest);
    }
}

#[test]
fn a_paced_command_differs_only_in_its_version() {
    for (command, bytes) in commands().into_iter().zip(COMMANDS) {
        let paced = QueueCommand {
            is_paced: true,
            ..command
        };
        assert_eq!(hex(&paced.encode()), format!("02{}", &bytes[2..]));
        assert_eq!(QueueCommand::decode(&paced.encode()), Ok(paced));
    }
}

#[test]
fn truncated_extended_and_newer_bytes_are_refused() {
    let refuses = |bytes: &[u8], decode: fn(&[u8]) -> Option<QueueFormatError>| {
        assert_eq!(decode(bytes), None);
        for end in 0..bytes.len() {
            assert!(matches!(
                decode(&bytes[..end]),
                Some(QueueFormatError::Malformed(_))
            ));
        }
        assert_eq!(
            decode(&[bytes, &[0]].concat()),
            Some(QueueFormatError::TrailingBytes { count: 1 })
        );
        assert_eq!(
            decode(&[&[4], &bytes[1..]].concat()),
            Some(QueueFormatError::UnknownVersion { found: 4 })
        );
    };
    for command in commands() {
        refuses(&command.encode(), |bytes| QueueCommand::decode(bytes).err());
    }
    refuses(&engine().encode(), |bytes| QueueEngine::decode(bytes).err());
}

#[test]
fn a_huge_length_allocates_nothing() {
    let length = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f];
    let (command, snapshot) = (commands()[2].encode(), engine().encode());
    for end in 1..snapshot.len() {
        let with_length = |bytes: &[u8]| [&bytes[..end.min(bytes.len())], &length].concat();
        assert!(QueueEngine::decode(&with_length(&snapshot)).is_err());
        assert!(QueueCommand::decode(&with_length(&command[..command.len() - 4])).is_err());
    }
}

#[test]
fn a_snapshot_that_miscounts_a_record_is_refused() {
    let mut bytes = engine().encode().to_vec();
    // Two empty lists follow the records.
    *bytes.iter_mut().nth_back(2).unwrap() += 1;
    let error = QueueEngine::decode(&bytes).unwrap_err();
    assert!(matches!(error, QueueFormatError::Inconsistent { .. }));
}
