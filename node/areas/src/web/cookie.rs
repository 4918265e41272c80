//! The session cookie in requests and responses, and the protection against cross-site request forgery (CSRF).

use axum::http::HeaderMap;
use axum::http::header::COOKIE;

/// A page of another origin can send a custom header only after a CORS preflight, which no node grants.
const UI_HEADER: &str = "x-holdfast-ui";

/// Whether the request was made by the UI's own script. `SameSite` alone would admit other ports and sibling domains.
pub(super) fn is_from_ui(headers: &HeaderMap) -> bool {
    headers.contains_key(UI_HEADER) && headers.get("sec-fetch-site").is_none_or(|site| site == "same-origin")
}

/// Whether the page wants this request made with the session's break-glass grant.
pub(super) fn asks_for_grant(headers: &HeaderMap) -> bool {
    headers.get(UI_HEADER).is_some_and(|value| value == "grant")
}

/// Cookies are not separated by port, so each cluster has its own name. `__Host-` keeps sibling domains from setting it.
pub(super) fn name(cluster: &[u8]) -> String {
    format!("__Host-holdfast-{}", storage_crypto::hex::encode(&blake3::hash(cluster).as_bytes()[..4]))
}

/// The value of a cookie. HTTP/2 may send each cookie in its own header, and those of other programs need not be ASCII.
pub(super) fn find<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a [u8]> {
    let mut pairs = headers.get_all(COOKIE).iter().flat_map(|header| header.as_bytes().split(|byte| *byte == b';'));
    pairs.find_map(|pair| pair.trim_ascii().strip_prefix(name.as_bytes())?.strip_prefix(b"="))
}

/// The value of a `Set-Cookie` header.
pub(super) fn set(name: &str, value: &str, max_age_seconds: u64) -> String {
    format!("{name}={value}; Path=/; Max-Age={max_age_seconds}; Secure; HttpOnly; SameSite=Strict")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        pairs.iter().map(|(name, value)| (name.parse().unwrap(), value.as_bytes().try_into().unwrap())).collect()
    }

    #[test]
    fn only_the_own_script_may_use_the_cookie() {
        assert!(is_from_ui(&headers(&[(UI_HEADER, "1"), ("sec-fetch-site", "same-origin")])));
        assert!(!is_from_ui(&headers(&[("sec-fetch-site", "same-origin")])));
        for site in ["same-site", "cross-site", "none"] {
            assert!(!is_from_ui(&headers(&[(UI_HEADER, "1"), ("sec-fetch-site", site)])), "{site}");
        }
    }

    #[test]
    fn the_cookie_is_found_among_those_of_other_programs() {
        let sent = headers(&[("cookie", "theme=dark; session2=no"), ("cookie", "city=Köln; session=yes; x")]);
        assert_eq!(find(&sent, "session"), Some(&b"yes"[..]));
        assert_eq!(find(&sent, "x"), None);
    }
}
