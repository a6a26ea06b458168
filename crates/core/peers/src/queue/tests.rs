use bytes::Bytes;

use super::*;
use crate::RequestKind;

const TO: ReplicaId = ReplicaId::new(1);
const LIMIT: usize = 1 << 20;

type Reply = oneshot::Receiver<Result<PeerReply, PeerCallError>>;

struct Test {
    queue: PeerQueue,
    replies: HashMap<u64, Reply>,
    admissions: HashMap<u64, oneshot::Receiver<()>>,
}

impl Test {
    fn new(queue_bytes_max: usize, group_bytes_max: usize) -> Self {
        Self {
            queue: PeerQueue::new(queue_bytes_max, group_bytes_max),
            replies: HashMap::new(),
            admissions: HashMap::new(),
        }
    }

    fn push(&mut self, group: u16, kind: RequestKind, bytes: usize) -> u64 {
        let request = PeerRequest {
            group: GroupId::State(group),
            kind,
            head: Bytes::from(vec![0; bytes]),
            entries: Vec::new(),
        };
        let (sender, reply) = oneshot::channel();
        let PushedRequest { number, admission } = self.queue.push(TO, request, sender);
        self.replies.insert(number, reply);
        self.admissions
            .extend(admission.map(|admission| (number, admission)));
        number
    }

    fn append(&mut self, group: u16, bytes: usize) -> u64 {
        self.push(group, RequestKind::Append, bytes)
    }

    fn is_admitted(&mut self, number: u64) -> bool {
        let admission = self.admissions.get_mut(&number);
        admission.is_none_or(|admission| admission.try_recv().is_ok())
    }

    fn turn(&mut self) -> Vec<u64> {
        let turn = self.queue.next_turn(250);
        turn.into_iter().map(|(number, _)| number).collect()
    }

    fn answer(&mut self, number: u64) {
        let reply = WireOutcome::Reply(PeerReply::default());
        self.queue.answered(number, reply, LIMIT);
    }
}

#[test]
fn groups_take_turns_and_each_keeps_its_order() {
    let mut test = Test::new(10_000, 10_000);
    let first: Vec<_> = (0..4).map(|_| test.append(1, 100)).collect();
    let second: Vec<_> = (0..2).map(|_| test.append(2, 100)).collect();
    assert_eq!(test.turn(), first[..2]);
    assert_eq!(test.turn(), second);
    assert_eq!(test.turn(), first[2..]);
    assert_eq!(test.turn(), []);
}

#[test]
fn urgent_requests_bypass_the_limit_and_heartbeats_are_batched() {
    let mut test = Test::new(100, 100);
    test.append(1, 100);
    let vote = test.push(1, RequestKind::Vote, 50);
    let beats = [1, 2].map(|group| test.push(group, RequestKind::Heartbeat, 50));
    assert!(test.is_admitted(vote) && test.is_admitted(beats[0]));
    assert_eq!(
        test.queue.next_urgent().map(|(number, _)| number),
        Some(vote)
    );
    let taken: Vec<_> = test
        .queue
        .take_heartbeats()
        .into_iter()
        .map(|(n, _)| n)
        .collect();
    assert_eq!(taken, beats);
    assert_eq!(test.queue.held_bytes(), 100);
}

#[test]
fn beyond_the_limit_requests_wait_in_order_and_a_large_one_is_not_overtaken() {
    let mut test = Test::new(300, 1_000);
    let first = test.append(1, 200);
    let large = test.append(2, 200);
    let small = test.append(3, 10);
    assert!(test.is_admitted(first));
    assert!(!test.is_admitted(large) && !test.is_admitted(small));
    test.turn();
    test.answer(first);
    assert!(test.is_admitted(large) && test.is_admitted(small));
    assert_eq!(test.queue.held_bytes(), 210);
}

#[test]
fn a_group_at_its_share_holds_back_no_other() {
    let mut test = Test::new(1_000, 300);
    let hung: Vec<_> = (0..5).map(|_| test.append(1, 100)).collect();
    assert!(test.is_admitted(hung[2]) && !test.is_admitted(hung[3]));
    let other = test.append(2, 250);
    assert!(test.is_admitted(other));
    while !test.turn().is_empty() {}
    test.answer(hung[0]);
    assert!(test.is_admitted(hung[3]) && !test.is_admitted(hung[4]));
}

#[test]
fn a_single_request_above_the_bound_passes_alone() {
    let mut test = Test::new(100, 50);
    let large = test.append(1, 5_000);
    assert!(test.is_admitted(large));
    assert_eq!(test.turn(), [large]);
    let next = test.append(2, 1);
    assert!(!test.is_admitted(next));
    test.answer(large);
    assert!(test.is_admitted(next));
}

#[test]
fn cancelling_a_request_frees_capacity_in_every_state() {
    let mut test = Test::new(100, 100);
    let sent = test.append(1, 100);
    test.turn();
    let waiting = test.append(2, 100);
    let later = test.append(3, 100);
    assert_eq!(test.queue.forget(waiting), Some(false));
    assert!(!test.is_admitted(later));
    assert_eq!(test.queue.forget(sent), Some(true));
    assert!(test.is_admitted(later));
    // Queued, and not sent.
    assert_eq!(test.queue.forget(later), Some(false));
    assert_eq!(test.turn(), []);
    assert_eq!(test.queue.held_bytes(), 0);
    assert!(test.queue.groups.is_empty() && test.queue.items.is_empty());
    // A late reply is ignored.
    test.answer(sent);
}

#[test]
fn a_lost_connection_distinguishes_sent_from_unsent_requests() {
    let mut test = Test::new(1_000, 1_000);
    let sent = test.append(1, 10);
    test.turn();
    let queued = test.append(1, 10);
    test.queue.fail(&"cut".into());
    let mut reply = |number| test.replies.get_mut(&number).unwrap().try_recv().unwrap();
    assert!(matches!(reply(sent), Err(PeerCallError::Lost { .. })));
    assert!(matches!(
        reply(queued),
        Err(PeerCallError::Unreachable { .. })
    ));
    assert_eq!(test.queue.held_bytes(), 0);
}

#[test]
fn an_answer_to_what_was_not_sent_is_ignored() {
    let mut test = Test::new(1_000, 1_000);
    let queued = test.append(1, 10);
    test.answer(queued);
    assert!(test.replies.get_mut(&queued).unwrap().try_recv().is_err());
    assert_eq!(test.turn(), [queued]);
}

#[test]
fn a_large_service_request_waits_for_other_large_ones_but_not_for_long_polls() {
    let GroupId::State(service) = GroupId::SERVICE else {
        panic!("the service has the id of a log");
    };
    let mut test = Test::new(4 * LIMIT, LIMIT);
    let requests = [10, LIMIT + 1, LIMIT + 1];
    let requests = requests.map(|bytes| test.push(service, RequestKind::Service, bytes));
    assert_eq!(
        requests.map(|one| test.is_admitted(one)),
        [true, true, false]
    );
    let append = test.append(1, LIMIT);
    assert!(test.is_admitted(append));
    let poll = test.push(service, RequestKind::UrgentService, 10);
    assert_eq!(
        test.queue.next_urgent().map(|(number, _)| number),
        Some(poll)
    );
}
