//! Finds the credentials in a value, so that they are recognized after another field has changed, or inside another secret.
//!
//! It reads fields, JSON, connection strings, lines of `NAME=value` or `name: value`, and PEM. Fingerprints are stored: a change of
//! these rules must still find what they found before.

mod shape;

use crate::connection_string::{ConnectionString, CredentialPart};
use node_domain::secret::field_names::{NameKind, classify, is_secret, is_user_or_address};
use node_domain::secret::fingerprints::{CredentialDetails, Fingerprint, Fingerprints, ValueKind};
use prost::Message as _;
use proto::v1;
use serde_json::Value;
use std::sync::Arc;
use zeroize::Zeroizing;

/// Maximum credentials tracked per value. The most likely ones are kept.
const CREDENTIALS_MAX: usize = 255;
/// A text may hold JSON whose strings hold documents again.
const NESTED_DOCUMENTS: usize = 3;

/// How likely a text is to be a credential, the most likely first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Password,
    Named,
    Random,
    /// Kept only if the value has no better candidate.
    Possible,
}

struct Search<'a> {
    hash: &'a dyn Fn(&[u8]) -> Fingerprint,
    found: Vec<(Rank, Fingerprint)>,
    account: u64,
}

/// Computes the fingerprints of a value with a keyed `hash`.
pub fn fingerprints(plaintext: &[u8], is_structured: bool, hash: &dyn Fn(&[u8]) -> Fingerprint) -> Fingerprints {
    let whole = hash(plaintext);
    let mut search = Search { hash, found: Vec::new(), account: 0 };
    if is_structured {
        for (name, json) in v1::Fields::decode(plaintext).unwrap_or_default().json {
            search.scan_json(&name, serde_json::from_str(&Zeroizing::new(json)).unwrap_or_default(), NESTED_DOCUMENTS);
        }
        return search.finish(whole);
    }
    let Ok(text) = std::str::from_utf8(plaintext).map(str::trim) else {
        return Fingerprints::Whole(ValueKind::Credential, whole);
    };
    if search.scan_document(text, NESTED_DOCUMENTS) {
        return search.finish(whole);
    }
    let kind = shape::kind_of(text);
    if text.len() == plaintext.len() {
        return Fingerprints::Whole(kind, whole);
    }
    let credentials = [hash(text.as_bytes())].into();
    Fingerprints::Detailed(Arc::new(CredentialDetails { kind, whole, credentials, primary: 1, account: 0, origin: None }))
}

