use model::ReplicaId;

use super::*;
use crate::apply::tests::{cluster_of, create, form, name, new_topic, register, topic_id};
use crate::config::ConfigError;
use crate::limits::ClusterLimits;

fn replicas_planned(brokers: u8, wanted: Option<u16>) -> Result<(u16, bool), MetadataRefusal> {
    let state = cluster_of(brokers);
    let mut topic = new_topic("a", 1);
    topic.replication_factor = wanted;
    let plan = state.plan_topic(&PlacementHints::default(), topic_id(1), &topic)?;
    let Command::CreateTopic(command) = &plan.command else {
        panic!("{plan:?}");
    };
    assert_eq!(
        command.partitions[0].replicas.len(),
        usize::from(command.replication_factor.get())
    );
    Ok((command.replication_factor.get(), plan.warning.is_some()))
}

#[test]
fn the_default_is_three_replicas_given_enough_brokers() {
    for (brokers, replicas) in [(1, 1), (3, 3), (5, 3)] {
        assert_eq!(replicas_planned(brokers, None), Ok((replicas, false)));
    }
}

#[test]
fn the_first_brokers_count_before_they_have_registered() {
    let mut state = ClusterState::new();
    state.apply(&form(3, ClusterLimits::default())).unwrap();
    let mut topic = new_topic("a", 1);
    for registered in 0..3 {
        let refused = MetadataRefusal::StillForming {
            registered,
            brokers: 3,
            wanted: 3,
        };
        for wanted in [None, Some(3)] {
            topic.replication_factor = wanted;
            assert_eq!(
                state.plan_topic(&PlacementHints::default(), topic_id(1), &topic),
                Err(refused.clone())
            );
        }
        let broker = registered as u32;
        state.apply(&register(broker, broker as u8, 1)).unwrap();
        // A topic with fewer replicas need not wait.
        topic.replication_factor = Some(1);
        state
            .plan_topic(&PlacementHints::default(), topic_id(1), &topic)
            .unwrap();
    }
    topic.replication_factor = None;
    state
        .plan_topic(&PlacementHints::default(), topic_id(1), &topic)
        .unwrap();
}

#[test]
fn pending_placements_count_as_load() {
    let state = cluster_of(3);
    let mut known = PlacementHints::default();
    let mut topic = new_topic("a", 1);
    topic.replication_factor = Some(1);
    for id in 1..=9 {
        let plan = state.plan_topic(&known, topic_id(id), &topic);
        let Command::CreateTopic(command) = plan.unwrap().command else {
            panic!("another command");
        };
        known.pending.extend(command.partitions);
    }
    for replica in [0, 1, 2].map(ReplicaId::new) {
        let on_it = known.pending.iter().filter(|p| p.replicas == [replica]);
        assert_eq!(on_it.count(), 3);
    }
}

#[test]
fn two_replicas_are_warned_about() {
    assert_eq!(replicas_planned(2, None), Ok((2, true)));
    assert_eq!(replicas_planned(3, Some(2)), Ok((2, true)));
    assert_eq!(replicas_planned(3, Some(1)), Ok((1, false)));
}

#[test]
fn no_or_too_many_replicas_are_refused() {
    assert_eq!(
        replicas_planned(1, Some(0)),
        Err(MetadataRefusal::NoReplicas { brokers: 1 })
    );
    let refusal = replicas_planned(2, Some(3)).unwrap_err();
    assert_eq!(
        refusal.to_string(),
        "3 replicas need 3 brokers, the cluster has 2; use at most 2 or add brokers"
    );
}

#[test]
fn bad_configs_are_refused_before_anything_is_proposed() {
    let state = cluster_of(3);
    let mut topic = new_topic("a", 1);
    let three = ("min.insync.replicas".to_owned(), "3".to_owned());
    topic.configs = BTreeMap::from([three]);
    assert_eq!(
        state.plan_topic(&PlacementHints::default(), topic_id(1), &topic),
        Err(MetadataRefusal::Config(ConfigError::AboveQuorum {
            wanted: 3,
            quorum: 2,
            replicas: 3
        }))
    );
}

#[test]
fn whatever_is_planned_is_not_refused() {
    let mut state = cluster_of(4);
    for id in 1..20 {
        create(&mut state, id, &format!("t{id}"), u32::from(id)).unwrap();
        let command = state
            .plan_partitions(
                &PlacementHints::default(),
                &name(&format!("t{id}")),
                u32::from(id) + 3,
                None,
            )
            .unwrap();
        state.apply(&command).unwrap();
    }
}
