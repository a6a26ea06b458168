//! Methods with their usual arguments.

use amqp_wire::{AmqpMethod, FieldTable, FieldValue};

/// The flags of a declaration.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Flag {
    Passive,
    Durable,
    Exclusive,
    AutoDelete,
    Internal,
}

pub(crate) type Arguments<'a> = &'a [(&'a str, FieldValue)];

pub(crate) fn text(text: &str) -> FieldValue {
    text.into()
}

pub(crate) fn table(entries: Arguments<'_>) -> FieldTable {
    entries.iter().cloned().collect()
}

pub(crate) fn declare(queue: &str) -> AmqpMethod {
    declare_as(queue, &[Flag::Durable], &[])
}

pub(crate) fn passive(queue: &str) -> AmqpMethod {
    declare_as(queue, &[Flag::Passive], &[])
}

/// A durable queue of this type.
pub(crate) fn declare_typed(queue: &str, kind: &str) -> AmqpMethod {
    declare_as(queue, &[Flag::Durable], &[("x-queue-type", text(kind))])
}

/// A durable quorum queue with a delivery limit.
pub(crate) fn declare_limited(queue: &str, redeliveries: i64) -> AmqpMethod {
    let arguments = [
        ("x-queue-type", text("quorum")),
        ("x-delivery-limit", redeliveries.into()),
    ];
    declare_as(queue, &[Flag::Durable], &arguments)
}

/// A queue that is full with one message, and then rejects.
pub(crate) fn declare_tiny(queue: &str) -> AmqpMethod {
    let arguments = [
        ("x-max-length", 1.into()),
        ("x-overflow", text("reject-publish")),
    ];
    declare_as(queue, &[], &arguments)
}

pub(crate) fn consume(queue: &str, tag: &str) -> AmqpMethod {
    consume_as(queue, tag, false, false, &[])
}

pub(crate) fn declare_as(queue: &str, flags: &[Flag], arguments: Arguments<'_>) -> AmqpMethod {
    AmqpMethod::QueueDeclare {
        queue: queue.into(),
        passive: flags.contains(&Flag::Passive),
        durable: flags.contains(&Flag::Durable),
        exclusive: flags.contains(&Flag::Exclusive),
        auto_delete: flags.contains(&Flag::AutoDelete),
        no_wait: false,
        arguments: table(arguments),
    }
}

pub(crate) fn delete(queue: &str, if_unused: bool, if_empty: bool) -> AmqpMethod {
    AmqpMethod::QueueDelete {
        queue: queue.into(),
        if_unused,
        if_empty,
        no_wait: false,
    }
}

pub(crate) fn purge(queue: &str) -> AmqpMethod {
    AmqpMethod::QueuePurge {
        queue: queue.into(),
        no_wait: false,
    }
}

pub(crate) fn bind(queue: &str, exchange: &str, key: &str) -> AmqpMethod {
    AmqpMethod::QueueBind {
        queue: queue.into(),
        exchange: exchange.into(),
        routing_key: key.into(),
        no_wait: false,
        arguments: FieldTable::default(),
    }
}

pub(crate) fn unbind(queue: &str, exchange: &str, key: &str) -> AmqpMethod {
    AmqpMethod::QueueUnbind {
        queue: queue.into(),
        exchange: exchange.into(),
        routing_key: key.into(),
        arguments: FieldTable::default(),
    }
}

pub(crate) fn declare_exchange(exchange: &str, kind: &str, flags: &[Flag]) -> AmqpMethod {
    AmqpMethod::ExchangeDeclare {
        exchange: exchange.into(),
        kind: kind.into(),
        passive: flags.contains(&Flag::Passive),
        durable: flags.contains(&Flag::Durable),
        auto_delete: flags.contains(&Flag::AutoDelete),
        internal: flags.contains(&Flag::Internal),
        no_wait: false,
        arguments: FieldTable::default(),
    }
}

pub(crate) fn delete_exchange(exchange: &str, if_unused: bool) -> AmqpMethod {
    AmqpMethod::ExchangeDelete {
        exchange: exchange.into(),
        if_unused,
        no_wait: false,
    }
}

pub(crate) fn bind_exchange(destination: &str, source: &str) -> AmqpMethod {
    AmqpMethod::ExchangeBind {
        destination: destination.into(),
        source: source.into(),
        routing_key: "".into(),
        no_wait: false,
        arguments: FieldTable::default(),
    }
}

pub(crate) fn unbind_exchange(destination: &str, source: &str) -> AmqpMethod {
    AmqpMethod::ExchangeUnbind {
        destination: destination.into(),
        source: source.into(),
        routing_key: "".into(),
        no_wait: false,
        arguments: FieldTable::default(),
    }
}

pub(crate) fn publish(exchange: &str, key: &str, mandatory: bool) -> AmqpMethod {
    AmqpMethod::BasicPublish {
        exchange: exchange.into(),
        routing_key: key.into(),
        mandatory,
        immediate: false,
    }
}

pub(crate) fn consume_as(
    queue: &str,
    tag: &str,
    no_ack: bool,
    exclusive: bool,
    arguments: Arguments<'_>,
) -> AmqpMethod {
    AmqpMethod::BasicConsume {
        queue: queue.into(),
        consumer_tag: tag.into(),
        no_local: false,
        no_ack,
        exclusive,
        no_wait: false,
        arguments: table(arguments),
    }
}

pub(crate) fn cancel(tag: &str, no_wait: bool) -> AmqpMethod {
    AmqpMethod::BasicCancel {
        consumer_tag: tag.into(),
        no_wait,
    }
}

pub(crate) fn get(queue: &str, no_ack: bool) -> AmqpMethod {
    AmqpMethod::BasicGet {
        queue: queue.into(),
        no_ack,
    }
}

pub(crate) fn qos(prefetch_size: u32, prefetch_count: u16, global: bool) -> AmqpMethod {
    AmqpMethod::BasicQos {
        prefetch_size,
        prefetch_count,
        global,
    }
}

pub(crate) fn ack(delivery_tag: u64, multiple: bool) -> AmqpMethod {
    AmqpMethod::BasicAck {
        delivery_tag,
        multiple,
    }
}

pub(crate) fn nack(delivery_tag: u64, requeue: bool) -> AmqpMethod {
    AmqpMethod::BasicNack {
        delivery_tag,
        multiple: false,
        requeue,
    }
}

pub(crate) fn reject(delivery_tag: u64, requeue: bool) -> AmqpMethod {
    AmqpMethod::BasicReject {
        delivery_tag,
        requeue,
    }
}

pub(crate) fn confirm_select() -> AmqpMethod {
    AmqpMethod::ConfirmSelect { no_wait: false }
}

pub(crate) fn close_channel() -> AmqpMethod {
    AmqpMethod::ChannelClose {
        reply_code: 200,
        reply_text: "".into(),
        class_id: 0,
        method_id: 0,
    }
}

pub(crate) fn close_connection() -> AmqpMethod {
    AmqpMethod::ConnectionClose {
        reply_code: 200,
        reply_text: "".into(),
        class_id: 0,
        method_id: 0,
    }
}
