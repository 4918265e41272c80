//! Rewrites the links in response headers to the base URL, so that a client that follows them stays with the proxy.

use super::origin::Origin;

/// The base URL that stands for an origin.
#[derive(Clone, Copy)]
pub(super) struct Links<'a> {
    pub(super) origin: &'a Origin,
    /// Without a final slash.
    pub(super) base_url: &'a str,
}

impl Links<'_> {
    /// Rewrites one URL, as in `Location`, if it is on the origin. A relative path already resolves to the base URL.
    pub(super) fn rewrite_url(self, url: &str) -> String {
        let located = match url.strip_prefix("//") {
            Some(rest) => Origin::split_authority(rest),
            None if url.starts_with('/') => return format!("{}{url}", self.base_url),
            None => Origin::split_url(url),
        };
        match located.filter(|(origin, _)| origin == self.origin) {
            Some((_, rest)) => format!("{}{rest}", self.base_url),
            None => url.to_owned(),
        }
    }

    /// Rewrites each `<URL>` of a `Link` header (RFC 8288), and leaves its quoted parameters as they are.
    pub(super) fn rewrite_list(self, mut header: &str) -> String {
        let mut rewritten = String::with_capacity(header.len());
        while let Some(start) = header.find(['<', '"']) {
            let (before, rest) = header.split_at(start + 1);
            let is_url = before.ends_with('<');
            let Some(end) = (if is_url { rest.find('>') } else { closing_quote(rest) }) else { break };
            rewritten.push_str(before);
            rewritten.push_str(&if is_url { self.rewrite_url(&rest[..end]) } else { rest[..end].to_owned() });
            rewritten.push_str(&rest[end..=end]);
            header = &rest[end + 1..];
        }
        rewritten + header
    }
}

fn closing_quote(text: &str) -> Option<usize> {
    let mut is_escaped = false;
    text.bytes().position(|byte| {
        let is_end = byte == b'"' && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    })
}
