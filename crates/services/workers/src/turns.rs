//! The order in which jobs get a worker: by the time that their tenants have used (start-time fair queueing).

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Above this many tenants, those without a job are forgotten even if they are ahead.
const TENANTS_MAX: usize = 1_000;

pub(crate) struct FairTurns<J> {
    tenants: BTreeMap<String, TenantTurns<J>>,
    /// The used time of the tenant that was served last. Being idle earns no more than that.
    floor: Duration,
}

struct TenantTurns<J> {
    used: Duration,
    jobs: VecDeque<J>,
}

impl<J> Default for FairTurns<J> {
    fn default() -> Self {
        Self {
            tenants: BTreeMap::new(),
            floor: Duration::ZERO,
        }
    }
}

impl<J> FairTurns<J> {
    pub(crate) fn jobs_of(&mut self, tenant: &str) -> &mut VecDeque<J> {
        &mut self.tenant(tenant).jobs
    }

    pub(crate) fn charge(&mut self, tenant: &str, time: Duration) {
        self.tenant(tenant).used += time;
    }

    /// Whether this tenant would be next, but has no job. One that sends a job only after the last one's result would
    /// otherwise alternate with the others, however long their jobs take.
    pub(crate) fn is_awaited(&self, tenant: &str) -> bool {
        let waiting = self.tenants.values().filter(|it| !it.jobs.is_empty());
        let least = waiting.map(|it| it.used).min();
        let own = self.tenants.get(tenant);
        own.is_some_and(|it| Some(it.used) < least)
    }

    pub(crate) fn retain(&mut self, is_wanted: fn(&J) -> bool) {
        self.tenants
            .values_mut()
            .for_each(|it| it.jobs.retain(is_wanted));
    }

    pub(crate) fn waiting(&self) -> usize {
        self.tenants.values().map(|it| it.jobs.len()).sum()
    }

    pub(crate) fn next(&mut self) -> Option<(String, J)> {
        let is_crowded = self.tenants.len() > TENANTS_MAX;
        self.tenants
            .retain(|_, it| !it.jobs.is_empty() || (it.used > self.floor && !is_crowded));
        let (name, tenant) = self
            .tenants
            .iter_mut()
            .filter(|(_, it)| !it.jobs.is_empty())
            .min_by_key(|(_, it)| it.used)?;
        self.floor = self.floor.max(tenant.used);
        Some((name.clone(), tenant.jobs.pop_front()?))
    }

    fn tenant(&mut self, name: &str) -> &mut TenantTurns<J> {
        let tenant = self.tenants.entry(name.to_owned()).or_insert(TenantTurns {
            used: self.floor,
            jobs: VecDeque::new(),
        });
        tenant.used = tenant.used.max(self.floor);
        tenant
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tenant_with_slow_jobs_gets_half_of_the_time_however_long_the_other_has_run() {
        let (mut turns, mut used) = (FairTurns::default(), BTreeMap::<String, u64>::new());
        turns.jobs_of("quick").extend([5; 2_000]);
        for round in 0..1_420 {
            if round == 1_000 {
                turns.jobs_of("slow").extend([100; 100]);
                used.clear();
            }
            let (tenant, millis) = turns.next().unwrap();
            turns.charge(&tenant, Duration::from_millis(millis));
            *used.entry(tenant).or_default() += millis;
        }
        assert!(used["quick"].abs_diff(used["slow"]) <= 105, "{used:?}");
    }

    #[test]
    fn a_tenant_with_one_job_at_a_time_is_awaited_until_it_has_had_its_share() {
        let (mut turns, mut served) = (FairTurns::default(), String::new());
        turns.jobs_of("quick").push_back(30);
        assert!(!turns.is_awaited("quick"));
        turns.jobs_of("slow").extend([100; 3]);
        let mut is_late = false;
        for _ in 0..11 {
            let (tenant, millis) = turns.next().unwrap();
            turns.charge(&tenant, Duration::from_millis(millis));
            served.push_str(&tenant[..1]);
            if std::mem::take(&mut is_late) || turns.is_awaited(&tenant) {
                turns.jobs_of("quick").push_back(30);
            } else {
                is_late = tenant == "quick";
            }
        }
        assert_eq!(served, "qsqqqsqqqsq");
    }
}
