//! A quota slows a client down and loses nothing.

use std::time::{Duration, Instant};

use strandline_tests::harness::SecuredBroker;

#[test]
fn a_producer_over_its_quota_is_slowed_down() {
    let secured = SecuredBroker::with(&[]);
    secured.admin("topic create orders");
    secured.add_user("app");
    secured.admin("security allow app write topic orders");
    secured.admin("security quota set --user app --produce 100KiB");
    // Four seconds' worth. The first batch passes at once, and the next waits for most of that time.
    let large = "x".repeat(400 << 10) + "\n";
    let began = Instant::now();
    for line in [large.as_str(), "small\n"] {
        (secured.strand_as("app", "produce orders --compression none", line.as_bytes())).ok();
    }
    let took = began.elapsed();
    assert!(took >= Duration::from_secs(2), "{took:?}");
    let read = secured.admin("consume orders --from-beginning --until-end");
    assert!(read.text() == large + "small\n");
}

#[test]
fn a_quota_for_a_missing_user_comes_with_a_warning() {
    let secured = SecuredBroker::with(&[]);
    secured.add_user("app");
    for (user, warns) in [("anonymous", true), ("ANONYMOUS", false), ("app", false)] {
        let set = secured.admin(&format!("security quota set --user {user} --fetch 1MiB"));
        assert_eq!(set.stderr.contains("there is no user"), warns, "{set}");
    }
}
