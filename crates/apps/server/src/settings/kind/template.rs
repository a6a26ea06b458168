//! Address templates that each broker expands for itself: `{hostname}.strand-peers.svc:7701`.

use super::{Address, Kind, ListenAddress, quoted};

/// The kind `HOST:PORT` with `{hostname}` and `{id}` in the host.
pub(crate) struct Template;

/// An address with placeholders for the host name and broker id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AddressTemplate(String);

const HOST_NAME: &str = "{hostname}";
const ID: &str = "{id}";

/// An advertised address cannot have port 0.
const ADDRESS: Address = Address { least_port: 1 };

impl AddressTemplate {
    /// Expands the template.
    ///
    /// # Errors
    /// The expected form, if the result is not a valid address.
    pub(crate) fn expand(&self, host_name: &str, id: u32) -> Result<ListenAddress, String> {
        // Many cloud images set a fully qualified name. Keep it whole only if the template adds no domain.
        let label = host_name.split('.').next().unwrap_or(host_name);
        let text = self
            .0
            .replace(&format!("{HOST_NAME}."), &format!("{label}."));
        let text = text.replace(HOST_NAME, host_name);
        ADDRESS.parse(&text.replace(ID, &id.to_string()))
    }
}

impl Kind for Template {
    type Value = AddressTemplate;

    fn parse(&self, text: &str) -> Result<AddressTemplate, String> {
        let template = AddressTemplate(text.trim().to_owned());
        match template.expand("host", 0) {
            Ok(_) => Ok(template),
            Err(_) => Err(format!("it must be {}", self.bounds())),
        }
    }

    fn toml(&self, value: &AddressTemplate) -> String {
        quoted(&value.0)
    }

    fn bounds(&self) -> String {
        format!(
            "{}; {HOST_NAME} stands for the host's name and {ID} for the broker's number",
            ADDRESS.bounds()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_name_and_number_are_filled_in_wherever_they_stand() {
        let template = Template.parse("{hostname}.peers-{id}.svc:7701").unwrap();
        let filled = template.expand("strand-2", 2).unwrap();
        assert_eq!(filled.to_string(), "strand-2.peers-2.svc:7701");
        let of_full_name = template.expand("strand-2.example.com", 2).unwrap();
        assert_eq!(of_full_name, filled);
        assert!(template.expand("no host", 2).is_err());
        assert_eq!(Template.parse("{host}:1").ok(), None);
    }
}
