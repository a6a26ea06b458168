//! Each fault by itself.

use crate::fault::Fault;
use crate::injection::inject;

#[test]
fn no_acknowledged_record_is_lost_or_doubled_when_a_broker_is_killed() {
    inject(&[Fault::Kill]);
}

#[test]
fn no_acknowledged_record_is_lost_or_doubled_when_all_brokers_are_killed() {
    inject(&[Fault::KillAll]);
}

#[test]
fn no_acknowledged_record_is_lost_or_doubled_when_a_broker_is_paused() {
    inject(&[Fault::Pause]);
}

#[test]
fn no_acknowledged_record_is_lost_or_doubled_when_two_brokers_are_paused() {
    inject(&[Fault::PauseOfTwo]);
}

#[test]
fn a_surge_of_clients_leaves_nothing_behind() {
    inject(&[Fault::Surge]);
}

#[test]
fn no_acknowledged_record_is_lost_or_doubled_by_a_rolling_restart() {
    inject(&[Fault::RollingRestart]);
}

#[test]
fn no_acknowledged_record_is_lost_when_the_power_of_one_broker_is_cut() {
    inject(&[Fault::PowerCut]);
}

#[test]
fn no_acknowledged_record_is_lost_when_the_power_of_all_brokers_is_cut() {
    inject(&[Fault::PowerCutOfAll]);
}

#[test]
fn a_full_disk_of_a_leader_is_told_or_led_around_and_over_once_there_is_space() {
    inject(&[Fault::FullLeader]);
}

#[test]
fn a_full_disk_of_a_follower_holds_nobody_up_and_is_over_once_there_is_space() {
    inject(&[Fault::FullFollower]);
}

#[test]
fn a_replaced_disk_is_filled_again_from_the_others() {
    inject(&[Fault::ReplacedDisk]);
}

#[test]
fn a_disk_rolled_back_to_an_older_copy_never_takes_part() {
    inject(&[Fault::RolledBackDisk]);
}

#[test]
fn no_acknowledged_record_is_lost_or_doubled_when_a_broker_is_cut_off() {
    inject(&[Fault::CutOff]);
}

#[test]
fn no_acknowledged_record_is_lost_or_doubled_when_a_broker_is_heard_by_nobody_or_hears_nobody() {
    inject(&[Fault::OneWay]);
}

#[test]
fn a_broker_that_is_drained_leads_nothing_until_that_is_over() {
    inject(&[Fault::Drain]);
}

#[test]
fn a_broker_that_is_decommissioned_leaves_nothing_behind() {
    inject(&[Fault::Decommission]);
}

#[test]
fn a_broker_that_returns_under_another_address_takes_part_again() {
    inject(&[Fault::NewAddress]);
}

#[test]
fn bits_that_flip_on_one_disk_are_noticed_and_repaired_from_the_others() {
    inject(&[Fault::Damage]);
}

#[test]
fn bits_that_flip_under_a_broker_that_runs_are_noticed_and_repaired_from_the_others() {
    inject(&[Fault::DamageWhileRunning]);
}

#[test]
fn bits_that_flip_on_two_disks_in_different_places_are_noticed_and_repaired() {
    inject(&[Fault::DamageOfTwo]);
}

#[test]
fn a_slow_disk_of_one_broker_holds_nobody_up_for_good() {
    inject(&[Fault::SlowDisk]);
}

#[test]
fn a_host_that_vanishes_without_a_word_is_noticed_and_done_without() {
    inject(&[Fault::Vanish]);
}
