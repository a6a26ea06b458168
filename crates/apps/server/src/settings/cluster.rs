//! Cluster settings that depend on each other or on the host.

use std::collections::BTreeMap;
use std::time::Duration;

use super::error::SettingsError;
use super::host_name::host_name;
use super::kind::{AddressTemplate, ChosenNumber, ListenAddress, Template, ordinal};
use super::setting::Setting;
use super::sources::Sources;
use super::table;

/// Minimum election timeout, in heartbeat intervals.
const HEARTBEATS_PER_ELECTION_MIN: u32 = 4;

/// The broker id and host name that fill in address templates.
pub(super) struct TemplateContext {
    pub(super) id: u32,
    host_name: String,
}

impl TemplateContext {
    /// Resolves the broker id, from the host name if so configured.
    pub(super) fn of(sources: &Sources<'_>) -> Result<Self, SettingsError> {
        let chosen = sources.value(&table::ID)?;
        Self::on(host_name(), chosen)
    }

    fn on(host_name: String, chosen: ChosenNumber) -> Result<Self, SettingsError> {
        let id = match chosen {
            ChosenNumber::Is(id) => id,
            ChosenNumber::OfHostName => match ordinal(&host_name) {
                Some(id) => id,
                None => return Err(SettingsError::NoOrdinal { host_name }),
            },
        };
        Ok(Self { id, host_name })
    }

    /// Expands an address template setting.
    pub(super) fn address(
        &self,
        sources: &Sources<'_>,
        setting: &Setting<Template>,
    ) -> Result<Option<ListenAddress>, SettingsError> {
        let template = sources.optional(setting)?;
        template
            .map(|template| self.fill_in(setting.name, &template))
            .transpose()
    }

    /// The advertised addresses configured for `listeners`.
    pub(super) fn listener_addresses(
        &self,
        sources: &Sources<'_>,
        listeners: &BTreeMap<String, ListenAddress>,
    ) -> Result<BTreeMap<String, ListenAddress>, SettingsError> {
        let setting = &table::ADVERTISE_KAFKA_LISTENERS;
        let templates = sources.optional(setting)?.unwrap_or_default().into_iter();
        let addresses = templates.map(|(name, template)| match listeners.contains_key(&name) {
            true => Ok((name, self.fill_in(setting.name, &template)?)),
            false => Err(SettingsError::UnknownListener { name }),
        });
        addresses.collect()
    }

    fn fill_in(
        &self,
        setting: &'static str,
        template: &AddressTemplate,
    ) -> Result<ListenAddress, SettingsError> {
        let filled = template.expand(&self.host_name, self.id);
        filled.map_err(|expected| SettingsError::BadTemplate {
            setting,
            host_name: self.host_name.clone(),
            expected,
        })
    }
}

/// The number of initial brokers: as configured, or else the number of listed peers. A single DNS name may stand for
/// any number. A single address that is not among this broker's `own` makes two brokers: as the only one, broker 0
/// would found a cluster beside the one that it was pointed to.
pub(super) fn initial_brokers(
    peers: &[ListenAddress],
    own: &[Option<ListenAddress>],
    said: Option<u32>,
) -> Result<u32, SettingsError> {
    match (peers, said) {
        ([], None | Some(1)) => Ok(1),
        ([], Some(wanted)) => Err(SettingsError::NoPeers { wanted }),
        ([name], None) if name.ip().is_none() => Err(SettingsError::HowManyBrokers {
            address: name.to_string(),
        }),
        ([name], Some(wanted)) if name.ip().is_none() => Ok(wanted),
        ([other], None | Some(2)) if !own.iter().flatten().any(|own| own == other) => Ok(2),
        (listed, None) => Ok(u32::try_from(listed.len()).unwrap_or(u32::MAX)),
        (listed, Some(wanted)) if wanted as usize > listed.len() => {
            let listed = listed.len();
            Err(SettingsError::TooFewPeers { wanted, listed })
        }
        (_, Some(wanted)) => Ok(wanted),
    }
}

/// Requires an election timeout that tolerates a few late heartbeats.
pub(super) fn check_election(
    election_timeout: Duration,
    heartbeat_interval: Duration,
) -> Result<(), SettingsError> {
    let least = heartbeat_interval * HEARTBEATS_PER_ELECTION_MIN;
    if election_timeout >= least {
        return Ok(());
    }
    Err(SettingsError::ElectionTooShort {
        election_ms: election_timeout.as_millis(),
        heartbeat_ms: heartbeat_interval.as_millis(),
        least_ms: least.as_millis(),
    })
}

#[cfg(test)]
mod tests {
    use super::super::kind::{AddressListKind, Kind};
    use super::*;

    fn brokers(peers: &str, said: Option<u32>) -> Result<u32, String> {
        let peers = match peers {
            "" => Vec::new(),
            peers => AddressListKind.parse(peers).unwrap(),
        };
        let own = AddressListKind.parse("127.0.0.1:1").unwrap().pop();
        initial_brokers(&peers, &[None, own], said).map_err(|error| error.to_string())
    }

    #[test]
    fn a_list_says_how_many_brokers_there_are_and_a_name_does_not() {
        assert_eq!(brokers("", None), Ok(1));
        assert_eq!(brokers("a:1,b:1,c:1", None), Ok(3));
        assert_eq!(brokers("a:1,b:1,c:1,d:1", Some(3)), Ok(3));
        assert_eq!(brokers("127.0.0.1:1", None), Ok(1));
        assert_eq!(brokers("127.0.0.1:2", None), Ok(2));
        assert_eq!(brokers("127.0.0.1:2", Some(2)), Ok(2));
        assert_eq!(brokers("strand-peers:7701", Some(3)), Ok(3));
        assert_eq!(brokers("strand-peers:7701", Some(1)), Ok(1));
    }

    #[test]
    fn what_can_never_form_is_refused_with_what_to_do() {
        for (peers, said, words) in [
            (
                "strand-peers:7701",
                None,
                "initial_brokers must say how many",
            ),
            ("", Some(3), "needs cluster_peers"),
            ("a:1,b:1", Some(3), "cluster_peers lists 2 addresses"),
            ("127.0.0.1:1", Some(3), "cluster_peers lists 1 addresses"),
        ] {
            let refusal = brokers(peers, said).unwrap_err();
            assert!(refusal.contains(words), "{refusal}");
        }
    }

    #[test]
    fn a_host_without_an_ordinal_is_refused_by_name() {
        let own = |name: &str| TemplateContext::on(name.to_owned(), ChosenNumber::OfHostName);
        assert_eq!(own("strand-7").unwrap().id, 7);
        let refusal = own("laptop").err().unwrap().to_string();
        assert!(
            refusal.contains("\"laptop\"") && refusal.contains("--id"),
            "{refusal}"
        );
    }

    #[test]
    fn an_election_waits_for_several_heartbeats() {
        let ms = Duration::from_millis;
        assert!(check_election(ms(600), ms(150)).is_ok());
        let refusal = check_election(ms(599), ms(150)).unwrap_err().to_string();
        assert!(
            refusal.contains("599 ms") && refusal.contains("600 ms"),
            "{refusal}"
        );
    }
}
