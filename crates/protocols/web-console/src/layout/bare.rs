//! Pages for visitors who are not admitted yet. They show nothing about the cluster, not even its name.

use axum::http::{HeaderMap, StatusCode};
use axum::response::Response;
use maud::{Markup, html};

use super::{brand, document};
use crate::address::PageAddress;
use crate::parts::text::with_code;

const RETRY_SECONDS: u32 = 2;

/// One panel, without navigation.
pub(crate) struct BarePage {
    status: StatusCode,
    title: &'static str,
    content: Markup,
    /// The content of `meta http-equiv="refresh"`.
    refresh: Option<String>,
}

impl BarePage {
    pub(crate) fn new(status: StatusCode, title: &'static str, content: Markup) -> Self {
        Self {
            status,
            title,
            content,
            refresh: None,
        }
    }

    /// A 503 that tries `address` again, with a GET.
    pub(crate) fn waiting(address: &PageAddress, title: &'static str, detail: &str) -> Self {
        let content = html! { p { (with_code(detail)) " This page reloads itself." } };
        Self::new(StatusCode::SERVICE_UNAVAILABLE, title, content)
            .leading_to(address, RETRY_SECONDS)
    }

    pub(crate) fn leading_to(self, address: &PageAddress, seconds: u32) -> Self {
        // The next request is this site's own, and would run another site's filter.
        let address = address.clone().without(&["jq"]);
        let refresh = Some(format!("{seconds}; url={address}"));
        Self { refresh, ..self }
    }

    pub(crate) fn respond(self, headers: &HeaderMap) -> Response {
        let body = html! {
            main #main .bare {
                (brand("Strandline"))
                div.panel.empty { h1 { (self.title) } (self.content) }
            }
        };
        let title = format!("{} · Strandline", self.title);
        document(headers, self.status, &title, self.refresh.as_deref(), body)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_that_leads_on_by_itself_drops_the_jq_filter() {
        let page = BarePage::waiting(&PageAddress::parse("/topics/t?jq=true&key=k"), "", "");
        assert!(page.refresh.unwrap().ends_with("url=/topics/t?key=k"));
    }

    #[test]
    fn a_filter_is_dropped_however_often_it_is_marked_as_encoded() {
        for field in [
            "jq.encoded",
            "jq.encoded.encoded",
            "jq.encoded.encoded.encoded",
        ] {
            let address = PageAddress::parse(&format!("/topics/t?{field}=true"));
            let page = BarePage::new(StatusCode::OK, "", html! {}).leading_to(&address, 0);
            assert_eq!(page.refresh.unwrap(), "0; url=/topics/t");
        }
    }
}
