use super::*;

const ME: BrokerId = BrokerId::new(0);
const OTHER: BrokerId = BrokerId::new(1);

fn led(term: u64, leader: u64) -> GroupLeadership {
    GroupLeadership {
        term,
        leader: Some(ReplicaId::new(leader)),
        in_sync: vec![ReplicaId::new(leader)],
    }
}

fn leader(table: &LeaderTable, group: u16) -> Option<u64> {
    let reported = table.leader_of(GroupId::State(group))?;
    reported.leadership.leader.map(|leader| leader.get())
}

#[test]
fn a_higher_term_wins_and_a_stale_one_is_ignored() {
    let table = LeaderTable::new(ME);
    let group = GroupId::State(1);
    table.merge_leaders(OTHER, false, [(group, led(5, 1))]);
    table.merge_leaders(BrokerId::new(2), false, [(group, led(4, 2))]);
    assert_eq!(leader(&table, 1), Some(1));
    table.publish(group, led(6, 0));
    assert_eq!(leader(&table, 1), Some(0));
    // The leader of an old term cannot retract a newer leadership.
    let gone = GroupLeadership {
        leader: None,
        ..led(5, 1)
    };
    table.merge_leaders(OTHER, false, [(group, gone)]);
    assert_eq!(leader(&table, 1), Some(0));
}

#[test]
fn a_full_update_retracts_what_it_does_not_repeat() {
    let table = LeaderTable::new(ME);
    let groups = [1, 2].map(|group| (GroupId::State(group), led(3, 1)));
    table.merge_leaders(OTHER, true, groups.clone());
    table.merge_leaders(OTHER, true, [groups[1].clone()]);
    assert_eq!((leader(&table, 1), leader(&table, 2)), (None, Some(1)));
}

#[test]
fn reports_of_a_disconnected_peer_are_kept_and_marked() {
    let table = LeaderTable::new(ME);
    table.merge_leaders(OTHER, true, [(GroupId::State(1), led(3, 1))]);
    table.merge_load(OTHER, GossipedLoad::default());
    table.set_connected(OTHER, false);
    assert!(
        table
            .leader_of(GroupId::State(1))
            .unwrap()
            .disconnected_for
            .is_some()
    );
    assert!(table.load_of(OTHER).unwrap().disconnected_for.is_some());
    table.set_connected(OTHER, true);
    assert_eq!(
        table.leader_of(GroupId::State(1)).unwrap().disconnected_for,
        None
    );
}

#[test]
fn a_peer_gets_a_full_update_in_parts_and_then_changes() {
    let table = LeaderTable::new(ME);
    for group in 0..5 {
        table.publish(GroupId::State(group), led(1, 0));
    }
    table.begin(OTHER);
    let first = table.next_for(OTHER, 3).unwrap();
    assert!(first.begins);
    assert_eq!(first.leaders.len(), 3);
    let second = table.next_for(OTHER, 3).unwrap();
    assert!(!second.begins);
    assert_eq!(second.leaders.len(), 2);
    assert_eq!(table.next_for(OTHER, 3), None);
    // An identical report is not a change; two changes are coalesced.
    table.publish(GroupId::State(1), led(1, 0));
    assert_eq!(table.next_for(OTHER, 3), None);
    table.publish(GroupId::State(1), led(2, 0));
    table.publish(GroupId::State(1), led(3, 0));
    let change = table.next_for(OTHER, 3).unwrap();
    assert_eq!(change.leaders, [(GroupId::State(1), led(3, 0))]);
    table.end(OTHER);
    table.publish(GroupId::State(1), led(4, 0));
    assert_eq!(table.next_for(OTHER, 3), None);
}

#[test]
fn changes_are_watched() {
    let table = LeaderTable::new(ME);
    let mut watch = table.watch();
    table.merge_leaders(OTHER, false, [(GroupId::State(1), led(3, 1))]);
    assert!(watch.has_changed().unwrap());
    watch.mark_unchanged();
    table.merge_leaders(OTHER, false, [(GroupId::State(1), led(3, 1))]);
    assert!(!watch.has_changed().unwrap());
}

#[tokio::test(start_paused = true)]
async fn sweep_removes_a_late_report_of_a_deleted_group_and_keeps_one_of_a_new_group() {
    let table = LeaderTable::new(ME);
    let [deleted, own, kept, new] = [1, 2, 3, 4].map(GroupId::State);
    table.forget_everywhere(deleted);
    table.merge_leaders(OTHER, false, [(deleted, led(3, 1)), (kept, led(3, 1))]);
    table.publish(own, led(3, 0));
    let age = Duration::from_secs(60);
    tokio::time::advance(age).await;
    table.merge_leaders(OTHER, false, [(new, led(3, 1))]);
    table.begin(OTHER);
    table.sweep(age, |group| group == kept);
    let is_left = [deleted, own, kept, new].map(|group| table.leader_of(group).is_some());
    assert_eq!(is_left, [false, false, true, true]);
    let update = table.next_for(OTHER, 10).unwrap();
    assert_eq!(update.leaders, [], "a swept group is not gossiped");
}
