//! Classifies a text by its shape, for values that have no descriptive name.

use node_domain::secret::fingerprints::ValueKind;
use std::net::IpAddr;

/// Shorter texts, such as `true` or `5432`, are equal by coincidence.
const TEXT_BYTES_MIN: usize = 6;
const RANDOM_BYTES_MIN: usize = 8;
/// Words in names such as `eu-west-1` or `orders_2024` are shorter than this.
const RANDOM_WORD_BYTES_MIN: usize = 12;
const TOKEN_BYTES_MIN: usize = 16;

pub(super) fn kind_of(text: &str) -> ValueKind {
    if let Some(rest) = after_scheme(text) {
        return if tokens_in(rest).next().is_some() || rest.contains(';') { ValueKind::Credential } else { ValueKind::Setting };
    }
    let is_public = ["-----BEGIN CERTIFICATE", "-----BEGIN PUBLIC", "ssh-rsa ", "ssh-ed25519 ", "arn:"];
    if text.len() < TEXT_BYTES_MIN
        || is_date(text)
        || is_public.iter().any(|start| text.starts_with(start))
        || text.split(',').all(is_address)
    {
        ValueKind::Setting
    } else if is_random(text) {
        ValueKind::Credential
    } else {
        ValueKind::Text
    }
}

fn is_date(text: &str) -> bool {
    matches!(text.as_bytes(), [_, _, _, _, b'-', _, _, b'-', ..]) && text.bytes().all(|byte| b"0123456789-:.+TZ ".contains(&byte))
}

/// Whether it is a URL whose random parts are more likely the ids of a tenant or an account than tokens.
pub(super) fn is_endpoint(text: &str) -> bool {
    let is_id = |part: &str| part.contains('.') || uuid::Uuid::try_parse(part).is_ok_and(|_| part.contains('-'));
    after_scheme(text).is_some_and(|rest| rest.contains("/oauth") || tokens_in(rest).all(is_id))
}

fn tokens_in(url: &str) -> impl Iterator<Item = &str> {
    let (authority, path) = url.split_once('/').unwrap_or((url, ""));
    let parts = path.split(['/', '?', '&', '=', '#']).chain(authority.split_once('@').map(|(user, _)| user));
    parts.filter(|part| part.len() >= TOKEN_BYTES_MIN && is_random(part))
}

/// Returns the part of a URL after `://`.
fn after_scheme(text: &str) -> Option<&str> {
    let (scheme, rest) = text.split_once("://").filter(|_| !text.contains(char::is_whitespace))?;
    scheme.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-:".contains(&byte)).then_some(rest)
}

/// A host with or without a port, or an email address.
fn is_address(text: &str) -> bool {
    let with_port = text.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok());
    let host = with_port.map_or(text, |(host, _)| host);
    let has_domain = host.rsplit_once('.').is_some_and(|(_, top)| {
        (2..RANDOM_WORD_BYTES_MIN).contains(&top.len()) && top.bytes().all(|byte| byte.is_ascii_lowercase())
    });
    let is_name = host.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b".-_@".contains(&byte));
    (is_name && (has_domain || with_port.is_some() || host == "localhost")) || text.parse::<IpAddr>().is_ok()
}

fn is_random(text: &str) -> bool {
    let has = |class: fn(&u8) -> bool| text.as_bytes().iter().any(class);
    let is_word = |word: &str| {
        word.len() < RANDOM_WORD_BYTES_MIN && word.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
    };
    let is_name = text.contains(['-', '_', '/', '.']) && text.split(['-', '_', '/', '.', ':']).all(is_word);
    let is_mixed = (has(u8::is_ascii_digit) && has(u8::is_ascii_alphabetic)) || text.len() >= RANDOM_WORD_BYTES_MIN * 2;
    text.len() >= RANDOM_BYTES_MIN && is_mixed && !is_name && !has(u8::is_ascii_whitespace)
}