impl Search<'_> {
    fn scan_json(&mut self, name: &str, value: Value, depth: usize) {
        match value {
            Value::String(text) => self.scan_field(name, Zeroizing::new(text).trim(), depth),
            Value::Number(number) => self.scan_field(name, &Zeroizing::new(number.to_string()), 0),
            // Only the suffix is passed on, so that a long name is not scanned again for each item.
            Value::Array(items) => items.into_iter().for_each(|item| self.scan_json(name_suffix(name), item, depth)),
            Value::Object(members) => members.into_iter().for_each(|(name, member)| self.scan_json(&name, member, depth)),
            Value::Null | Value::Bool(_) => {}
        }
    }

    fn scan_field(&mut self, name: &str, text: &str, depth: usize) {
        let name_kind = classify(name);
        if ["", "true", "false"].contains(&text) || (name_kind != NameKind::Password && self.scan_document(text, depth)) {
            return;
        }
        let is_account = is_user_or_address(name) && matches!(name_kind, NameKind::Setting | NameKind::Unknown);
        let rank = match (name_kind, shape::kind_of(text)) {
            (NameKind::Password, _) => Some(Rank::Password),
            // Such as `max_tokens` or `password_changed`.
            (NameKind::Credential, ValueKind::Setting) if !is_secret(name) => Some(Rank::Possible),
            (NameKind::Credential, _) => Some(Rank::Named),
            (NameKind::Setting, _) | (_, ValueKind::Setting) => None,
            (NameKind::Key, ValueKind::Credential) => Some(Rank::Random),
            (_, ValueKind::Credential) if !is_account && !shape::is_endpoint(text) => Some(Rank::Random),
            _ => Some(Rank::Possible),
        };
        if let Some(rank) = rank {
            self.add(rank, text);
        }
        if is_account {
            self.add_to_account(text);
        }
    }

    /// Adds the credentials inside a text, and returns whether it has any.
    fn scan_document(&mut self, text: &str, depth: usize) -> bool {
        let Some(depth) = depth.checked_sub(1) else { return false };
        // Most values are one word, such as a key or a token. Every format below needs some other character.
        if text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-./_".contains(&byte)) {
            return false;
        }
        let before = self.found.len();
        let json = text.starts_with(['{', '[']).then(|| serde_json::from_str(text).ok()).flatten();
        let is_json = json.is_some();
        if let Some(value) = json {
            self.scan_json("", value, depth);
        } else if text.contains(['\n', '\r']) {
            self.scan_lines(text, depth);
        } else if let Some(parsed) = ConnectionString::parse(text) {
            let passwords: Vec<_> = parsed.values(CredentialPart::Password).filter(|password| !password.is_empty()).collect();
            passwords.iter().for_each(|password| self.add(Rank::Named, password));
            if let Some(Ok(rest)) = passwords.first().map(|password| parsed.replace(&[(CredentialPart::Password, password, "")]))
            {
                self.add_to_account(&rest);
            }
        }
        if self.found[before..].iter().all(|(rank, _)| *rank == Rank::Possible) {
            self.found.truncate(before);
            if !is_json && !text.starts_with("-----BEGIN ") {
                self.scan_labelled_words(text, depth);
            }
        }
        self.found.len() > before
    }

    /// Scans a single assignment, or else the random words that follow the name of a credential, as in XML, `.netrc` or `Bearer
    /// TOKEN`.
    fn scan_labelled_words(&mut self, text: &str, depth: usize) {
        let is_label = |name: &str| !name.starts_with('/') && !matches!(classify(name), NameKind::Unknown | NameKind::Setting);
        let is_variable =
            |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_ ".contains(&byte)) && is_label(name);
        if text.split_once('=').is_some_and(|(name, value)| is_variable(name) && !value.contains(['\n', ';'])) {
            return self.scan_lines(text, depth);
        }
        let mut previous = "";
        for word in
            text.split([' ', '\t', '\r', '\n', '<', '>', '"', '\'', ';', '&']).filter(|word| !["", ":", "="].contains(word))
        {
            let (name, value) = word.split_once('=').filter(|(_, value)| value.len() > 1).unwrap_or((previous, word));
            if !name.is_empty() && shape::kind_of(value) == ValueKind::Credential && is_label(name) {
                self.add(Rank::Random, value);
            }
            previous = word;
        }
    }

    fn scan_lines(&mut self, text: &str, depth: usize) {
        let mut lines = text.split(['\n', '\r']).map(str::trim);
        while let Some(line) = lines.next() {
            if line.contains("-----BEGIN ") && !line.contains("-----END ") {
                let body: Vec<&str> = lines.by_ref().take_while(|line| !line.contains("-----END ")).collect();
                if line.contains("PRIVATE KEY") {
                    self.add(Rank::Named, &Zeroizing::new(body.concat()));
                }
            } else if let Some((name, value)) = line.split_once(['=', ':']) {
                let value = if value.starts_with("//") { line } else { value.split(" #").next().unwrap_or(value) };
                let quoted = ['"', '\''].into_iter().find_map(|quote| value.trim().strip_prefix(quote)?.split(quote).next());
                self.scan_field(name.trim(), quoted.unwrap_or(value.trim()), depth);
            }
        }
    }

    fn add(&mut self, rank: Rank, text: &str) {
        self.found.push((rank, (self.hash)(text.as_bytes())));
    }

    fn add_to_account(&mut self, text: &str) {
        self.account = self.account.wrapping_add(u128::from_le_bytes((self.hash)(text.as_bytes())) as u64);
    }

    fn finish(mut self, whole: Fingerprint) -> Fingerprints {
        self.found.sort_unstable_by_key(|(rank, fingerprint)| (*fingerprint, *rank));
        self.found.dedup_by_key(|(_, fingerprint)| *fingerprint);
        self.found.sort_unstable();
        let Some(&(best, _)) = self.found.first() else { return Fingerprints::Whole(ValueKind::Setting, whole) };
        self.found.retain(|(rank, _)| *rank == best || *rank < Rank::Possible);
        self.found.truncate(CREDENTIALS_MAX);
        Fingerprints::Detailed(Arc::new(CredentialDetails {
            kind: if best == Rank::Possible { ValueKind::Text } else { ValueKind::Credential },
            whole,
            credentials: self.found.iter().map(|(_, fingerprint)| *fingerprint).collect(),
            primary: self.found.iter().filter(|(rank, _)| *rank == best).count() as u8,
            account: self.account,
            origin: None,
        }))
    }
}

/// Returns the last 32 characters of a name, which are enough to classify it.
fn name_suffix(name: &str) -> &str {
    name.char_indices().nth_back(31).map_or(name, |(at, _)| &name[at..])
}

#[cfg(test)]
mod tests;
