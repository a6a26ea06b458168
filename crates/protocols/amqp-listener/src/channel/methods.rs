//! Maps each method to its action and its answer. Publishes and acknowledgements take a shorter way.

use amqp_wire::{AmqpMethod, ReplyCode, RoutingKey};
use broker::Caller;

use super::AmqpChannel;
use super::consume::ConsumeArguments;
use super::exchanges::DeclareExchangeArguments;
use super::queues::{BindArguments, DeclareQueueArguments};
use crate::fault::AmqpFault;

const EXCHANGE_CLASS: u16 = 40;
const QUEUE_CLASS: u16 = 50;

/// A method's answer; `None` if it has none, or has sent it.
type MethodAnswer = Result<Option<AmqpMethod>, AmqpFault>;

impl AmqpChannel {
    pub(super) async fn execute_method(&mut self, method: AmqpMethod) -> Result<(), AmqpFault> {
        self.client.output.room_for_command(self.number).await;
        let caller = self.client.caller(method.name())?;
        let answer = match method.ids().0 {
            EXCHANGE_CLASS => self.exchange_method(&caller, &method).await?,
            QUEUE_CLASS => self.queue_method(&caller, &method).await?,
            _ => self.message_method(&caller, &method).await?,
        };
        if let Some(answer) = answer.filter(|_| !is_no_wait(&method)) {
            self.send(&answer);
        }
        Ok(())
    }

    async fn exchange_method(&mut self, caller: &Caller, method: &AmqpMethod) -> MethodAnswer {
        Ok(Some(match method {
            AmqpMethod::ExchangeDeclare {
                exchange,
                passive: true,
                ..
            } => {
                self.find_exchange(caller, exchange).await?;
                AmqpMethod::ExchangeDeclareOk
            }
            AmqpMethod::ExchangeDeclare {
                exchange,
                kind,
                durable,
                auto_delete,
                internal,
                arguments,
                ..
            } => {
                let wanted = DeclareExchangeArguments {
                    name: exchange,
                    kind,
                    is_durable: *durable,
                    is_auto_delete: *auto_delete,
                    is_internal: *internal,
                    table: arguments,
                };
                self.declare_exchange(caller, wanted).await?;
                AmqpMethod::ExchangeDeclareOk
            }
            AmqpMethod::ExchangeDelete {
                exchange,
                if_unused,
                ..
            } => {
                self.delete_exchange(caller, exchange, *if_unused).await?;
                AmqpMethod::ExchangeDeleteOk
            }
            _ => {
                let (wanted, answer) = as_binding(method)?;
                self.bind_exchange(caller, wanted).await?;
                answer
            }
        }))
    }

    async fn queue_method(&mut self, caller: &Caller, method: &AmqpMethod) -> MethodAnswer {
        Ok(Some(match method {
            AmqpMethod::QueueDeclare {
                queue,
                passive,
                durable,
                exclusive,
                auto_delete,
                no_wait,
                arguments,
            } => {
                let wanted = DeclareQueueArguments {
                    name: queue,
                    is_passive: *passive,
                    is_durable: *durable,
                    is_exclusive: *exclusive,
                    is_auto_delete: *auto_delete,
                    wants_counts: !no_wait,
                    table: arguments,
                };
                self.declare_queue(caller, wanted).await?
            }
            AmqpMethod::QueueDelete {
                queue,
                if_unused,
                if_empty,
                ..
            } => {
                let deleted = self.delete_queue(caller, queue, *if_unused, *if_empty);
                let message_count = deleted.await?;
                AmqpMethod::QueueDeleteOk { message_count }
            }
            AmqpMethod::QueuePurge { queue, .. } => {
                let message_count = self.purge_queue(caller, queue).await?;
                AmqpMethod::QueuePurgeOk { message_count }
            }
            _ => {
                let (wanted, answer) = as_binding(method)?;
                self.bind_queue(caller, wanted).await?;
                answer
            }
        }))
    }

    async fn message_method(&mut self, caller: &Caller, method: &AmqpMethod) -> MethodAnswer {
        Ok(Some(match method {
            AmqpMethod::BasicConsume {
                queue,
                consumer_tag,
                no_local,
                no_ack,
                exclusive,
                arguments,
                ..
            } => {
                let wanted = ConsumeArguments {
                    queue,
                    tag: consumer_tag,
                    is_no_local: *no_local,
                    is_no_ack: *no_ack,
                    is_exclusive: *exclusive,
                    table: arguments,
                };
                let consumer_tag = self.consume(caller, wanted).await?;
                AmqpMethod::BasicConsumeOk { consumer_tag }
            }
            AmqpMethod::BasicCancel { consumer_tag, .. } => {
                self.cancel(consumer_tag).await;
                let consumer_tag = consumer_tag.clone();
                AmqpMethod::BasicCancelOk { consumer_tag }
            }
            AmqpMethod::BasicGet { queue, no_ack } => {
                self.get(caller, queue, *no_ack).await?;
                return Ok(None);
            }
            AmqpMethod::TxCommit => {
                self.commit().await?;
                AmqpMethod::TxCommitOk
            }
            _ => return self.local_method(method),
        }))
    }

