//! Lists bindings in steps, since one exchange or queue may have millions.
//!
//! A step has `count` bindings, and further ones that differ from the last only in their arguments. It moves `start` to the
//! next binding, or sets it to `None` after the last.

use std::sync::Arc;

use super::{Topology, VirtualHost};
use crate::binding::StoredBinding;
use crate::{BindingStart, ExchangeBinding};

impl Topology {
    /// A step of the bindings from the source of `start`. Those of the default exchange are implicit and not listed.
    pub fn next_bindings_from(
        &self,
        vhost: &str,
        start: &mut Option<BindingStart>,
        count: usize,
    ) -> Vec<ExchangeBinding> {
        let (Some(host), Some(first)) = (self.vhosts.get(vhost), start.take()) else {
            return Vec::new();
        };
        let source = host.exchanges.get(&first.source).into_iter();
        let bindings = source.flat_map(|source| source.bindings.iter_from(&first));
        host.step(bindings, start, count)
    }

    /// A step of the bindings to the target of `start`.
    pub fn next_bindings_to(
        &self,
        vhost: &str,
        start: &mut Option<BindingStart>,
        count: usize,
    ) -> Vec<ExchangeBinding> {
        let (Some(host), Some(first)) = (self.vhosts.get(vhost), start.take()) else {
            return Vec::new();
        };
        let later = host.bindings.range(StoredBinding::first_at(&first)..);
        host.step(
            later.take_while(|binding| *binding.target == first.target),
            start,
            count,
        )
    }
}

impl VirtualHost {
    fn step<'a>(
        &self,
        bindings: impl Iterator<Item = &'a Arc<StoredBinding>>,
        next: &mut Option<BindingStart>,
        count: usize,
    ) -> Vec<ExchangeBinding> {
        let (mut found, mut last) = (Vec::new(), None);
        for binding in bindings {
            let place = Some((&binding.source, &binding.key, &binding.target));
            if found.len() >= count && place != last {
                *next = Some(BindingStart::of(binding));
                break;
            }
            found.push(binding.in_vhost(&self.name));
            last = place;
        }
        found
    }
}
