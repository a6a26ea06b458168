//! Exchanges and bindings as people read them.

use readable::visible;
use strandline_client::{BindingDescription, BindingDestination};

/// An exchange's name for people.
pub fn shown_name(exchange: &str) -> String {
    match exchange {
        "" => "(default)".to_owned(),
        _ => visible(exchange).into_owned(),
    }
}

/// A destination's type and name.
pub fn type_and_name(destination: &BindingDestination) -> (&'static str, &str) {
    match destination {
        BindingDestination::Queue(name) => ("queue", name),
        BindingDestination::Exchange(name) => ("exchange", name),
    }
}

/// `queue mail` or `exchange events`.
pub fn shown_destination(destination: &BindingDestination) -> String {
    let (kind, name) = type_and_name(destination);
    format!("{kind} {}", shown_name(name))
}

/// `events -> queue mail (key 'user.*')`.
pub fn binding_text(binding: &BindingDescription) -> String {
    let (source, destination) = (
        shown_name(&binding.source),
        shown_destination(&binding.destination),
    );
    format!(
        "{source} -> {destination} (key '{}')",
        visible(&binding.key)
    )
}
