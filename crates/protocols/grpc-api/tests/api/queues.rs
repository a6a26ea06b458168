//! The service `Queue`: definitions and sending. The helpers here serve its other files and `exchanges` too.

mod kept;
mod leases;
mod peek;
mod receive;

use amqp_wire::FieldValue;
use queue_service::{QueueDeclaration, QueuePath, TopologyChange, TopologyPolicy};
use rpc::v1;
use rpc::v1::amqp_value::Kind;
use rpc::v1::queue_client::QueueClient;
use tonic::Status;
use tonic::transport::Channel;

use crate::stage::{Stage, plain, reason, reason_in, value};

/// Long enough for a message that is due, on a busy machine.
pub(crate) const WAIT_MS: i32 = 30_000;

/// A request for the queue `q`.
macro_rules! of_q {
    ($request:ident $(, $field:ident: $value:expr)* $(,)?) => {
        rpc::v1::$request { queue: "q".to_owned(), $($field: $value,)* ..Default::default() }
    };
}
pub(crate) use of_q;

impl Stage {
    pub(crate) fn queues(&self) -> QueueClient<Channel> {
        QueueClient::new(self.channel.clone())
    }

    /// A broker with the list `q`.
    pub(crate) async fn with_queue(options: v1::QueueOptions) -> Self {
        let stage = Self::open().await;
        stage.create_queue(list("q", options)).await.unwrap();
        stage
    }

    pub(crate) async fn create_queue(
        &self,
        request: v1::CreateQueueRequest,
    ) -> Result<v1::CreateQueueResponse, Status> {
        Ok(self.queues().create_queue(request).await?.into_inner())
    }

    /// Sends to `q`, and returns each message's reason; empty for a stored one.
    pub(crate) async fn send(&self, messages: Vec<v1::SendEntry>) -> Vec<String> {
        let sent = self
            .queues()
            .send(of_q!(SendRequest, messages: messages))
            .await;
        let results = sent.unwrap().into_inner().results.into_iter();
        results.map(|result| reason_in(result.error)).collect()
    }

    pub(crate) async fn send_values(&self, values: &[&str]) {
        let reasons = self.send(values.iter().copied().map(entry).collect()).await;
        assert_eq!(reasons, vec![""; values.len()]);
    }

    /// Waits for at least one message of `q`.
    pub(crate) async fn take(&self, count: i32) -> Vec<v1::LeasedMessage> {
        let request = of_q!(TakeRequest, max_messages: count, max_wait_ms: WAIT_MS);
        let taken = self.queues().take(request).await;
        taken.unwrap().into_inner().messages
    }

    pub(crate) async fn counts(&self) -> v1::MessageCounts {
        let described = self
            .queues()
            .describe_queue(of_q!(DescribeQueueRequest))
            .await;
        described
            .unwrap()
            .into_inner()
            .queue
            .unwrap()
            .counts
            .unwrap()
    }
}

pub(crate) fn list(name: &str, options: v1::QueueOptions) -> v1::CreateQueueRequest {
    v1::CreateQueueRequest {
        name: name.to_owned(),
        options: Some(options),
        ..Default::default()
    }
}

pub(crate) fn window(name: &str, topic: &str) -> v1::CreateQueueRequest {
    let topic = topic.to_owned();
    v1::CreateQueueRequest {
        window: Some(v1::QueueWindow { topic, start: None }),
        ..list(name, Default::default())
    }
}

pub(crate) fn entry(text: &str) -> v1::SendEntry {
    v1::SendEntry {
        record: Some(value(text)),
        ..Default::default()
    }
}

pub(crate) fn text(message: &Option<v1::QueueMessage>) -> String {
    let record = message.clone().unwrap().record.unwrap();
    String::from_utf8(record.value.unwrap().into()).unwrap()
}

pub(crate) fn texts(messages: &[v1::LeasedMessage]) -> Vec<String> {
    messages
        .iter()
        .map(|leased| text(&leased.message))
        .collect()
}

pub(crate) fn amqp(kind: Kind) -> v1::AmqpValue {
    v1::AmqpValue { kind: Some(kind) }
}

fn attempts(attempts: i64) -> v1::QueueOptions {
    v1::QueueOptions {
        attempts: Some(attempts),
        ..Default::default()
    }
}

