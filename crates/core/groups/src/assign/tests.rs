use proptest::prelude::*;

use super::*;

const ASSIGNORS: [ServerAssignor; 2] = [ServerAssignor::Uniform, ServerAssignor::Range];

/// Members by number, each with the topics that it subscribes to.
type Subscribers = BTreeMap<u8, BTreeSet<u8>>;

fn topic(number: u8) -> TopicId {
    TopicId::from_bytes([number; 16])
}

fn member(number: u8) -> MemberId {
    MemberId::new(&format!("member-{number:03}")).unwrap()
}

fn counts(topics: &[u32]) -> BTreeMap<TopicId, u32> {
    (0..).map(topic).zip(topics.iter().copied()).collect()
}

fn assign(
    assignor: ServerAssignor,
    topics: &[u32],
    members: &Subscribers,
    before: &TargetAssignment,
) -> TargetAssignment {
    let ids: Vec<_> = members.keys().map(|number| member(*number)).collect();
    let (none, topics) = (BTreeSet::new(), counts(topics));
    let members = ids.iter().zip(members.values());
    let wishes = AssignmentSpec {
        topics: &topics,
        members: members
            .map(|(member, subscribed)| MemberSpec {
                member,
                topics: subscribed.iter().map(|number| topic(*number)).collect(),
                before: before.get(member).unwrap_or(&none),
            })
            .collect(),
    };
    assignor.assign(&wishes)
}

fn loads(assignment: &TargetAssignment) -> Vec<usize> {
    assignment.values().map(BTreeSet::len).collect()
}

/// Partitions that moved away from a member that is still in the group.
fn moved(before: &TargetAssignment, now: &TargetAssignment) -> usize {
    let lost = |(member, had): (&MemberId, &BTreeSet<PartitionId>)| {
        now.get(member).map_or(0, |has| had.difference(has).count())
    };
    before.iter().map(lost).sum()
}

fn everybody(members: std::ops::Range<u8>, topics: &[u8]) -> Subscribers {
    let topics: BTreeSet<u8> = topics.iter().copied().collect();
    members.map(|number| (number, topics.clone())).collect()
}

#[test]
fn topics_of_one_size_are_cut_into_the_same_ranges() {
    let members = everybody(0..3, &[0, 1]);
    let shares = assign(
        ServerAssignor::Range,
        &[7, 7],
        &members,
        &TargetAssignment::new(),
    );
    assert_eq!(loads(&shares), [6, 4, 4]);
    for assigned in shares.values() {
        let of = |number| {
            let here = assigned.iter().filter(move |of| of.topic == topic(number));
            here.map(|of| of.partition).collect::<Vec<_>>()
        };
        assert_eq!(of(0), of(1));
    }
}

#[test]
fn who_joins_takes_its_share_from_the_others_and_nothing_else_moves() {
    let mut before = TargetAssignment::new();
    for members in 1..=20 {
        let group = everybody(0..members, &[0]);
        let now = assign(ServerAssignor::Uniform, &[1_000], &group, &before);
        assert_eq!(
            moved(&before, &now),
            if members == 1 {
                0
            } else {
                1_000 / members as usize
            }
        );
        before = now;
    }
    let group = everybody(1..20, &[0]);
    let now = assign(ServerAssignor::Uniform, &[1_000], &group, &before);
    assert_eq!(moved(&before, &now), 0, "only the leaver's partitions move");
}

fn groups() -> impl Strategy<Value = (Vec<u32>, Subscribers)> {
    let topics = prop::collection::vec(0..9u32, 1..5);
    let subscribed = prop::collection::btree_set(0..5u8, 0..5);
    (
        topics,
        prop::collection::btree_map(0..12u8, subscribed, 0..8),
    )
}

proptest! {
    #[test]
    fn every_partition_has_one_owner_and_eligible_members_differ_by_at_most_one(
        (topics, members) in groups(),
        (others, earlier) in groups(),
    ) {
        for assignor in ASSIGNORS {
            let before = assign(assignor, &others, &earlier, &TargetAssignment::new());
            let now = assign(assignor, &topics, &members, &before);
            let mut seen = BTreeSet::new();
            for (number, subscribed) in &members {
                for partition in &now[&member(*number)] {
                    prop_assert!(seen.insert(*partition), "{partition:?} twice");
                    prop_assert!(subscribed.iter().any(|one| topic(*one) == partition.topic));
                }
            }
            let wanted = |of: TopicId| members.values().flatten().any(|one| topic(*one) == of);
            let there = counts(&topics);
            let there = there.iter().filter(|(of, _)| wanted(**of));
            prop_assert_eq!(seen.len() as u32, there.map(|(_, count)| *count).sum::<u32>());
            if assignor == ServerAssignor::Uniform {
                for (poor, subscribed) in &members {
                    let few = now[&member(*poor)].len();
                    for (rich, assigned) in &now {
                        let shares = assigned.iter().any(|of| {
                            subscribed.iter().any(|one| topic(*one) == of.topic)
                        });
                        prop_assert!(!shares || assigned.len() <= few + 1, "{rich} and {poor}");
                    }
                }
            }
            prop_assert_eq!(&assign(assignor, &topics, &members, &now), &now, "it settles");
        }
    }
}
