//! Which headers pass between a caller and an upstream server.

use super::limits::{HEADERS_BYTES_MAX, HEADERS_MAX};
use node_domain::Rejection;
use proto::v1;
use reqwest::header::{
    ACCEPT_ENCODING, CONNECTION, CONTENT_ENCODING, CONTENT_LENGTH, HeaderMap, HeaderName, HeaderValue, TRANSFER_ENCODING, UPGRADE,
};

/// They describe one connection (RFC 9110, section 7.6.1). A final `*` matches any rest.
const HOP_BY_HOP: &[&str] =
    &["connection", "keep-alive", "proxy-*", "te", "trailer", "transfer-encoding", "upgrade", "http2-settings"];
/// The node sets or answers these itself.
const REPLACED: &[&str] = &["host", "authorization", "accept-encoding", "expect"];
/// Servers and gateways take another method, host or path from these than the one that was checked.
const OVERRIDES: &[&str] = &[
    "forwarded",
    "x-envoy-*",
    "x-forwarded-*",
    "x-host",
    "x-http-destinationurl",
    "x-http-host-override",
    "x-http-method*",
    "x-method-override",
    "x-original-host",
    "x-original-method",
    "x-original-uri",
    "x-original-url",
    "x-override-url",
    "x-rewrite-url",
];
/// They ask for a part of a resource, and a part of the key is not masked. `Content-Range` describes an upload, and passes.
const RANGES: &[&str] =
    &["if-range", "range", "range-unit", "request-range", "x-amz-range", "x-goog-range", "x-ms-range*", "x-range"];
/// An upstream server must not offer ranges, send a client to another address, or speak for Holdfast.
const NOT_FROM_UPSTREAM: &[&str] = &["accept-ranges", "alt-svc", "holdfast-*"];

/// The headers of a caller that go to the upstream server.
pub(super) struct RequestHeaders {
    headers: HeaderMap,
    /// The length of the body, if the caller has declared one.
    pub(super) content_length: Option<u64>,
}

impl RequestHeaders {
    /// The error is recorded, so it quotes no header.
    pub(super) fn parse(sent: &[v1::ProxyHeader]) -> Result<RequestHeaders, Rejection> {
        let bytes: usize = sent.iter().map(|header| header.name.len() + header.value.len()).sum();
        if sent.len() > HEADERS_MAX || bytes > HEADERS_BYTES_MAX {
            return Err(Rejection::invalid(format!(
                "a proxied request can have at most {HEADERS_MAX} headers with {HEADERS_BYTES_MAX} bytes in all"
            )));
        }
        let mut headers = HeaderMap::with_capacity(sent.len());
        for (at, header) in sent.iter().enumerate() {
            let name = HeaderName::from_bytes(header.name.as_bytes()).ok();
            let parsed = name.zip(HeaderValue::from_bytes(&header.value).ok());
            let (name, value) =
                parsed.ok_or_else(|| Rejection::invalid(format!("header {} of the request has an invalid character", at + 1)))?;
            headers.append(name, value);
        }
        // Some clients offer HTTP/2 in every plain request, and continue without it.
        if list(&headers, &UPGRADE).any(|protocol| !protocol.eq_ignore_ascii_case(b"h2c")) {
            return Err(Rejection::invalid("a proxy does not support the Upgrade header, and so no WebSockets"));
        }
        let content_length = content_length(&headers)?;
        remove_hop_by_hop(&mut headers);
        remove_where(&mut headers, |name| [REPLACED, OVERRIDES, RANGES].iter().any(|names| is_listed(name, names)));
        if let Some(length) = content_length {
            headers.insert(CONTENT_LENGTH, length.into());
        }
        // A compressed response could not be masked.
        headers.insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        Ok(RequestHeaders { headers, content_length })
    }

    /// The headers with the key, in place of whatever the caller has sent under that name.
    pub(super) fn with_key(mut self, name: HeaderName, value: HeaderValue) -> HeaderMap {
        remove_where(&mut self.headers, |other| is_same(other.as_str(), name.as_str()));
        self.headers.insert(name, value);
        self.headers
    }
}

/// Removes the headers of a response that the caller does not get. The error says why the response cannot be passed on.
pub(super) fn filter_response(headers: &mut HeaderMap, has_body: bool) -> Result<(), String> {
    if headers.iter().map(|(name, value)| name.as_str().len() + value.len()).sum::<usize>() > HEADERS_BYTES_MAX {
        return Err(format!("the headers of its response have more than {HEADERS_BYTES_MAX} bytes"));
    }
    let is_empty = !has_body
        || (headers.get(CONTENT_LENGTH).is_some_and(|length| length == "0") && !headers.contains_key(TRANSFER_ENCODING));
    let is_encoded = list(headers, &CONTENT_ENCODING).any(|coding| !coding.eq_ignore_ascii_case(b"identity"))
        || list(headers, &TRANSFER_ENCODING).enumerate().any(|(at, coding)| at > 0 || !coding.eq_ignore_ascii_case(b"chunked"));
    if is_encoded && !is_empty {
        return Err("its response is compressed despite `Accept-Encoding: identity`, so the key could not be masked in it".into());
    }
    remove_hop_by_hop(headers);
    // Masking changes the length.
    remove_where(headers, |name| is_listed(name, NOT_FROM_UPSTREAM) || (name == CONTENT_LENGTH && !is_empty));
    Ok(())
}

