//! How to provoke the table's lines about queues and exchanges.

use std::fmt::Debug;

use rpc::v1;
use rpc::v1::exchange_client::ExchangeClient;
use rpc::v1::queue_client::QueueClient;
use tonic::transport::Channel;
use tonic::{Response, Status};

use super::provocations::Provoke;
use super::stage::{SOUND, Seen, Stage, as_status};

/// Calls a method with a request that has these fields.
macro_rules! call {
    ($channel:ident, $api:ident.$method:ident, $request:ident { $($field:ident: $value:expr),* }) => {{
        #[allow(clippy::useless_conversion, reason = "the fields are of many types")]
        let request = v1::$request { $($field: $value.into(),)* ..Default::default() };
        $api::new($channel.clone()).$method(request).await.map(Response::into_inner)
    }};
}

/// Each row's description and the function that provokes it.
pub(super) const PROVOCATIONS: &[(&str, Provoke)] = &[
    ("a queue that does not exist", |stage| {
        seen(stage, async |at| {
            call!(at, QueueClient.take, TakeRequest { queue: "missing" })
        })
    }),
    ("an exchange that does not exist", |stage| {
        seen(stage, async |at| {
            call!(
                at,
                ExchangeClient.explain_route,
                ExplainRouteRequest {
                    exchange: "missing"
                }
            )
        })
    }),
    ("a vhost that does not exist", |stage| {
        seen(stage, async |at| {
            call!(
                at,
                QueueClient.list_queues,
                ListQueuesRequest { vhost: "missing" }
            )
        })
    }),
    ("a policy that does not exist is deleted", |stage| {
        seen(stage, async |at| {
            call!(
                at,
                ExchangeClient.delete_policy,
                DeletePolicyRequest { name: "missing" }
            )
        })
    }),
    (
        "an AMQP connection that the broker does not have is closed",
        |stage| {
            seen(stage, async |at| {
                call!(
                    at,
                    ExchangeClient.close_connection,
                    CloseConnectionRequest { id: 7_i64 }
                )
            })
        },
    ),
    ("a message is acknowledged twice", |stage| {
        seen(stage, async |at| {
            let lease = lease_of_new(&at, "twice").await;
            acknowledge(&at, "twice", &lease)
                .await
                .expect("the lease holds");
            acknowledge(&at, "twice", &lease).await
        })
    }),
    ("a lease of another or a deleted queue", |stage| {
        seen(stage, async |at| {
            lease_of_new(&at, "mine").await;
            acknowledge(&at, "mine", &lease_of_new(&at, "yours").await).await
        })
    }),
    ("a lease that has expired or was released", |stage| {
        seen(stage, async |at| {
            let lease = lease_of_new(&at, "late").await;
            let leases = vec![lease.clone()];
            call!(
                at,
                QueueClient.release,
                ReleaseRequest {
                    queue: "late",
                    leases: leases
                }
            )?;
            acknowledge(&at, "late", &lease).await
        })
    }),
    (
        "a malformed lease, or a field table past its limits",
        |stage| {
            let lease = seen(stage, async |at| {
                lease_of_new(&at, "malformed").await;
                acknowledge(&at, "malformed", "no lease").await
            });
            let table = seen(stage, async |at| {
                create(&at, "new", &[("k".repeat(256).as_str(), "")]).await
            });
            lease.into_iter().chain(table).collect()
        },
    ),
    (
        "a message for a full queue that refuses overflow",
        |stage| {
            seen(stage, async |at| {
                let options = v1::QueueOptions {
                    max_length: Some(1),
                    overflow: v1::Overflow::Reject.into(),
                    ..Default::default()
                };
                call!(
                    at,
                    QueueClient.create_queue,
                    CreateQueueRequest {
                        name: "full",
                        options: options
                    }
                )?;
                send(&at, "full", 1, 0)
                    .await
                    .expect("there is room for one");
                send(&at, "full", 1, 0).await
            })
        },
    ),
    ("a delay in a window, or a lease on a stream", |stage| {
        let delay = seen(stage, async |at| {
            create(&at, "window", &[("x-strandline-topic", SOUND)]).await?;
            send(&at, "window", 1, 1_000).await
        });
        let lease = seen(stage, async |at| {
            create(&at, "stream", &[("x-queue-type", "stream")]).await?;
            call!(at, QueueClient.take, TakeRequest { queue: "stream" })
        });
        delay.into_iter().chain(lease).collect()
    }),
    ("a message that a window's topic refuses", |stage| {
        let compact = "--config=cleanup.policy=compact";
        stage
            .broker
            .strand(&["topic", "create", "keyed", compact])
            .ok();
        seen(stage, async |at| {
            create(&at, "keyed", &[("x-strandline-topic", "keyed")]).await?;
            send(&at, "keyed", 1, 0).await
        })
    }),
    ("a window over a topic that does not exist", |stage| {
        let argument = ("x-strandline-topic", "missing");
        seen(stage, async |at| create(&at, "new", &[argument]).await)
    }),
    ("an invalid AMQP argument", |stage| {
        let argument = ("x-message-ttl", "soon");
        seen(stage, async |at| create(&at, "new", &[argument]).await)
    }),
    ("a queue or exchange exists with other settings", |stage| {
        seen(stage, async |at| {
            create(&at, "classic", &[]).await?;
            create(&at, "classic", &[("x-queue-type", "quorum")]).await
        })
    }),
    (
        "a queue's name is in use by a share group, or a stream's by a topic",
        |stage| {
            seen(stage, async |at| {
                create(&at, SOUND, &[("x-queue-type", "stream")]).await
            })
        },
    ),
    (
        "a new name starts with `amq.`, or a built-in exchange is deleted",
        |stage| {
            let name = seen(stage, async |at| create(&at, "amq.mine", &[]).await);
            let built_in = seen(stage, async |at| {
                call!(
                    at,
                    ExchangeClient.delete_exchange,
                    DeleteExchangeRequest {
                        exchange: "amq.topic"
                    }
                )
            });
            name.into_iter().chain(built_in).collect()
        },
    ),
    (
        "a deletion with `if_empty` or `if_unused` finds messages, consumers or bindings",
        |stage| {
            seen(stage, async |at| {
                create(&at, "used", &[]).await?;
                send(&at, "used", 1, 0).await?;
                call!(
                    at,
                    QueueClient.delete_queue,
                    DeleteQueueRequest {
                        queue: "used",
                        if_empty: true
                    }
                )
            })
        },
    ),
];

