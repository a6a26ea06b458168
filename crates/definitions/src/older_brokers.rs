//! What a cluster cannot import before all its brokers are upgraded.

use std::collections::BTreeSet;

use metadata::format::RABBITMQ_SINCE;
use model::exchange::ExchangeKind;
use strandline_client::BindingDestination;

use crate::{ImportDefinition, ImportPlan};

impl ImportPlan {
    /// Leaves out hash exchanges and their bindings, unless this metadata format has them.
    pub fn limit_to_format(&mut self, format: u32) {
        if format >= RABBITMQ_SINCE.into() {
            return;
        }
        let mut hashing = BTreeSet::new();
        let left_out = self.items.extract_if(.., |item| {
            let key = |name: &String| (item.vhost.clone(), name.clone());
            match &item.definition {
                ImportDefinition::Exchange(it) if matches!(ExchangeKind::from_name(&it.kind), Some(ExchangeKind::ConsistentHash | ExchangeKind::ModulusHash)) => {
                    hashing.insert(key(&it.name));
                    true
                }
                ImportDefinition::Binding(it) => hashing.contains(&key(&it.source)) || matches!(&it.destination, BindingDestination::Exchange(name) if hashing.contains(&key(name))),
                _ => false,
            }
        });
        for item in left_out {
            let remedy = "import again once all brokers run this version";
            self.omissions.leave_out(
                item.kind(),
                item.label(),
                "a broker is too old for hash exchanges",
                remedy,
            );
        }
    }
}