    /// The methods that do not wait for the broker.
    fn local_method(&mut self, method: &AmqpMethod) -> MethodAnswer {
        let not_implemented = |what: &str| Err(AmqpFault::new(ReplyCode::NotImplemented, what));
        Ok(Some(match *method {
            AmqpMethod::ChannelOpen => AmqpMethod::ChannelOpenOk,
            AmqpMethod::ChannelFlow { active: true } => AmqpMethod::ChannelFlowOk { active: true },
            AmqpMethod::ChannelFlow { active: false } => return not_implemented("active=false"),
            AmqpMethod::AccessRequest { .. } => AmqpMethod::AccessRequestOk { ticket: 1 },
            AmqpMethod::BasicQos {
                prefetch_size: 0,
                prefetch_count,
                global,
            } => {
                let held = self.held.of_consumers();
                self.consumers.set_prefetch(prefetch_count, global, held);
                AmqpMethod::BasicQosOk
            }
            AmqpMethod::BasicQos { prefetch_size, .. } => {
                return not_implemented(&format!("prefetch_size!=0 ({prefetch_size})"));
            }
            AmqpMethod::BasicRecover { requeue } | AmqpMethod::BasicRecoverAsync { requeue } => {
                if !requeue {
                    return not_implemented("requeue=false");
                }
                self.held.requeue_unacked();
                AmqpMethod::BasicRecoverOk
            }
            // Some clients answer the broker's `basic.cancel`.
            AmqpMethod::BasicCancelOk { .. } => return Ok(None),
            AmqpMethod::ConfirmSelect { .. } if self.transaction.is_some() => {
                return Err(AmqpFault::precondition(
                    "cannot switch from tx to confirm mode",
                ));
            }
            AmqpMethod::ConfirmSelect { .. } => {
                self.publishes.start_confirming();
                AmqpMethod::ConfirmSelectOk
            }
            AmqpMethod::TxSelect => {
                self.select_transactions()?;
                AmqpMethod::TxSelectOk
            }
            AmqpMethod::TxRollback => {
                self.roll_back()?;
                AmqpMethod::TxRollbackOk
            }
            _ => return Err(not_a_request(method)),
        }))
    }
}

/// The arguments and the answer of a method that binds or unbinds.
fn as_binding(method: &AmqpMethod) -> Result<(BindArguments<'_>, AmqpMethod), AmqpFault> {
    let (is_unbind, answer) = match method {
        AmqpMethod::ExchangeBind { .. } => (false, AmqpMethod::ExchangeBindOk),
        AmqpMethod::ExchangeUnbind { .. } => (true, AmqpMethod::ExchangeUnbindOk),
        AmqpMethod::QueueBind { .. } => (false, AmqpMethod::QueueBindOk),
        _ => (true, AmqpMethod::QueueUnbindOk),
    };
    let (AmqpMethod::ExchangeBind {
        destination,
        source,
        routing_key,
        arguments,
        ..
    }
    | AmqpMethod::ExchangeUnbind {
        destination,
        source,
        routing_key,
        arguments,
        ..
    }
    | AmqpMethod::QueueBind {
        queue: destination,
        exchange: source,
        routing_key,
        arguments,
        ..
    }
    | AmqpMethod::QueueUnbind {
        queue: destination,
        exchange: source,
        routing_key,
        arguments,
    }) = method
    else {
        return Err(not_a_request(method));
    };
    let wanted = BindArguments {
        is_unbind,
        source,
        destination,
        key: RoutingKey::text_of(routing_key.as_bytes()),
        table: arguments,
    };
    Ok((wanted, answer))
}

fn is_no_wait(method: &AmqpMethod) -> bool {
    match *method {
        AmqpMethod::ExchangeDeclare { no_wait, .. }
        | AmqpMethod::ExchangeDelete { no_wait, .. }
        | AmqpMethod::ExchangeBind { no_wait, .. }
        | AmqpMethod::ExchangeUnbind { no_wait, .. }
        | AmqpMethod::QueueDeclare { no_wait, .. }
        | AmqpMethod::QueueBind { no_wait, .. }
        | AmqpMethod::QueuePurge { no_wait, .. }
        | AmqpMethod::QueueDelete { no_wait, .. }
        | AmqpMethod::BasicConsume { no_wait, .. }
        | AmqpMethod::BasicCancel { no_wait, .. }
        | AmqpMethod::ConfirmSelect { no_wait } => no_wait,
        _ => matches!(method, AmqpMethod::BasicRecoverAsync { .. }),
    }
}

fn not_a_request(method: &AmqpMethod) -> AmqpFault {
    let text = format!("'{}' is not a method that a client sends", method.name());
    AmqpFault::new(ReplyCode::CommandInvalid, text)
}