fn seen<T: Debug>(
    stage: &Stage,
    calls: impl AsyncFnOnce(Channel) -> Result<T, Status>,
) -> Vec<Seen> {
    let endpoint = Channel::from_shared(format!("http://{}", stage.broker.grpc()));
    let endpoint = endpoint.expect("the address is valid");
    vec![stage.call(|_| async move { calls(endpoint.connect_lazy()).await })]
}

async fn create(at: &Channel, name: &str, arguments: &[(&str, &str)]) -> Result<(), Status> {
    let argument = |(key, text): &(&str, &str)| {
        let kind = Some(v1::amqp_value::Kind::Text((*text).to_owned()));
        ((*key).to_owned(), v1::AmqpValue { kind })
    };
    let arguments: std::collections::HashMap<_, _> = arguments.iter().map(argument).collect();
    call!(
        at,
        QueueClient.create_queue,
        CreateQueueRequest {
            name: name,
            arguments: arguments
        }
    )
    .map(drop)
}

async fn send(at: &Channel, queue: &str, bytes: usize, delay_ms: i64) -> Result<(), Status> {
    let messages = vec![v1::SendEntry {
        record: Some(v1::Record {
            value: Some(vec![b'x'; bytes].into()),
            ..Default::default()
        }),
        delay_ms,
        ..Default::default()
    }];
    let mut sent = call!(
        at,
        QueueClient.send,
        SendRequest {
            queue: queue,
            messages: messages
        }
    )?;
    as_status(sent.results.remove(0).error)
}

/// Creates a queue, sends a message and takes it.
async fn lease_of_new(at: &Channel, queue: &str) -> String {
    create(at, queue, &[]).await.expect("the queue is created");
    send(at, queue, 1, 0).await.expect("the message is stored");
    let taken = call!(at, QueueClient.take, TakeRequest { queue: queue });
    taken.expect("it is answered").messages.remove(0).lease
}

async fn acknowledge(at: &Channel, queue: &str, lease: &str) -> Result<(), Status> {
    let leases = vec![lease.to_owned()];
    let mut answer = call!(
        at,
        QueueClient.acknowledge,
        AcknowledgeRequest {
            queue: queue,
            leases: leases
        }
    )?;
    as_status(answer.results.remove(0).error)
}