#[tokio::test]
async fn a_new_queue_retries_five_times_and_keeps_its_dead_letters() {
    let stage = Stage::open().await;
    let created = stage
        .create_queue(list("q", Default::default()))
        .await
        .unwrap();
    assert!(created.created);
    let queue = created.queue.unwrap();
    assert_eq!(
        (&*queue.vhost, &*queue.kind, queue.durable),
        ("/", "list", true)
    );
    let options = queue.options.unwrap();
    assert_eq!(options.dead_letters(), v1::DeadLetterAction::Keep);
    assert_eq!(
        [
            options.attempts,
            options.backoff_ms,
            options.backoff_max_ms,
            options.lease_ms
        ],
        [5, 1_000, 60_000, 30_000].map(Some)
    );
    let plain = v1::CreateQueueRequest {
        amqp_defaults: true,
        ..list("plain", Default::default())
    };
    let plain = stage.create_queue(plain).await.unwrap().queue.unwrap();
    assert!(plain.arguments.is_empty());
    let endless = stage.create_queue(list("endless", attempts(0))).await;
    assert_eq!(
        endless.unwrap().queue.unwrap().options.unwrap().attempts,
        None
    );
}

#[tokio::test]
async fn creating_again_compares_only_what_is_given() {
    let stage = Stage::with_queue(attempts(9)).await;
    for options in [attempts(9), Default::default()] {
        assert!(
            !stage
                .create_queue(list("q", options))
                .await
                .unwrap()
                .created
        );
    }
    for other in [attempts(3), attempts(0)] {
        let refused = stage.create_queue(list("q", other)).await;
        assert_eq!(reason(refused), "DECLARED_DIFFERENTLY");
    }
}

#[tokio::test]
async fn an_amqp_client_can_redeclare_it_as_a_plain_durable_queue() {
    let stage = Stage::with_queue(Default::default()).await;
    let declaration = QueueDeclaration {
        path: QueuePath::new("/", "q"),
        is_durable: true,
        is_auto_delete: false,
        owner: None,
        arguments: Default::default(),
        share_group: None,
    };
    let declared = stage.queues.declare_queue(declaration).await.unwrap();
    assert_eq!(
        (declared.is_new, declared.queue.settings.failures_max),
        (false, Some(5))
    );
}

#[tokio::test]
async fn a_policy_overrides_the_defaults_but_not_what_was_chosen() {
    let stage = Stage::with_queue(Default::default()).await;
    stage
        .create_queue(list("chosen", attempts(5)))
        .await
        .unwrap();
    let definition = [
        ("strandline-attempts", FieldValue::I64(9)),
        ("strandline-backoff", FieldValue::I64(7)),
    ];
    let policy = TopologyChange::SetPolicy(TopologyPolicy {
        vhost: "/".into(),
        name: "p".into(),
        pattern: ".*".to_owned(),
        apply_to: "queues".to_owned(),
        priority: 0,
        definition: definition.into_iter().collect(),
    });
    stage.queues.change_topology(policy).await.unwrap();
    for (name, failures_max) in [("q", 9), ("chosen", 5)] {
        let path = QueuePath::new("/", name);
        let queue = stage.queues.find_queue(&path).await.unwrap();
        assert_eq!(queue.settings.failures_max, Some(failures_max));
        assert_eq!(queue.settings.backoff.as_millis(), 7);
    }
}

#[tokio::test]
async fn invalid_definitions_are_refused_and_do_not_switch_queues_on() {
    let stage = Stage::open().await;
    let named = |name: &str| list(name, Default::default());
    let twice = v1::CreateQueueRequest {
        arguments: [("x-strandline-attempts".to_owned(), amqp(Kind::Integer(2)))].into(),
        ..list("q", attempts(3))
    };
    let elsewhere = v1::CreateQueueRequest {
        vhost: "missing".to_owned(),
        ..named("q")
    };
    for (request, expected) in [
        (named(""), "INVALID_FIELD"),
        (named(&"x".repeat(256)), "INVALID_FIELD"),
        (named("a\nb"), "INVALID_FIELD"),
        (twice, "INVALID_FIELD"),
        (named("amq.mine"), "RESERVED_NAME"),
        (list("q", attempts(-1)), "INVALID_AMQP_ARGUMENT"),
        (elsewhere, "UNKNOWN_VHOST"),
    ] {
        assert_eq!(reason(stage.create_queue(request).await), expected);
    }
    let listed = stage
        .queues()
        .list_queues(v1::ListQueuesRequest::default())
        .await;
    assert_eq!(listed.unwrap().into_inner().queues, []);
    assert_eq!(
        reason(stage.queues().take(of_q!(TakeRequest)).await),
        "UNKNOWN_QUEUE"
    );
    assert!(!stage.queues.queues_enabled());
}

#[tokio::test]
async fn queues_are_listed_in_pages_with_their_counts() {
    let stage = Stage::with_queue(Default::default()).await;
    for name in ["a", "q1", "q2", "z"] {
        stage
            .create_queue(list(name, Default::default()))
            .await
            .unwrap();
    }
    stage.send_values(&["one", "two"]).await;
    let mut request = v1::ListQueuesRequest {
        prefix: "q".to_owned(),
        page_size: 2,
        ..Default::default()
    };
    let mut pages = Vec::new();
    for _ in 0..2 {
        let page = stage.queues().list_queues(request.clone()).await;
        let page = page.unwrap().into_inner();
        let shown =
            |queue: v1::QueueInfo| format!("{} {}", queue.name, queue.counts.unwrap().ready);
        pages.push(page.queues.into_iter().map(shown).collect::<Vec<_>>());
        request.page_token = page.next_page_token;
    }
    assert_eq!(pages, [vec!["q 2", "q1 0"], vec!["q2 0"]]);
    assert_eq!(request.page_token, "");
}

