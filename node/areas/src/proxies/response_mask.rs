//! Hides the key in the response of an upstream server.

use bytes::Bytes;
use proto::v1;
use proto_mask::{Masker, Patterns};
use reqwest::header::HeaderMap;

/// Masks one response. It is built for each call, so that no key stays in memory after its last use.
pub(super) struct ResponseMask {
    patterns: Patterns,
    /// The key in lower case, as it would arrive in the name of a header.
    lower_case: Vec<u8>,
    body: Masker,
    has_masked_header: bool,
}

impl ResponseMask {
    /// `encoded` is the form in which the key is sent, if that is another.
    pub(super) fn new(key: &[u8], encoded: Option<&[u8]>) -> ResponseMask {
        let mut values = Vec::new();
        for value in [key].into_iter().chain(encoded) {
            values.push(value.to_vec());
            values.extend(server_json_forms(value));
        }
        let patterns = Patterns::new(values);
        ResponseMask { patterns, lower_case: key.to_ascii_lowercase(), body: Masker::default(), has_masked_header: false }
    }

    /// Masks the values, and leaves out a header whose name contains the key.
    pub(super) fn headers(&mut self, headers: &HeaderMap) -> Vec<v1::ProxyHeader> {
        let mut masked = Vec::with_capacity(headers.len());
        for (name, value) in headers {
            let name = name.as_str();
            let has_key = name.as_bytes().windows(self.lower_case.len()).any(|window| window == self.lower_case);
            self.has_masked_header |= has_key;
            if !has_key && self.whole(name.as_bytes()) == name.as_bytes() {
                masked.push(v1::ProxyHeader { name: name.to_owned(), value: self.whole(value.as_bytes()).into() });
            }
        }
        masked
    }

    /// The next part of the body. Only bytes that may be the start of the key are held back, so events pass at once.
    pub(super) fn chunk(&mut self, chunk: &[u8]) -> Bytes {
        let mut masked = Vec::with_capacity(chunk.len());
        self.body.push(&self.patterns, chunk, &mut masked);
        masked.into()
    }

    /// What was held back, at the end of a complete body.
    pub(super) fn finish(&mut self) -> Bytes {
        let mut masked = Vec::new();
        self.body.finish(&self.patterns, &mut masked);
        masked.into()
    }

    /// Whether the response has contained the key so far.
    pub(super) fn has_echo(&self) -> bool {
        self.has_masked_header || self.body.has_replaced()
    }

    fn whole(&mut self, text: &[u8]) -> Vec<u8> {
        let mut masker = Masker::default();
        let mut masked = Vec::with_capacity(text.len());
        masker.push(&self.patterns, text, &mut masked);
        masker.finish(&self.patterns, &mut masked);
        self.has_masked_header |= masker.has_replaced();
        masked
    }
}

/// The inside of a JSON string as Java's Gson and .NET write it, if that differs from `value`. They escape `=` and `+`, which many
/// keys contain.
fn server_json_forms(value: &[u8]) -> Vec<Vec<u8>> {
    let gson = json_string(value, b"<>&'=", |byte| format!("\\u{byte:04x}"));
    let dotnet = json_string(value, b"<>&'+`\"", |byte| format!("\\u{byte:04X}"));
    [gson, dotnet].into_iter().filter(|form| form.as_slice() != value).collect()
}

fn json_string(value: &[u8], special: &[u8], escape: impl Fn(u8) -> String) -> Vec<u8> {
    let mut text = Vec::with_capacity(value.len());
    for &byte in value {
        match byte {
            _ if special.contains(&byte) => text.extend(escape(byte).into_bytes()),
            b'"' | b'\\' => text.extend([b'\\', byte]),
            _ => text.push(byte),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::Engine;
    use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use reqwest::header::{HeaderName, HeaderValue};

    /// The ways in which servers reflect a header, each encoded by other code than the masker's.
    fn reflections(key: &str, basic: &str) -> Vec<String> {
        let form = |text: &str| {
            let url = reqwest::Url::parse_with_params("https://example.invalid", [("", text)]).unwrap();
            url.query().unwrap()[1..].to_owned()
        };
        let json = serde_json::to_string(key).unwrap();
        let hex: String = key.bytes().map(|byte| format!("{byte:02x}")).collect();
        let mut forms = vec![key.to_owned(), json[1..json.len() - 1].to_owned(), form(key), hex.to_uppercase(), hex];
        forms.extend([STANDARD.encode(key), URL_SAFE_NO_PAD.encode(key), basic.to_owned(), form(basic), STANDARD.encode(basic)]);
        forms
    }

    fn split(mask: &mut ResponseMask, mut body: &[u8], sizes: &[usize]) -> String {
        let mut masked = Vec::new();
        let mut sizes = sizes.iter().cycle();
        while !body.is_empty() {
            let (chunk, rest) = body.split_at(body.len().min(*sizes.next().unwrap()));
            masked.extend(mask.chunk(chunk));
            body = rest;
        }
        masked.extend(mask.finish());
        String::from_utf8(masked).unwrap()
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 48, rng_seed: RngSeed::Fixed(118), ..ProptestConfig::default() })]

        #[test]
        fn a_reflected_key_is_masked_however_it_is_encoded_and_split(
            key in "[!-~]{12,160}", user in "[a-z]{0,9}", sizes in vec(prop_oneof![1..4_usize, 1..200_usize], 1..5),
        ) {
            let basic = STANDARD.encode(format!("{user}:{key}"));
            let new_mask = || ResponseMask::new(key.as_bytes(), Some(basic.as_bytes()));
            for form in reflections(&key, &basic) {
                let text = format!("« {form} »");
                let mut mask = new_mask();
                prop_assert_eq!(split(&mut mask, text.as_bytes(), &sizes), "« *** »", "{}", form);
                prop_assert!(mask.has_echo());

                let mut mask = new_mask();
                let header = (HeaderName::from_static("x-echo"), HeaderValue::from_bytes(text.as_bytes()).unwrap());
                let headers = mask.headers(&HeaderMap::from_iter([header]));
                prop_assert_eq!(&headers[0].value, "« *** »");
                prop_assert!(mask.has_echo());
            }
            // Inside a longer base64 text, such as a dump of all headers, at most the characters at both ends remain.
            let dump = STANDARD.encode(format!("{user} {key} end"));
            let masked = split(&mut new_mask(), dump.as_bytes(), &sizes);
            prop_assert!(masked.replace("***", "").len() <= (user.len() + 5) * 4 / 3 + 6, "{}", masked);
        }
    }

    #[test]
    fn a_header_that_is_named_like_the_key_is_left_out() {
        let mut mask = ResponseMask::new(b"Dummy-Key-1", None);
        let header = (HeaderName::from_static("seen-dummy-key-1"), HeaderValue::from_static("yes"));
        assert!(mask.headers(&HeaderMap::from_iter([header])).is_empty() && mask.has_echo());
    }

    #[test]
    fn an_event_passes_whole_and_at_once() {
        let mut mask = ResponseMask::new(b"sk-dummy-0123456789", None);
        let event = "data: {\"text\":\"sk-d\"}\n\n";
        assert_eq!(mask.chunk(event.as_bytes()), event);
        assert!(!mask.has_echo());
    }
}
