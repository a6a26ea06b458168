//! The transactions that this broker coordinates.

use broker::Broker;
use ports::metric_text::MetricWriter;

pub(super) fn render(text: &mut String, broker: &Broker) {
    let now = broker.clock().now();
    let (mut ids, mut open, mut oldest) = (0, 0, now);
    broker.visit_led_coordinators(&mut |coordinator| {
        ids += coordinator.transactions().len();
        for (_, record) in coordinator.open_transactions() {
            open += 1;
            oldest = oldest.min(record.since);
        }
    });
    let help = "Transactional ids that this broker coordinates.";
    MetricWriter::begin(text, "strandline_transactional_ids", "gauge", help).add("", ids);
    let help = "Open transactions that this broker coordinates.";
    MetricWriter::begin(text, "strandline_transactions_open", "gauge", help).add("", open);
    let help = "Age of the oldest open transaction that this broker coordinates; 0 without one.";
    let seconds = (now.as_millis() - oldest.as_millis()) as f64 / 1e3;
    MetricWriter::begin(text, "strandline_transaction_oldest_seconds", "gauge", help)
        .add("", seconds);
}