#[tokio::test]
async fn each_message_has_its_own_priority_delay_and_result() {
    let stage = Stage::with_queue(v1::QueueOptions {
        max_priority: Some(9),
        max_length: Some(3),
        overflow: v1::Overflow::Reject.into(),
        ..Default::default()
    })
    .await;
    let sent = |text, priority, delay_ms| v1::SendEntry {
        priority,
        delay_ms,
        ..entry(text)
    };
    let mut forged = entry("forged");
    forged.record.as_mut().unwrap().headers = vec![v1::Header {
        key: "amqp".into(),
        value: None,
    }];
    let messages = vec![
        sent("low", 0, 0),
        sent("invalid", 256, 0),
        forged,
        sent("late", 9, 3_600_000),
        sent("high", 9, 0),
        sent("too many", 0, 0),
    ];
    let invalid = "INVALID_FIELD";
    assert_eq!(
        stage.send(messages).await,
        ["", invalid, invalid, "", "", "QUEUE_FULL"]
    );
    assert_eq!(texts(&stage.take(9).await), ["high", "low"]);
    assert_eq!(stage.counts().await.delayed, 1);
    assert_eq!(
        reason(stage.queues().send(of_q!(SendRequest)).await),
        invalid
    );
}

#[tokio::test]
async fn a_message_without_a_priority_has_4_in_a_quorum_queue() {
    let stage = Stage::open().await;
    let kind = amqp(Kind::Text("quorum".to_owned()));
    let quorum = v1::CreateQueueRequest {
        arguments: [("x-queue-type".to_owned(), kind)].into(),
        ..list("q", Default::default())
    };
    stage.create_queue(quorum).await.unwrap();
    let sent = |(text, priority)| v1::SendEntry {
        priority,
        ..entry(text)
    };
    let messages = [("low", 3), ("plain", 0), ("high", 5)].map(sent);
    assert_eq!(stage.send(messages.into()).await, [""; 3]);
    assert_eq!(texts(&stage.take(9).await), ["high", "plain", "low"]);
}

#[tokio::test]
async fn purging_spares_held_messages_and_deleting_can_be_conditional() {
    let stage = Stage::with_queue(Default::default()).await;
    stage.send_values(&["held", "a", "b"]).await;
    stage.take(1).await;
    let mut api = stage.queues();
    let if_empty = of_q!(DeleteQueueRequest, if_empty: true);
    assert_eq!(reason(api.delete_queue(if_empty).await), "STILL_IN_USE");
    let purged = api.purge_queue(of_q!(PurgeQueueRequest)).await;
    assert_eq!(purged.unwrap().into_inner().messages, 2);
    assert_eq!(stage.counts().await.held, 1);
    let deleted = api.delete_queue(of_q!(DeleteQueueRequest)).await;
    assert_eq!(deleted.unwrap().into_inner().messages, 1);
    assert_eq!(
        reason(api.delete_queue(of_q!(DeleteQueueRequest)).await),
        "UNKNOWN_QUEUE"
    );
}

#[tokio::test]
async fn a_window_hands_out_its_topics_records_from_its_start() {
    let stage = Stage::open().await;
    stage.create("t", 2, &[]).await;
    stage.produce(vec![plain("t", 0, &["old"])]).await;
    let mut from_now = window("q", "t");
    from_now.window.as_mut().unwrap().start = Some(v1::queue_window::Start::Latest(true));
    stage.create_queue(from_now).await.unwrap();
    stage.produce(vec![plain("t", 1, &["new"])]).await;
    let taken = stage.take(9).await;
    assert_eq!(texts(&taken), ["new"]);
    assert_eq!(taken[0].message.as_ref().unwrap().id, "1-0");
    let described = stage
        .queues()
        .describe_queue(of_q!(DescribeQueueRequest))
        .await;
    let partitions = described.unwrap().into_inner().partitions.into_iter();
    let held = partitions.map(|one| (one.start_offset, one.counts.unwrap().held));
    assert_eq!(held.collect::<Vec<_>>(), [(Some(1), 0), (Some(0), 1)]);
    let delayed = v1::SendEntry {
        delay_ms: 1,
        ..entry("delayed")
    };
    assert_eq!(
        stage.send(vec![delayed, entry("sent")]).await,
        ["UNSUPPORTED_BY_QUEUE", ""]
    );
    assert_eq!(texts(&stage.take(9).await), ["sent"]);
}
