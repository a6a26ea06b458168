//! The settings of the AMQP listener.

use amqp_listener::{AmqpListenerSettings, AmqpMemory};

use crate::machine;
use crate::settings::Settings;

pub(crate) fn listener_settings(settings: &Settings) -> AmqpListenerSettings {
    let memory = usize::try_from(settings.request_bytes_max).unwrap_or(usize::MAX);
    let machine = machine::memory_bytes().and_then(|bytes| usize::try_from(bytes).ok());
    let quarter = machine.unwrap_or(usize::MAX) / 4;
    // Unlike the setting's default, these grow with a large machine, which may have millions of consumers.
    let for_clients = memory.max(quarter);
    AmqpListenerSettings {
        channels: AmqpMemory::new(for_clients / 2),
        in_flight: AmqpMemory::new(for_clients),
        output: AmqpMemory::new(for_clients / 2),
        cluster_name: settings.cluster_name.clone(),
        consumer_timeout: settings.amqp_consumer_timeout,
        ..AmqpListenerSettings::new(memory)
    }
}
