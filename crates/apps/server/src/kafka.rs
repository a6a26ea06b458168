//! The settings of the Kafka listener.

use kafka_listener::KafkaListenerSettings;
use tls::BrokerTls;

use crate::settings::Settings;

pub(crate) fn listener_settings(settings: &Settings, tls: &BrokerTls) -> KafkaListenerSettings {
    let bytes = usize::try_from(settings.kafka_request_bytes_max).unwrap_or(usize::MAX);
    let memory = usize::try_from(settings.request_bytes_max).unwrap_or(usize::MAX);
    let directory = std::path::absolute(&settings.data).unwrap_or_else(|_| settings.data.clone());
    KafkaListenerSettings {
        data_directory: directory.display().to_string(),
        tls: tls.clone(),
        ..KafkaListenerSettings::new(bytes, memory)
    }
}
