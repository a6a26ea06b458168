//! The console's cookies: the session, the notice after an action, and the theme, which the script sets.

use axum::http::header::{COOKIE, ORIGIN, SET_COOKIE};
use axum::http::{HeaderMap, HeaderValue};
use axum::response::Response;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use model::ClusterId;

const SESSION: &str = "strand-session";
const NOTICE: &str = "strand-notice";
const THEME: &str = "strand-theme";

/// As long as a session token is valid.
const SESSION_SECONDS: u32 = 12 * 3600;
/// Browsers drop a cookie of over 4,096 bytes.
const SECRET_BYTES_MAX: usize = 4000;
const NOTICE_SECONDS: u32 = 30;
const NOTICE_BYTES_MAX: usize = 1500;

/// The cookie that holds a visitor's session token. Browsers share cookies between the ports of a host, so its name has the
/// cluster's id.
pub(crate) struct SessionCookie {
    name: String,
    is_secure: bool,
}

impl SessionCookie {
    /// In plaintext, only the origin of a form shows that the browser has used TLS to a proxy.
    pub(crate) fn new(cluster: Option<ClusterId>, is_encrypted: bool, headers: &HeaderMap) -> Self {
        let prefix = if is_encrypted { "__Host-" } else { "" };
        let cluster = cluster.map(|id| format!("-{id}")).unwrap_or_default();
        let origin = headers.get(ORIGIN).map(HeaderValue::as_bytes);
        Self {
            name: format!("{prefix}{SESSION}{cluster}"),
            is_secure: is_encrypted || origin.is_some_and(|one| one.starts_with(b"https://")),
        }
    }

    /// The secret of the visitor's session.
    pub(crate) fn get<'a>(&self, headers: &'a HeaderMap) -> Option<&'a str> {
        get(headers, &self.name).filter(|secret| can_hold(secret))
    }

    pub(crate) fn set(&self, response: &mut Response, secret: &str) {
        set(
            response,
            &self.name,
            secret,
            SESSION_SECONDS,
            self.is_secure,
        );
    }

    pub(crate) fn clear(&self, response: &mut Response) {
        set(response, &self.name, "", 0, self.is_secure);
    }
}

/// Whether a secret fits into a cookie unchanged.
fn can_hold(secret: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+/=".contains(&byte);
    (1..=SECRET_BYTES_MAX).contains(&secret.len()) && secret.bytes().all(is_allowed)
}

pub(crate) fn notice(headers: &HeaderMap) -> Option<String> {
    let bytes = URL_SAFE_NO_PAD.decode(get(headers, NOTICE)?).ok()?;
    String::from_utf8(bytes).ok().map(|notice| cut(&notice))
}

pub(crate) fn set_notice(response: &mut Response, notice: &str) {
    set(
        response,
        NOTICE,
        &URL_SAFE_NO_PAD.encode(cut(notice)),
        NOTICE_SECONDS,
        false,
    );
}

pub(crate) fn clear_notice(response: &mut Response) {
    set(response, NOTICE, "", 0, false);
}

/// `light` or `dark`; `None` follows the system.
pub(crate) fn theme(headers: &HeaderMap) -> Option<&str> {
    get(headers, THEME).filter(|theme| matches!(*theme, "light" | "dark"))
}

fn cut(notice: &str) -> String {
    match notice.len() <= NOTICE_BYTES_MAX {
        true => notice.to_owned(),
        false => format!(
            "{}…",
            &notice[..notice.floor_char_boundary(NOTICE_BYTES_MAX - '…'.len_utf8())]
        ),
    }
}

/// Other programs on the same host may have set cookies that are not ASCII.
fn get<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let lines = headers.get_all(COOKIE).into_iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let mut pairs = pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='));
    pairs.find_map(|(one, value)| (one == name && !value.is_empty()).then_some(value))
}

fn set(response: &mut Response, name: &str, value: &str, seconds: u32, is_secure: bool) {
    let secure = if is_secure { "; Secure" } else { "" };
    let cookie =
        format!("{name}={value}; Path=/; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}");
    // Every value is base64 or has passed `can_hold`.
    if let Ok(cookie) = HeaderValue::try_from(cookie) {
        response.headers_mut().append(SET_COOKIE, cookie);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_notice_of_any_length_fits_a_cookie_and_is_found_among_others() {
        for (text, start) in [
            ("Deleted `a; b`.\n".to_owned(), "Deleted `a; b`.\n"),
            ("é".repeat(5000), "éé"),
        ] {
            let mut response = Response::default();
            set_notice(&mut response, &text);
            let cookie = response.headers()[SET_COOKIE].to_str().unwrap();
            assert!(cookie.len() < 4096);
            let sent = format!("other=é; {}; last=1", cookie.split(';').next().unwrap());
            let mut headers = HeaderMap::new();
            headers.insert(COOKIE, HeaderValue::from_bytes(sent.as_bytes()).unwrap());
            assert!(notice(&headers).unwrap().starts_with(start));
        }
    }

    fn set_by(cookie: &SessionCookie) -> HeaderValue {
        let mut response = Response::default();
        cookie.set(&mut response, "secret");
        response.headers()[SET_COOKIE].clone()
    }

    #[test]
    fn two_clusters_on_one_host_do_not_read_each_others_session() {
        let of = |id| {
            SessionCookie::new(
                Some(ClusterId::from_bytes([id; 16])),
                true,
                &HeaderMap::new(),
            )
        };
        let headers = HeaderMap::from_iter([(COOKIE, set_by(&of(1)))]);
        assert_eq!(
            (of(1).get(&headers), of(2).get(&headers)),
            (Some("secret"), None)
        );
    }

    #[test]
    fn the_session_is_secure_whenever_the_browser_uses_tls() {
        for (is_encrypted, origin, start, end) in [
            (true, "https://a", "__Host-strand", "; Secure"),
            (false, "https://a", "strand", "; Secure"),
            (false, "http://a", "strand", "SameSite=Strict"),
        ] {
            let headers = HeaderMap::from_iter([(ORIGIN, HeaderValue::from_static(origin))]);
            let set = set_by(&SessionCookie::new(None, is_encrypted, &headers));
            let set = set.to_str().unwrap();
            assert!(set.starts_with(start) && set.ends_with(end), "{set}");
        }
    }

    #[test]
    fn a_secret_cannot_add_attributes_to_its_cookie() {
        assert!(can_hold("strand_a-b.c"));
        assert!(
            !can_hold("a; Domain=example.org") && !can_hold("") && !can_hold(&"a".repeat(4001))
        );
    }
}