fn content_length(headers: &HeaderMap) -> Result<Option<u64>, Rejection> {
    let parse = |value: &HeaderValue| {
        value.to_str().ok().filter(|text| text.bytes().all(|byte| byte.is_ascii_digit()))?.parse::<u64>().ok()
    };
    let mut lengths = headers.get_all(CONTENT_LENGTH).iter().map(parse);
    let Some(first) = lengths.next() else { return Ok(None) };
    if first.is_none() || lengths.any(|other| other != first) {
        return Err(Rejection::invalid("the Content-Length of the request is not one number"));
    }
    // RFC 9112, section 6.3: the caller has taken the body's length from the transfer coding.
    Ok(first.filter(|_| !headers.contains_key(TRANSFER_ENCODING)))
}

fn remove_hop_by_hop(headers: &mut HeaderMap) {
    let named: Vec<HeaderName> = list(headers, &CONNECTION).filter_map(|name| HeaderName::from_bytes(name).ok()).collect();
    for name in named {
        headers.remove(name);
    }
    remove_where(headers, |name| is_listed(name, HOP_BY_HOP));
}

fn remove_where(headers: &mut HeaderMap, is_unwanted: impl Fn(&HeaderName) -> bool) {
    let unwanted: Vec<HeaderName> = headers.keys().filter(|name| is_unwanted(name)).cloned().collect();
    for name in unwanted {
        headers.remove(name);
    }
}

/// The items of a header that is a list with commas.
fn list<'a>(headers: &'a HeaderMap, name: &HeaderName) -> impl Iterator<Item = &'a [u8]> + use<'a> {
    let items = headers.get_all(name).into_iter().flat_map(|value| value.as_bytes().split(|byte| *byte == b','));
    items.map(<[u8]>::trim_ascii).filter(|item| !item.is_empty())
}

fn is_listed(name: &HeaderName, patterns: &[&str]) -> bool {
    patterns.iter().any(|pattern| match pattern.strip_suffix('*') {
        Some(prefix) => name.as_str().get(..prefix.len()).is_some_and(|start| is_same(start, prefix)),
        None => is_same(name.as_str(), pattern),
    })
}

/// CGI and the frameworks that follow it do not tell `-` from `_`, nor PHP from `.`.
fn is_same(one: &str, other: &str) -> bool {
    let fold = |byte: u8| if matches!(byte, b'_' | b'.') { b'-' } else { byte };
    one.len() == other.len() && one.bytes().map(fold).eq(other.bytes().map(fold))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(lines: &[&str]) -> Result<RequestHeaders, Rejection> {
        let header = |line: &&str| {
            let (name, value) = line.split_once(": ").unwrap();
            v1::ProxyHeader { name: name.to_owned(), value: value.to_owned().into() }
        };
        RequestHeaders::parse(&lines.iter().map(header).collect::<Vec<_>>())
    }

    fn sorted(headers: &HeaderMap) -> Vec<String> {
        let mut lines: Vec<_> = headers.iter().map(|(name, value)| format!("{name}: {}", value.to_str().unwrap())).collect();
        lines.sort();
        lines
    }

    fn response(lines: &[(&'static str, &'static str)], has_body: bool) -> Result<Vec<String>, String> {
        let mut headers: HeaderMap =
            lines.iter().map(|line| (HeaderName::from_static(line.0), HeaderValue::from_static(line.1))).collect();
        filter_response(&mut headers, has_body).map(|()| sorted(&headers))
    }

    #[test]
    fn ordinary_headers_pass_and_only_the_node_sets_the_key_host_and_method() {
        let ordinary = ["Accept: a", "Accept: b", "Content-Length: 7", "X-Stainless-Lang: js"];
        let removed = [
            "Host: other",
            "Authorization: own",
            "X-Api-Key: own",
            "X_Api_Key: own",
            "Accept-Encoding: gzip",
            "Connection: Upgrade, X-Hop, content-length",
            "Upgrade: h2c",
            "X-Hop: 1",
            "Proxy-Authorization: local",
            "X-HTTP-Method-Override: DELETE",
            "X_Forwarded_Host: other",
            "X-Original-URL: /admin",
        ];
        let parsed = parse(&[&ordinary[..], &removed].concat()).unwrap();
        assert_eq!(parsed.content_length, Some(7));
        let sent = sorted(&parsed.with_key(HeaderName::from_static("x-api-key"), HeaderValue::from_static("key")));
        let expected = [
            "accept-encoding: identity",
            "accept: a",
            "accept: b",
            "content-length: 7",
            "x-api-key: key",
            "x-stainless-lang: js",
        ];
        assert_eq!(sent, expected);
    }

    #[test]
    fn an_invalid_request_is_refused_without_quoting_it() {
        let long = format!("canary: {}", "a".repeat(HEADERS_BYTES_MAX));
        let invalid: [&[&str]; 7] = [
            &["Upgrade: canary"],
            &["can ary: a"],
            &["a: canary\r\nHost: other"],
            &["Content-Length: +1"],
            &["Content-Length: 1", "Content-Length: 2"],
            &[&long],
            &["a: canary"; HEADERS_MAX + 1],
        ];
        for lines in invalid {
            assert!(!parse(lines).err().unwrap().to_string().contains("canary"));
        }
        assert!(parse(&["a: b"; HEADERS_MAX]).is_ok());
    }

    #[test]
    fn a_response_keeps_its_length_only_without_a_body_and_is_never_compressed() {
        let headers = [("content-length", "9"), ("etag", "a"), ("holdfast-record", "1"), ("keep-alive", "5")];
        assert_eq!(response(&headers, true).unwrap(), ["etag: a"]);
        assert_eq!(response(&headers, false).unwrap(), ["content-length: 9", "etag: a"]);
        assert!(response(&[("transfer-encoding", "chunked"), ("content-encoding", "identity")], true).is_ok());
        for coding in [("content-encoding", "identity, br"), ("transfer-encoding", "gzip, chunked")] {
            assert!(response(&[coding], true).is_err() && response(&[coding], false).is_ok());
        }
    }
}
