//! AMQP 0-9-1 onto the broker.
